-- SPDX-License-Identifier: MIT
--
-- Tests the error of a call that got no result. The error reports the members
-- that were tried, their responses, and whether the outcome is known.

local core = require "raft.core"
local Runtime = require "spec.support.client_runtime"

local encode = Runtime.encode
local new = Runtime.new
local ready = Runtime.ready

-- Runs until the next call completes. 'answer' handles each network operation
-- of the client.
local function finish(runtime, answer)
  for _ = 1, 2000 do
    for _, row in ipairs(runtime:did()) do
      answer(row[1], row[2], row[3])
    end
    local list = runtime:completed()
    if list[1] then
      assert.equal(1, #list)
      return list[1]
    end
    runtime.client:advance(5000)
  end
  error "the call never ended"
end

-- Simulates members that accept connections but refuse every request.
local function all_refuse(runtime, code, detail)
  return finish(runtime, function (what, endpoint, request)
    if what == "connect" then
      runtime.client:connected(endpoint)
    elseif what == "send" then
      runtime:refuse(endpoint, request.id, code, detail)
    end
  end)
end

describe("client: failure", function ()
  it("names each address and why it cannot be connected", function ()
    local runtime = new { addresses = { "a:1", "b:1", "c:1" } }
    runtime.client:propose(encode "x")
    local done = finish(runtime, function (what, endpoint)
      if what == "connect" and endpoint ~= 2 then
        runtime.client:disconnected(endpoint, endpoint == 1)
      end
    end)
    assert.equal("unreachable", done.code)
    assert.equal("no member could be reached in time, nothing was sent: cannot"
      .. " connect to a:1: connection refused; cannot connect to b:1: cut; "
      .. "cannot connect to c:1: no response", done.detail)
  end)

  it("names as many addresses as a message holds", function ()
    local addresses = {}
    for i = 1, 64 do
      addresses[i] = "member-" .. i .. ":7101"
    end
    local runtime = new { addresses = addresses }
    runtime.client:query(encode "x", "linear", 1e5)
    runtime.client:advance(1e6)
    local done = runtime:completed_one()
    assert.truthy(done.detail:find "; and others$", done.detail)
    assert.is_true(#done.detail < 256)
  end)

  it("says that no leader is known when members answer, but none leads",
    function ()
      for _, kind in ipairs { "propose", "query" } do
        local runtime = new { addresses = { "a:1", "b:1" } }
        runtime.client[kind](runtime.client, encode "x",
          kind == "query" and "linear" or nil)
        local done = all_refuse(runtime, "not_leader", core.map {})
        assert.equal("not_leader", done.code)
        assert.equal("no leader is known, nothing was applied: a:1: refused;"
          .. " b:1: refused", done.detail) -- the members' own texts
      end
    end)

  it("names a leader that it cannot reach, as behind a tunnel", function ()
    local leader = "luaraft-3.luaraft-members.default.svc.cluster.local:7101"
    local runtime = new { addresses = { "localhost:7101" } }
    local function redirect(what, endpoint, request)
      if what == "connect" and endpoint == 0 then
        runtime.client:connected(endpoint)
      elseif what == "send" then
        runtime:refuse(endpoint, request.id, "not_leader",
          { leader = 3, address = leader })
      end
    end
    runtime.client:query(encode "x", "linear")
    assert.matches("^the leader was not reached, nothing was applied: ",
      finish(runtime, redirect).detail)
    runtime.client:propose(encode "x")
    local done = finish(runtime, redirect)
    assert.equal("not_leader", done.code)
    assert.matches("^the leader was not reached", done.detail)
    assert.matches("cannot connect to " .. leader, done.detail, 1, true)
  end)

  it("says when to retry if members are overloaded", function ()
    local runtime = ready()
    runtime.client:propose(encode "x")
    local done = all_refuse(runtime, "overloaded", { retry_ms = 70 })
    assert.same({ "overloaded", 70000 }, { done.code, done.retry_us })
    assert.truthy(done.detail:find("overloaded until the deadline, nothing was"
      .. " applied: ", 1, true), done.detail)
    runtime.client:ask(0, "status", encode {})
    done = all_refuse(runtime, "overloaded", { retry_ms = 9 })
    assert.same({ "overloaded", 9000 }, { done.code, done.retry_us })
    runtime = new {} -- this client cannot open a session
    runtime.client:propose(encode "x")
    done = all_refuse(runtime, "overloaded", { retry_ms = 70 })
    assert.same({ "overloaded", 70000 }, { done.code, done.retry_us })
  end)

  it("is unknown for a proposal if any attempt may have been applied",
      function ()
    local runtime = ready()
    runtime.client:propose(encode "x")
    local silent = true
    local done = finish(runtime, function (what, endpoint, request)
      if what == "connect" then
        runtime.client:connected(endpoint)
      elseif what == "send" and not silent then
        runtime:refuse(endpoint, request.id, "not_leader", core.map {})
      end
      silent = silent and what ~= "send"
    end)
    assert.same({ "timeout", "the deadline passed, the outcome is unknown" },
      { done.code, done.detail })
  end)

  for _, code in ipairs { "disk_full", "too_large", "malformed" } do
    it("says unknown when a later attempt is refused with " .. code,
      function ()
        local runtime, endpoint = ready()
        runtime.client:propose(encode "x")
        runtime:did_one "send"
        -- The first attempt's outcome is unknown.
        runtime.client:disconnected(endpoint)
        local other = runtime:did_one "connect"
        runtime.client:connected(other)
        local _, again = runtime:did_one "send"
        -- The client ignores a late refusal of the first attempt.
        runtime:refuse(endpoint, again.id, code)
        assert.same({}, runtime:completed())
        runtime:refuse(other, again.id, code)
        local done = runtime:completed_one()
        assert.same({ "unknown", "an earlier attempt may be applied; the last"
          .. " one was refused: refused" }, { done.code, done.detail })
        -- This call is refused at its first attempt.
        runtime.client:propose(encode "y")
        local at, request = runtime:did_one "send"
        runtime:refuse(at, request.id, code)
        assert.equal(code, runtime:completed_one().code)
      end)
  end

  it("is never unknown for a query", function ()
    local function sent()
      local runtime, endpoint = ready { addresses = { "a:1" } }
      runtime.client:query(encode "q", "linear", 5e4)
      runtime:did_one "send"
      return runtime, endpoint
    end
    local runtime = sent()
    runtime.client:advance(6e4)
    local done = runtime:completed_one()
    assert.same({ "timeout", "the deadline passed before a response arrived: "
      .. "a:1: no response" }, { done.code, done.detail })
    runtime = sent()
    runtime.client:cancel(2)
    done = runtime:completed_one()
    assert.same({ "cancelled", "cancelled" }, { done.code, done.detail })
    runtime = sent()
    runtime.client:free()
    assert.equal("closed", runtime:completed_one().code)
  end)

  it("reports the latest cause, not an earlier one", function ()
    local runtime = new { addresses = { "a:1" } }
    local function silence(told)
      runtime.client:query(encode "q", "linear", 5e4)
      runtime.client:advance(6e4)
      assert.equal("the deadline passed before a response arrived: " .. told,
        runtime:completed_one().detail)
    end
    runtime.client:query(encode "q", "linear")
    runtime:did_one "connect"
    runtime.client:disconnected(0)
    runtime.client:advance(1e5)
    runtime:did_one "connect"
    runtime.client:connected(0) -- the member is reachable again
    local _, request = runtime:did_one "send"
    silence "a:1: no response"
    runtime:did()
    runtime:refuse(0, request.id, "not_leader", core.map {})
    runtime.client:advance(1e5)
    _, request = runtime:did_one "send"
    silence "a:1: refused"
    runtime:answer(0, request.id, "well")
    runtime:completed()
    silence "a:1: no response"
  end)

  it("reports no connection once the refusing members are gone",
    function ()
      local runtime, endpoint = ready { addresses = { "a:1" } }
      runtime.client:query(encode "q", "linear", 5e5)
      local _, request = runtime:did_one "send"
      runtime:refuse(endpoint, request.id, "not_leader", core.map {})
      runtime.client:disconnected(endpoint)
      local done = finish(runtime, function (what)
        if what == "connect" then
          runtime.client:disconnected(endpoint)
        end
      end)
      assert.equal("unreachable", done.code)
    end)

  it("of a call to one endpoint mentions only that endpoint", function ()
    local runtime = new { addresses = { "a:1", "b:1" } }
    runtime.client:ask(1, "status", encode {})
    runtime:did_one "connect"
    runtime.client:disconnected(1)
    local done = runtime:completed_one()
    assert.same({ "unreachable", "cannot connect to b:1: connection refused" },
      { done.code, done.detail })
  end)
end)
