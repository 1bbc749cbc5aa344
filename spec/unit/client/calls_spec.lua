-- SPDX-License-Identifier: MIT

local core = require "raft.core"
local Runtime = require "spec.support.client_runtime"

local encode = Runtime.encode
local new = Runtime.new
local ready = Runtime.ready

describe("client: calls", function ()
  it("end exactly at their deadline", function ()
    local runtime = ready()
    runtime.client:propose(encode "x", 250000)
    runtime:did()
    runtime.client:advance(249999)
    assert.same({}, runtime:completed())
    runtime.client:advance(1)
    assert.equal("timeout", runtime:completed_one().code)
    assert.equal(0, runtime.client:outstanding())
  end)

  it("that were never sent say so at their deadline", function ()
    local runtime = new {}
    runtime.client:propose(encode "x", 400000)
    runtime.client:advance(400000)
    local done = runtime:completed_one()
    assert.equal("unreachable", done.code)
    assert.matches("nothing was sent", done.detail)
  end)

  it("are not sent after their deadline", function ()
    local runtime = new {}
    runtime.client:query(encode "q", "linear", 400000)
    local endpoint = runtime:did_one "connect"
    runtime.client:advance(400000)
    runtime:completed_one()
    runtime.client:connected(endpoint)
    assert.same({}, runtime:did())
  end)

  it("are not sent after their deadline even if no timer has fired", function ()
    local runtime = new {}
    runtime.client:query(encode "q", "linear", 400000)
    local endpoint = runtime:did_one "connect"
    runtime.client:pass(400000)
    runtime.client:connected(endpoint)
    assert.same({}, runtime:did())
    runtime.client:advance(0)
    assert.equal("unreachable", runtime:completed_one().code)
  end)

  it("can be cancelled from another call's completion", function ()
    local runtime = ready()
    runtime.client:propose(encode "x", 200000)
    runtime.client:propose(encode "y", 200000)
    runtime.client:cancel_next()
    runtime.client:advance(200000)
    local done = runtime:completed()
    assert.same({ "timeout", "timeout" }, { done[1].code, done[2].code })
    assert.equal(2, #done)
    assert.equal(0, runtime.client:outstanding())
  end)

  it("can be cancelled, once, and are then over", function ()
    local runtime, endpoint = ready()
    local call = runtime.client:propose(encode "x")
    local _, request = runtime:did_one "send"
    runtime.client:cancel(call)
    assert.equal("cancelled", runtime:completed_one().code)
    assert.equal("cancel", select(2, runtime:did_one "send").method)
    runtime.client:cancel(call)
    runtime:answer(endpoint, request.id, "late")
    assert.same({}, runtime:completed())
    -- The next request tells the member that the cancelled call's result may be
    -- discarded.
    runtime.client:propose(encode "y")
    local _, other = runtime:did_one "send"
    assert.same({ 3, 3 }, { other.params[3], other.params[4] })
    runtime:answer(endpoint, request.id, "late again")
    assert.same({}, runtime:completed())
  end)

  it("are not confused with other calls that use the same slot", function ()
    local SLOTS = 1025 -- CLIENT_SLOTS
    local runtime, endpoint = ready()
    runtime.client:query(encode "slow", "linear")
    local _, slow = runtime:did_one "send"
    local call = runtime.client:query(encode "old", "linear")
    local _, old = runtime:did_one "send"
    local reused = false
    runtime.client:cancel(call)
    runtime:completed()
    for _ = 1, SLOTS do
      runtime.client:query(encode "new", "linear")
      local request = runtime:did()[1][3]
      reused = reused or request.id % SLOTS == old.id % SLOTS
      runtime:answer(endpoint, old.id, "late")
      runtime:answer(endpoint, request.id, "new")
      assert(runtime:completed()[1].result == "new")
    end
    assert.is_true(reused)
    runtime:answer(endpoint, slow.id, "slow")
    assert.equal("slow", runtime:completed_one().result)
  end)

  it("receive the error message of the machine", function ()
    local runtime, endpoint = ready()
    runtime.client:propose(encode "x")
    local _, request = runtime:did_one "send"
    runtime.client:message(endpoint, encode { 1, request.id,
      { core.errors.apply_failed.number, "no such key" }, core.null })
    local done = runtime:completed_one()
    assert.same({ "apply_failed", "no such key", "no such key" },
      { done.code, done.result, done.detail })
  end)

  it("may ask one member, whoever leads", function ()
    local runtime, endpoint = ready()
    local second, third = (endpoint + 1) % 3, (endpoint + 2) % 3
    runtime.client:ask(second, "status", encode {})
    assert.equal(second, (runtime:did_one "connect"))
    runtime.client:connected(second)
    local at, request = runtime:did_one "send"
    assert.same({ second, "status" }, { at, request.method })
    runtime:answer(second, request.id, { id = 3 })
    assert.equal(3, runtime:completed_one().result.id)
    runtime.client:ask(third, "status", encode {})
    runtime:did_one "connect"
    runtime.client:disconnected(third)
    assert.equal("unreachable", runtime:completed_one().code)
  end)

  it("are bounded in number and size", function ()
    local runtime = ready()
    for _ = 1, 1024 do
      assert.is_number(runtime.client:query(encode "q", "linear"))
    end
    assert.equal("overloaded",
      select(3, runtime.client:query(encode "q", "linear")))
    assert.equal("too_large", select(3, new {}.client:propose(
      ("x"):rep(16 * 1024 * 1024 + 1))))
  end)

  it("end with the client: closed when never sent, else unknown",
    function ()
      local runtime = ready()
      runtime.client:propose(encode "sent")
      runtime:did()
      local other = new {}
      other.client:propose(encode "never sent")
      runtime.client:free()
      other.client:free()
      assert.equal("unknown", runtime:completed_one().code)
      assert.equal("closed", other:completed_one().code)
      assert.equal(0, select(2, runtime.client:memory()))
      assert.equal(0, select(2, other.client:memory()))
    end)

  it("are refused from a completion while the client closes", function ()
    local runtime = ready()
    runtime.client:propose(encode "x")
    runtime.client:call_again()
    runtime.client:free()
    assert.equal("closed", runtime.client:called_again())
    runtime:completed_one()
    assert.equal(0, select(2, runtime.client:memory()))
  end)

  it("survive answers that are not understood", function ()
    local runtime, endpoint = ready()
    runtime.client:propose(encode "x")
    local _, request = runtime:did_one "send"
    runtime.client:message(endpoint, "\193")
    local did = runtime:did()
    assert.same({ "cancel", "disconnect", "connect" },
      { did[1][3].method, did[2][1], did[3][1] })
    local other = did[3][2]
    runtime.client:connected(other)
    local _, again = runtime:did_one "send"
    assert.same(request.params, again.params)
    for _, bytes in ipairs { encode { 1, 999999, core.null, 1 },
      encode { 2, "news", {} } } do
      runtime.client:message(other, bytes)
    end
    runtime:answer(other, again.id, "done")
    assert.equal("done", runtime:completed_one().result)
  end)

  it("do not change a message that the network still holds", function ()
    local runtime, endpoint = ready()
    runtime.client:hold_next()
    runtime.client:propose(encode "first")
    local held = runtime.client:held()
    for _ = 1, 5 do -- later calls must not reuse the held message's buffer
      runtime:answer(endpoint, select(2, runtime:did_one "send").id, "done")
      runtime.client:propose(encode "other")
    end
    assert.equal(held, runtime.client:held())
  end)

  it("do not change a held message when they are sent again", function ()
    local runtime, endpoint = ready()
    runtime.client:propose(encode "first")
    local _, first = runtime:did_one "send"
    runtime.client:hold_next()
    runtime.client:propose(encode "second")
    local _, second = runtime:did_one "send"
    local held = runtime.client:held()
    runtime:answer(endpoint, first.id, "done")
    runtime.client:disconnected(endpoint)
    runtime.client:connected((runtime:did_one "connect"))
    local _, again = runtime:did_one "send"
    assert.equal(second.params[1], again.params[1])
    assert.not_same(second.params, again.params)
    assert.equal(held, runtime.client:held())
  end)

  it("need no allocation per call", function ()
    local runtime, endpoint = ready()
    local function burst(times)
      for _ = 1, times do
        for _ = 1, 20 do
          runtime.client:propose(encode "command")
        end
        for _, row in ipairs(runtime:did()) do
          runtime:answer(endpoint, row[3].id, "done")
        end
        assert.equal(20, #runtime:completed())
      end
    end
    burst(20)
    local before = runtime.client:memory()
    burst(50)
    assert.equal(before, (runtime.client:memory()))
  end)

  it("complete once, whatever allocation fails", function ()
    local function life(nth, count)
      local runtime = new { addresses = { "a:1", "b:1" } }
      local completed, accepted = {}, 0
      runtime.client:fail_memory(nth, count)
      for i = 1, 8 do
        local called = i % 2 == 0
          and runtime.client:query(encode "q", "linear", 2e6)
          or runtime.client:propose(encode(("x"):rep(i * 100)), 2e6)
        accepted = accepted + (called and 1 or 0)
        for _ = 1, 4 do
          for _, row in ipairs(runtime:did()) do
            if row[1] == "connect" then
              runtime.client:connected(row[2])
            elseif row[1] == "send" and i == 4 then
              runtime.client:disconnected(row[2])
            elseif row[1] == "send" then
              runtime:answer(row[2], row[3].id,
                row[3].method == "open_session" and 33 or row[3].params[1])
            end
          end
        end
        runtime.client:advance(50000)
      end
      runtime.client:advance(5e6)
      for _, row in ipairs(runtime:completed()) do
        assert.is_nil(completed[row.call])
        completed[row.call] = row
      end
      local count_completed = 0
      for _ in pairs(completed) do
        count_completed = count_completed + 1
      end
      assert.equal(accepted, count_completed)
      return runtime.client:memory()
    end
    local needed = life(0)
    for nth = 1, needed do
      life(nth, 1)
      life(nth, 7)
    end
    assert.is_true(needed > 5)
  end)
end)
