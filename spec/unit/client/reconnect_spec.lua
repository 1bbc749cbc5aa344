-- SPDX-License-Identifier: MIT
--
-- Tests when a client connects again to an address that may be a balancer.

local Runtime = require "spec.support.client_runtime"

local X = Runtime.encode "x"

describe("client: connecting again", function()
  local runtime, client, counts, parked, sent, member

  local function start(options)
    runtime = Runtime.new { addresses = options.addresses or { "a:1" },
      shows_status = true, no_session = true, deadline_us = 60e6 }
    client, member, parked, sent = runtime.client, options, {}, {}
    counts = { connect = 0, disconnect = 0, move = 0, send = 0 }
    client:advance(10e6)
  end

  local function on_request(endpoint, request)
    local kind = request.method == "query" and (request.params[2] or "linear")
      or request.method
    if kind == "status" or kind == "cancel" then
      return
    end
    sent[#sent + 1] = request.id
    if member.is_slow then
      client:message(endpoint, Runtime.encode { 2, "alive", { "slow" } })
    end
    if member[kind] == "ok" then
      runtime:answer(endpoint, request.id, "done")
    elseif member[kind] then
      runtime:refuse(endpoint, request.id, member[kind])
    end
  end

  -- Acts as the table 'member' says, which has the response to each kind.
  local function run(ms)
    for _ = 1, ms do
      client:advance(1000)
      for _, row in ipairs(runtime:did()) do
        local what, endpoint = row[1], row[2]
        counts[what] = counts[what] + 1
        if what == "connect" and member.closes then
          client:disconnected(endpoint, false, true)
        elseif what == "connect" then
          client:connected(endpoint)
        elseif what == "move" then
          parked[#parked + 1] = endpoint
        elseif what == "send" then
          on_request(endpoint, row[3])
        end
      end
    end
  end

  local function call_for(ms, kinds)
    for _ = 1, ms / 100 do
      for _, kind in ipairs(kinds) do
        if kind == "propose" then
          client:propose(X, 90e3)
        else
          client:query(X, kind, 90e3)
        end
      end
      run(100)
    end
  end

  for _, row in ipairs { { "propose", "not_leader", "linear" },
    { "linear", "not_leader", "propose" }, { "follower", "machine", "stale" },
    { "stale", "too_stale", "propose" } } do
    local refused, code, served = row[1], row[2], row[3]
    it(("follows %s to %s, while %s works"):format(code, refused, served),
      function()
        start { [refused] = code, [served] = "ok" }
        call_for(500, { refused, served })
        assert.equal(1, counts.connect)
        call_for(300, { refused, served })
        assert.equal(2, counts.connect)
      end)
  end

  it("does not follow an overload, or short refusals", function()
    start { propose = "overloaded" }
    for round = 1, 10 do
      member.linear = round % 2 == 0 and "ok" or "not_leader"
      call_for(300, { "propose", "linear" })
    end
    assert.equal(1, counts.connect)
  end)

  for what, options in pairs {
    ["five members know no leader"] = { linear = "not_leader",
      addresses = { "a:1", "b:1", "c:1", "d:1", "e:1" } },
    ["a balancer closes each connection"] = { closes = true },
  } do
    it("happens at most four times a second if " .. what, function()
      start(options)
      client:query(X, "linear")
      run(5000)
      assert(counts.connect > 10 and counts.connect <= 20, counts.connect)
    end)
  end

  it("leaves a slow member once in 5 s", function()
    start { follower = "ok", is_slow = true }
    call_for(4900, { "follower" })
    assert.equal(2, counts.connect)
    call_for(500, { "follower" })
    assert.equal(3, counts.connect)
  end)

  local function answer_first_at_parked()
    runtime:completed()
    runtime:answer(parked[1], sent[1], "late")
    assert.equal("late", runtime:completed_one().result)
    assert.equal(parked[1], (runtime:did_one "disconnect"))
  end

  it("does not restart a running query", function()
    start { follower = "ok", is_slow = true }
    client:query(X, "linear")
    run(10)
    call_for(100, { "follower" })
    assert.same({ 2, 2 }, { counts.connect, #sent })
    answer_first_at_parked()
  end)

  it("keeps a silent connection for a command without a session", function()
    start {}
    client:propose(X)
    run(500)
    member.propose = "ok"
    call_for(100, { "propose" })
    assert.equal("done", runtime:completed_one().result)
    assert.same({ 2, 2 }, { counts.connect, #sent })
    answer_first_at_parked()
  end)

  it("does not wait for a command that a former leader holds", function()
    start { linear = "not_leader" }
    client:propose(X)
    call_for(1200, { "linear" })
    assert.equal(2, counts.connect)
    answer_first_at_parked()
  end)

  it("parks eight connections at most, until their deadlines", function()
    start {}
    for _ = 1, 12 do
      client:propose(X, 15e6)
      run(1000)
    end
    assert.same({ 8, 12, {} }, { #parked, #sent, runtime:completed() })
    run(15000)
    assert.same({ 12, 12 }, { #sent, #runtime:completed() })
    assert.equal(counts.connect + #parked, counts.disconnect)
  end)
end)
