-- SPDX-License-Identifier: MIT

local core = require "raft.core"
local Runtime = require "spec.support.client_runtime"

local encode = Runtime.encode
local new = Runtime.new
local ready = Runtime.ready

-- Returns the endpoints of the client's last operations, by their names.
local function endpoints(runtime)
  local found = {}
  for _, row in ipairs(runtime:did()) do
    found[row[1]] = row[2]
  end
  return found
end

-- Sends a status request, which the client never retries, and lets 450 ms pass
-- without a response. So the client keeps that connection at a parked endpoint.
-- Returns that endpoint, and the one to which the client connects next.
local function stay_silent(runtime, endpoint)
  runtime.client:ask(endpoint, "status", encode {})
  runtime:did_one "send"
  runtime.client:advance(4.5e5)
  local did = endpoints(runtime)
  return did.move, did.connect
end

describe("client: retry", function ()
  it("follows the hint of who leads, also to a new address", function ()
    local runtime, endpoint = ready()
    runtime.client:propose(encode "x")
    local _, request = runtime:did_one "send"
    runtime:refuse(endpoint, request.id, "not_leader",
      { leader = 9, address = "elsewhere:7" })
    local new_endpoint, address = runtime:did_one "connect"
    assert.same({ 3, "elsewhere:7" }, { new_endpoint, address })
    runtime.client:connected(3)
    local at, again = runtime:did_one "send"
    assert.same({ 3, request.id }, { at, again.id })
    assert.same(request.params, again.params)
    runtime:answer(3, again.id, "done")
    local done = runtime:completed_one()
    assert.same({ "ok", "done", 9 }, { done.code, done.result, done.leader })
  end)

  it("pauses before retrying a member that names itself as leader", function ()
    local runtime, endpoint = ready()
    runtime.client:propose(encode "x")
    local _, request = runtime:did_one "send"
    runtime:refuse(endpoint, request.id, "not_leader", { leader = 1,
      address = ({ "a:1", "b:1", "c:1" })[endpoint + 1] })
    assert.same({}, runtime:did())
    runtime.client:advance(1e6)
    assert.not_equal(endpoint, (runtime:did_one "connect"))
  end)

  it("prefers the member with fewer failures", function ()
    local runtime = new { addresses = { "a:1", "b:1" } }
    runtime.client:query(encode "q", "linear", 60e6)
    local good = runtime:did_one "connect"
    local bad = 1 - good
    runtime.client:connected(good)
    for _ = 1, 5 do
      runtime.client:ask(bad, "status", encode {})
      for _ = 1, 100 do
        for _, row in ipairs(runtime:did()) do
          if row[1] == "connect" then
            runtime.client:disconnected(bad)
          end
        end
        runtime.client:advance(1000)
      end
    end
    runtime.client:ask(bad, "status", encode {})
    runtime.client:advance(320000)
    runtime.client:disconnected(bad)
    runtime:did()
    runtime.client:disconnected(good)
    runtime.client:advance(30000)
    local did = runtime:did()
    assert.same({ "connect", good }, { did[1][1], did[1][2] })
  end)

  it("tries the next member if there is no leader hint", function ()
    local runtime, endpoint = ready()
    runtime.client:propose(encode "x")
    local _, request = runtime:did_one "send"
    runtime:refuse(endpoint, request.id, "not_leader", core.map {})
    assert.same({}, runtime:did()) -- the client pauses before it retries
    runtime.client:advance(1e6)
    assert.not_equal(endpoint, (runtime:did_one "connect"))
  end)

  it("waits for the requested delay, plus jitter",
    function ()
      local times = {}
      for seed = 1, 20 do
        local runtime, endpoint = ready { seed = seed }
        runtime.client:propose(encode "x")
        local _, request = runtime:did_one "send"
        runtime:refuse(endpoint, request.id, "overloaded", { retry_ms = 400 })
        local waited = 0
        while #runtime:did() == 0 do
          waited = waited + 1
          assert.is_true(waited <= 600)
          runtime.client:advance(1000)
        end
        assert.is_true(waited >= 400, waited)
        times[waited] = true
      end
      local count = 0
      for _ in pairs(times) do count = count + 1 end
      assert.is_true(count > 10, count)
    end)

  it("does not run in circles between members that name each other",
    function ()
      local runtime = new { addresses = { "a:1", "b:1" } }
      runtime.client:query(encode "q", "linear")
      runtime.client:connected(0)
      runtime.client:connected(1)
      local sent = 0
      for _ = 1, 40 do
        for _, row in ipairs(runtime:did()) do
          if row[1] == "send" then
            sent = sent + 1
            runtime:refuse(row[2], row[3].id, "not_leader", { leader = 5,
              address = row[2] == 0 and "b:1" or "a:1" })
          end
        end
      end
      assert.is_true(sent <= 5, sent)
    end)

  -- Returns true if the client reaches the leader, "b:1", within 400 ms. The
  -- other members refuse with not_leader, and each gives names[its endpoint] as
  -- its hint at the leader.
  local function finds_leader(seed, names)
    local runtime = new { seed = seed }
    runtime.client:query(encode "q", "linear", 60e6)
    for endpoint = 0, 2 do
      runtime.client:connected(endpoint)
    end
    for _ = 1, 20 do
      for _, row in ipairs(runtime:did()) do
        if row[1] == "send" and row[2] == 1 then
          return true
        elseif row[1] == "send" then
          runtime:refuse(row[2], row[3].id, "not_leader",
            names[row[2]] or core.map {})
        end
      end
      runtime.client:advance(2e4)
    end
  end

  it("tries all members despite repeated hints at an old leader",
    function ()
      for seed = 1, 10 do
        assert.is_true(finds_leader(seed,
          { [0] = { leader = 3, address = "c:1" } }), seed)
      end
    end)

  it("tries all members although two former leaders name each other",
    function ()
      for seed = 1, 10 do
        assert.is_true(finds_leader(seed,
          { [0] = { leader = 3, address = "c:1" },
            [2] = { leader = 1, address = "a:1" } }), seed)
      end
    end)

  it("resends the same sequence number elsewhere if no answer comes",
    function ()
      local runtime, endpoint = ready()
      runtime.client:propose(encode "x")
      local _, request = runtime:did_one "send"
      local parked, other = stay_silent(runtime, endpoint)
      assert.not_equal(endpoint, other)
      runtime.client:connected(other)
      local _, again = runtime:did_one "send"
      assert.same(request.params, again.params)
      -- A late success response to the first attempt still completes the call.
      runtime:answer(parked, request.id, "late")
      assert.equal("late", runtime:completed_one().result)
      runtime:answer(other, again.id, "late")
      assert.same({}, runtime:completed())
    end)

  it("replaces a connection that has been silent since the call",
    function ()
      local runtime, endpoint = ready()
      runtime.client:query(encode "q", "linear")
      runtime:did_one "send"
      runtime.client:advance(1.1e6)
      local did = runtime:did()
      assert.same({ "disconnect", endpoint }, { did[1][1], did[1][2] })
      assert.equal("connect", did[2][1])
    end)

  it("keeps a silent connection if its call cannot be retried",
    function ()
      local runtime = new { no_session = true }
      runtime.client:propose(encode "once")
      local endpoint = runtime:did_one "connect"
      runtime.client:connected(endpoint)
      local _, once = runtime:did_one "send"
      runtime.client:query(encode "q", "linear")
      runtime:did_one "send"
      runtime.client:advance(1.1e6)
      local did = endpoints(runtime)
      assert.not_equal(did.move, did.disconnect)
      runtime:answer(did.move, once.id, "late")
      assert.equal("late", runtime:completed_one().result)
    end)

  it("ignores a late refusal of an earlier try", function ()
    local runtime, endpoint = ready()
    runtime.client:propose(encode "x")
    local _, request = runtime:did_one "send"
    local parked, other = stay_silent(runtime, endpoint)
    runtime.client:connected(other)
    runtime:did_one "send"
    runtime:refuse(parked, request.id, "not_leader", core.map {})
    runtime:refuse(parked, request.id, "overloaded")
    runtime.client:advance(3e5)
    assert.same({}, runtime:did())
    assert.same({}, runtime:completed())
  end)

  it("retries during a leadership transfer", function ()
    local runtime, endpoint = ready()
    runtime.client:propose(encode "x")
    local _, request = runtime:did_one "send"
    runtime:refuse(endpoint, request.id, "busy")
    assert.same({}, runtime:completed())
    runtime.client:advance(3e5)
    local _, again = runtime:did_one "send"
    assert.same(request.params, again.params)
  end)

  it("repeats what was sent when its connection ends", function ()
    local runtime, endpoint = ready()
    runtime.client:propose(encode "x")
    local _, request = runtime:did_one "send"
    runtime.client:disconnected(endpoint)
    local other = runtime:did_one "connect"
    runtime.client:connected(other)
    local _, again = runtime:did_one "send"
    assert.same(request.params, again.params)
  end)

  it("without a session says unknown, and never repeats", function ()
    local runtime = new { no_session = true }
    runtime.client:propose(encode "x")
    local endpoint = runtime:did_one "connect"
    runtime.client:connected(endpoint)
    runtime:did_one "send"
    runtime.client:disconnected(endpoint)
    assert.equal("unknown", runtime:completed_one().code)
    runtime.client:advance(10e6)
    assert.same({}, runtime:did())
    -- If the member stays connected but silent, the command is not resent.
    runtime.client:propose(encode "y")
    endpoint = runtime:did_one "connect"
    runtime.client:connected(endpoint)
    runtime:did_one "send"
    runtime.client:advance(4.9e6)
    assert.is_nil(endpoints(runtime).send)
    assert.same({}, runtime:completed())
    runtime.client:advance(0.2e6)
    assert.equal("timeout", runtime:completed_one().code)
  end)

  it("without a session repeats what was refused", function ()
    local runtime = new { no_session = true }
    runtime.client:propose(encode "x")
    local endpoint = runtime:did_one "connect"
    runtime.client:connected(endpoint)
    local _, request = runtime:did_one "send"
    runtime:refuse(endpoint, request.id, "not_leader", core.map {})
    runtime.client:advance(1e6)
    local other = runtime:did_one "connect"
    runtime.client:connected(other)
    _, request = runtime:did_one "send"
    runtime:refuse(other, request.id, "unknown")
    assert.equal("unknown", runtime:completed_one().code)
  end)

  it("pauses longer after each failure, up to a bound", function ()
    local runtime = new { addresses = { "a:1" }, retry_us = 1000 }
    runtime.client:query(encode "q", "linear", 100e6)
    local dials, gaps, last = 0, {}, nil
    for _ = 1, 20 do
      for _, row in ipairs(runtime:did()) do
        if row[1] == "connect" then
          dials = dials + 1
          if last then
            gaps[#gaps + 1] = runtime.client:now() - last
          end
          last = runtime.client:now()
          runtime.client:disconnected(0)
        end
      end
      for _ = 1, 40 do
        runtime.client:advance(1000)
        local did = runtime:did()
        if did[1] then
          gaps[#gaps + 1] = runtime.client:now() - last
          last = runtime.client:now()
          runtime.client:disconnected(0)
        end
      end
    end
    assert.is_true(gaps[1] <= 2000)
    assert.is_true(gaps[#gaps] >= 16000 and gaps[#gaps] <= 33000)
  end)

  it("gives up a dial that nobody answers", function ()
    local runtime = new { addresses = { "a:1", "b:1" } }
    runtime.client:query(encode "q", "linear")
    local first = runtime:did_one "connect"
    runtime.client:advance(1.1e6)
    local did = runtime:did()
    assert.same({ { "disconnect", first, "" }, { "connect", 1 - first,
      first == 0 and "b:1" or "a:1" } }, did)
  end)
end)
