-- SPDX-License-Identifier: MIT
--
-- Tests that calls of one kind leave room for the others, also when cancelled.

local Runtime = require "spec.support.client_runtime"

local encode = Runtime.encode

local function wait(runtime)
  return runtime.client:query(encode "q", "linear", 1e6, 30e6)
end

describe("client: lanes", function()
  it("send a command although the most queries wait", function()
    local runtime, endpoint = Runtime.ready()
    for _ = 1, 12288 do
      assert(wait(runtime))
    end
    assert.equal("overloaded", select(3, wait(runtime)))
    local sent = runtime:did()
    assert(runtime.client:propose(encode "x"))
    assert.equal("x", select(2, runtime:did_one "send").params[1])
    for _, i in ipairs { 1, 1500, 12288 } do
      runtime:answer(endpoint, sent[i][3].id, i)
      assert.equal(i, runtime:completed_one().result)
    end
  end)

  it("send thousands of calls in one pass, when time is handled", function()
    local runtime = Runtime.new {}
    for _ = 1, 2000 do
      assert(wait(runtime))
    end
    runtime.client:connected((runtime:did_one "connect"))
    assert.same({}, runtime:did())
    runtime.client:advance(0)
    assert.equal(2000, #runtime:did())
  end)

  it("send an urgent command although the most calls are pending", function()
    local runtime = Runtime.ready()
    for _ = 1, 1024 do
      assert(runtime.client:propose(encode "x"))
    end
    runtime:did()
    assert(runtime.client:propose(encode "renew", 0, "urgent"))
    assert.equal("renew", select(2, runtime:did_one "send").params[1])
  end)

  it("queue a burst, and send its urgent commands first", function()
    local runtime, endpoint = Runtime.ready()
    for _ = 1, 2000 do
      assert(runtime.client:propose(encode "try", 0, "paced"))
    end
    assert(runtime.client:propose(encode "renew", 0, "urgent"))
    local sent = runtime:did()
    assert.equal(256, #sent)
    for i, expected in ipairs { "renew", "try" } do
      runtime:answer(endpoint, sent[i][3].id, true)
      assert.equal(expected, select(2, runtime:did_one "send").params[1])
    end
    runtime.client:free()
    assert.equal(2001, #runtime:completed())
  end)

  it("end a queued command at its deadline", function()
    local runtime = Runtime.ready()
    for _ = 1, 256 do
      runtime.client:propose(encode "try", 0, "paced")
    end
    runtime.client:propose(encode "late", 1e5, "paced")
    runtime.client:advance(1e5)
    assert.equal("overloaded", runtime:completed_one().code)
    runtime:did()
    runtime.client:propose(encode "next", 0, "paced")
    assert.same({}, runtime:did()) -- that has freed no place
  end)
end)

describe("client: cancelled queries that wait", function()
  -- Cancels two, and sends a command. Returns that request.
  local function cancel_two(runtime)
    local calls, sent = { wait(runtime), wait(runtime) }, runtime:did()
    runtime.client:cancel(calls[1])
    runtime.client:cancel(calls[2])
    runtime.client:advance(0)
    local ids = { sent[1][3].id, sent[2][3].id }
    local _, notice = runtime:did_one "send"
    assert.same({ "cancel", ids }, { notice.method, notice.params })
    runtime.client:propose(encode "x")
    return (select(2, runtime:did_one "send"))
  end

  it("are told once, 256 at a time", function()
    local runtime, calls = Runtime.ready(), {}
    for i = 1, 300 do
      calls[i] = wait(runtime)
    end
    runtime:did()
    for _, call in ipairs(calls) do
      runtime.client:cancel(call)
    end
    runtime.client:advance(0)
    runtime.client:advance(0)
    local sent = runtime:did()
    assert.same({ 2, 256, 44 }, { #sent, #sent[1][3].params,
      #sent[2][3].params })
  end)

  it("are told to the member that has them", function()
    local runtime, first = Runtime.ready()
    runtime.client:cancel((wait(runtime)))
    runtime.client:advance(0)
    runtime:did()
    local stays, moves = wait(runtime), wait(runtime)
    local id = runtime:did()[2][3].id
    runtime:refuse(first, id, "not_leader")
    runtime.client:advance(1e5)
    local second = runtime:did_one "connect"
    runtime.client:connected(second)
    runtime.client:advance(0)
    runtime:did_one "send"
    runtime.client:cancel(moves)
    runtime.client:cancel(stays)
    runtime.client:advance(0)
    local sent = runtime:did()
    assert.same({ 2, second, first }, { #sent, sent[1][2], sent[2][2] })
  end)

  it("are not told if no member has them", function()
    local runtime, endpoint = Runtime.ready()
    local refused = wait(runtime)
    local plain = runtime.client:query(encode "q", "linear", 1e6)
    local sent = runtime:did()
    runtime:refuse(endpoint, sent[1][3].id, "overloaded")
    runtime.client:cancel(refused)
    runtime.client:cancel(plain)
    runtime.client:advance(0)
    assert.same({ sent[2][3].id }, select(2, runtime:did_one "send").params)
  end)

  it("are not told over a connection that has ended", function()
    local runtime, endpoint = Runtime.ready()
    local call = wait(runtime)
    runtime:did()
    runtime.client:cancel(call)
    runtime.client:disconnected(endpoint)
    runtime.client:advance(0)
    assert.same({}, runtime:did())
  end)

  it("do not cost their connection at a member that is overloaded", function()
    local runtime, endpoint = Runtime.ready()
    runtime:refuse(endpoint, cancel_two(runtime).id, "overloaded")
    assert.same({}, runtime:did())
  end)
end)

describe("client: a renewal", function()
  it("asks to pass, if the application has calls in flight", function()
    local runtime = Runtime.ready()
    runtime.client:propose(encode "renew", 1e6, "urgent", 0, true)
    runtime:did_one "send"
    runtime.client:propose(encode "work")
    runtime.client:propose(encode "release", 1e6, "urgent")
    runtime.client:propose(encode "renew", 1e6, "urgent", 0, true)
    local sent = runtime:did()
    assert.same({ 4, "pass", { sent[4][3].id } },
      { #sent, sent[3][3].method, sent[3][3].params })
  end)
end)

describe("client: a command that is given up", function()
  local function told(runtime)
    runtime.client:advance(0)
    local _, notice = runtime:did_one "send"
    assert.equal("cancel", notice.method)
    return notice.params
  end

  it("is told to the member, and its outcome stays unknown", function()
    local runtime, endpoint = Runtime.ready()
    runtime.client:propose(encode "late", 1e6)
    local cancelled = runtime.client:propose(encode "cancelled")
    local sent = runtime:did()
    runtime.client:cancel(cancelled)
    assert.same({ sent[2][3].id }, told(runtime))
    assert.equal("cancelled", runtime:completed_one().code)
    runtime:keep_alive(endpoint, 1e6)
    assert.same({ sent[1][3].id }, told(runtime))
    assert.equal("timeout", runtime:completed_one().code)
  end)

  local function actions(runtime)
    local names = {}
    for i, action in ipairs(runtime:did()) do
      names[i] = action[1] == "send" and action[3].method or action[1]
    end
    return table.concat(names, " ")
  end

  local function cancel_one()
    local runtime = Runtime.ready()
    local call = runtime.client:propose(encode "cancelled")
    runtime:did()
    runtime.client:cancel(call)
    return runtime
  end

  it("is told before the next command", function()
    local runtime = cancel_one()
    runtime.client:propose(encode "next")
    assert.equal("cancel propose", actions(runtime))
  end)

  it("is told before the client closes", function()
    local runtime = cancel_one()
    runtime.client:free()
    assert.equal("cancel close_session disconnect", actions(runtime))
  end)

  it("is told before the client leaves a silent member", function()
    local runtime = Runtime.ready()
    runtime.client:propose(encode "late", 1e6)
    runtime:did()
    runtime.client:advance(1e6)
    assert.equal("cancel disconnect connect", actions(runtime))
  end)

  it("names an overload that the member has reported meanwhile", function()
    local runtime, endpoint = Runtime.ready()
    local function detail_after(params)
      runtime.client:propose(encode "late", 1e6)
      runtime:keep_alive(endpoint, 5e5)
      runtime.client:message(endpoint, encode { 2, "alive", params })
      runtime:keep_alive(endpoint, 5e5)
      local call = runtime:completed_one()
      assert.equal("timeout", call.code)
      return call.detail
    end
    assert.matches("^the cluster is overloaded: .*the outcome is unknown",
      detail_after { "overloaded" })
    assert.matches("^the deadline passed", detail_after {})
  end)

  it("is not told if it is urgent", function()
    local runtime, endpoint = Runtime.ready()
    runtime.client:propose(encode "release", 1e6, "urgent")
    runtime:did_one "send"
    runtime:keep_alive(endpoint, 1e6)
    assert.equal("timeout", runtime:completed_one().code)
    assert.same({}, runtime:did())
  end)
end)
