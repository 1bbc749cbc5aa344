-- SPDX-License-Identifier: MIT

local Runtime = require "spec.support.client_runtime"

local encode = Runtime.encode
local new = Runtime.new
local ready = Runtime.ready

describe("client: session", function ()
  it("is opened once, before the first proposal", function ()
    local runtime = new {}
    for i = 1, 3 do
      runtime.client:propose(encode(i))
    end
    local endpoint = runtime:did_one "connect"
    runtime.client:connected(endpoint)
    local _, open = runtime:did_one "send"
    assert.equal("open_session", open.method)
    runtime:answer(endpoint, open.id, 9)
    local sent = runtime:did()
    assert.equal(3, #sent)
    for i, row in ipairs(sent) do
      assert.same({ i, 9, i, 1 }, { row[3].params[1], row[3].params[2],
        row[3].params[3], row[3].params[4] })
    end
  end)

  it("acknowledges the results that it has received", function ()
    local runtime, endpoint = ready()
    for i = 2, 4 do
      runtime.client:propose(encode(i))
    end
    local sent = runtime:did()
    runtime:answer(endpoint, sent[1][3].id, "two")
    runtime:answer(endpoint, sent[3][3].id, "four")
    runtime.client:propose(encode(5))
    local _, request = runtime:did_one "send"
    assert.same({ 5, 3 }, { request.params[3], request.params[4] })
  end)

  it("that expired is replaced, and its commands are sent again", function ()
    local runtime, endpoint = ready()
    runtime.client:propose(encode "one")
    runtime.client:propose(encode "two")
    local sent = runtime:did()
    runtime:refuse(endpoint, sent[1][3].id, "session_expired")
    local _, open = runtime:did_one "send"
    assert.equal("open_session", open.method)
    runtime:refuse(endpoint, sent[2][3].id, "session_expired")
    assert.same({}, runtime:did())
    runtime:answer(endpoint, open.id, 70)
    for i, row in ipairs(runtime:did()) do
      assert.same({ i == 1 and "one" or "two", 70, i, 1 }, { row[3].params[1],
        row[3].params[2], row[3].params[3], row[3].params[4] })
      runtime:answer(endpoint, row[3].id, i)
      assert.equal("ok", runtime:completed_one().code)
    end
  end)

  it("that expired is replaced once, if the refusal comes twice", function ()
    local runtime, endpoint = ready()
    runtime.client:propose(encode "once")
    local _, first = runtime:did_one "send"
    runtime:refuse(endpoint, first.id, "session_expired")
    local _, open = runtime:did_one "send"
    runtime:answer(endpoint, open.id, 70)
    local _, second = runtime:did_one "send"
    runtime:refuse(endpoint, first.id, "session_expired")
    assert.same({}, runtime:did())
    runtime:answer(endpoint, second.id, 1)
    assert.equal("ok", runtime:completed_one().code)
  end)

  it("that expired leaves an earlier attempt in doubt", function ()
    local runtime, endpoint = ready()
    runtime.client:propose(encode "maybe")
    runtime:did_one "send"
    runtime.client:disconnected(endpoint)
    local other = runtime:did_one "connect"
    runtime.client:connected(other)
    local _, again = runtime:did_one "send"
    runtime:refuse(other, again.id, "session_expired")
    local done = runtime:completed_one()
    assert.equal("session_expired", done.code)
    assert.matches("may have been applied", done.detail)
  end)

  it("is closed with the client", function ()
    local runtime, endpoint = ready()
    runtime.client:free()
    local did = runtime:did()
    assert.same({ "send", endpoint, "close_session", { 50 } }, { did[1][1],
      did[1][2], did[1][3].method, did[1][3].params })
    assert.same({ "disconnect", endpoint }, { did[2][1], did[2][2] })
    runtime = new {} -- this client never opens a session
    runtime.client:query(encode "x", "linear")
    runtime.client:connected((runtime:did_one "connect"))
    runtime:did_one "send"
    runtime.client:free()
    assert.equal(1, #runtime:did())
  end)

  it("that cannot be opened fails the waiting proposals", function ()
    local runtime = new {}
    runtime.client:propose(encode "x")
    local endpoint = runtime:did_one "connect"
    runtime.client:connected(endpoint)
    local _, open = runtime:did_one "send"
    runtime:refuse(endpoint, open.id, "disk_full")
    local done = runtime:completed_one()
    assert.same({ "disk_full", "refused" }, { done.code, done.detail })
    assert.same({}, runtime:did())
  end)

  it("fails them also if the refusal comes while a retry waits", function ()
    local runtime = new {}
    runtime.client:propose(encode "x", 1)
    local endpoint = runtime:did_one "connect"
    runtime.client:connected(endpoint)
    local _, open = runtime:did_one "send"
    runtime:refuse(endpoint, open.id, "overloaded")
    runtime.client:propose(encode "y")
    runtime.client:advance(1) -- "x" ends, so the retry is the first that waits
    runtime:completed_one()
    runtime:refuse(endpoint, open.id, "disk_full")
    assert.equal("disk_full", runtime:completed_one().code)
  end)

  it("is no longer requested when no call waits for it", function ()
    local runtime = new {}
    runtime.client:propose(encode "x", 300000)
    runtime:did_one "connect"
    runtime.client:advance(20e6)
    runtime:completed()
    runtime:did()
    runtime.client:advance(100e6)
    assert.same({}, runtime:did())
  end)

  it("is optional", function ()
    local runtime = new { no_session = true }
    runtime.client:propose(encode "x")
    local endpoint = runtime:did_one "connect"
    runtime.client:connected(endpoint)
    local _, request = runtime:did_one "send"
    assert.same({ "x", 0, 0, 0 }, { request.params[1], request.params[2],
      request.params[3], request.params[4] })
  end)
end)
