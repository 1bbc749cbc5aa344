-- SPDX-License-Identifier: MIT
--
-- Tests how a client lets a follower serve in the place of its leader.

local Runtime = require "spec.support.client_runtime"

local STATUS = { cluster = ("a"):rep(16) }
local REDIRECT = { leader = 7, address = "x:1" }
local FOLLOWER, LEADER = 0, 1

describe("client: a leader out of reach", function()
  local runtime, last

  -- Returns what the client has done, such as "propose 0, connect 1".
  local function did()
    local words = {}
    for i, row in ipairs(runtime:did()) do
      words[i] = ("%s %d"):format(row[1] == "send" and row[3].method or row[1],
        row[2])
      last = row[1] == "send" and row[3] or last
    end
    return table.concat(words, ", ")
  end

  local function propose()
    runtime.client:propose(Runtime.encode "x", 60e6)
    return did()
  end

  local function after(us)
    runtime.client:advance(us)
    return did()
  end

  -- The follower has redirected a command, and the leader's dial is pending.
  local function redirect(no_forward)
    runtime = Runtime.new { addresses = { "a:1" }, no_session = true,
      shows_status = true, no_forward = no_forward }
    propose()
    runtime.client:connected(FOLLOWER)
    did()
    runtime:answer(FOLLOWER, 0, STATUS)
    runtime:refuse(FOLLOWER, last.id, "not_leader", REDIRECT)
    assert.equal("connect 1", did())
  end

  -- The follower has got that command again.
  local function forward()
    redirect()
    assert.equal("", after(99e3))
    assert.equal("check_read 0", after(1e3))
    runtime:answer(FOLLOWER, last.id, true)
    assert.equal("forward 0, propose 0", did())
  end

  local function accept_at_leader()
    runtime.client:connected(LEADER)
    assert.equal("status 1", did())
    runtime:answer(LEADER, 0, STATUS)
  end

  it("costs nothing if it is in reach after all", function()
    redirect()
    accept_at_leader()
    assert.equal("propose 1", did())
    runtime:answer(LEADER, last.id, "done")
    assert.equal("", after(10e6))
    assert.equal("propose 1", propose())
  end)

  it("changes nothing for a client with no_forward", function()
    redirect(true)
    assert.equal("", after(900e3))
  end)

  it("gets no forwarded command unless it lives", function()
    redirect()
    assert.equal("check_read 0", after(100e3))
    runtime:refuse(FOLLOWER, last.id, "not_leader")
    assert.equal("", after(800e3))
  end)

  it("is awaited as before if the follower does not forward", function()
    forward()
    runtime:refuse(FOLLOWER, last.id, "not_leader", REDIRECT)
    assert.equal("", after(800e3))
    accept_at_leader()
    assert.equal("propose 1", did())
  end)

  it("is dialled again now and then, beside a call", function()
    forward()
    runtime:answer(FOLLOWER, last.id, "done")
    runtime.client:disconnected(LEADER)
    after(4e6)
    assert.equal("propose 0", propose())
    runtime:keep_alive(FOLLOWER, 1e6)
    assert.equal("connect 1, propose 0", propose())
    assert.equal("propose 0", propose())
  end)

  it("is given up if it is reached, and no longer leads", function()
    forward()
    runtime:answer(FOLLOWER, last.id, "done")
    accept_at_leader()
    assert.equal("propose 1", propose())
    runtime:refuse(LEADER, last.id, "not_leader")
    assert.equal("forward 0, propose 0", after(20e3))
  end)

  it("makes the client leave a follower that fails the check", function()
    redirect()
    assert.equal("check_read 0", after(100e3))
    runtime:refuse(FOLLOWER, last.id, "not_leader", REDIRECT)
    assert.equal("disconnect 1, propose 0", after(900e3))
    runtime:refuse(FOLLOWER, last.id, "not_leader", REDIRECT)
    assert.equal("disconnect 0", did())
  end)

  it("lets the client check a follower before it leaves it", function()
    redirect()
    assert.equal("check_read 0", after(100e3))
    runtime.client:disconnected(FOLLOWER)
    runtime.client:disconnected(LEADER)
    assert.equal("connect 0", after(100e3))
    runtime.client:connected(FOLLOWER)
    assert.equal("status 0, propose 0", did())
    runtime:answer(FOLLOWER, 0, STATUS)
    runtime:refuse(FOLLOWER, last.id, "not_leader")
    assert.equal("connect 1, propose 0", after(100e3))
    runtime:keep_alive(FOLLOWER, 500e3) -- now the client may leave
    runtime.client:disconnected(LEADER)
    runtime:refuse(FOLLOWER, last.id, "not_leader", REDIRECT)
    assert.equal("check_read 0", did())
    runtime:answer(FOLLOWER, last.id, true)
    assert.equal("forward 0, propose 0", after(100e3))
  end)

  it("makes the client leave a follower that ignores the check", function()
    redirect()
    local checked_at, stays = nil, {}
    for ms = 10, 9000, 10 do
      runtime.client:advance(10e3)
      for _, row in ipairs(runtime:did()) do
        local method = row[1] == "send" and row[3].method
        if row[1] == "connect" and row[2] == LEADER then
          runtime.client:disconnected(LEADER)
        elseif row[1] == "connect" then
          runtime.client:connected(FOLLOWER)
        elseif row[1] == "disconnect" and row[2] == FOLLOWER then
          stays[#stays + 1] = math.floor((ms - checked_at) / 1000)
        elseif method == "check_read" then
          checked_at = ms
        elseif method == "propose" then
          runtime:refuse(FOLLOWER, row[3].id, "not_leader", REDIRECT)
        end
      end
      if ms == 10 then
        runtime.client:disconnected(LEADER)
      end
    end
    assert.same({ 1, 2, 4 }, stays) -- in seconds
  end)

  it("delays no call if the follower cannot forward", function()
    forward()
    runtime.client:disconnected(LEADER)
    after(20e3)
    runtime:refuse(FOLLOWER, last.id, "not_leader", REDIRECT)
    assert.equal("connect 1, propose 0", after(20e3))
  end)

  it("gets the commands again, once the earlier ones are answered", function()
    forward()
    local earlier = last.id
    accept_at_leader()
    assert.equal("", propose())
    runtime:answer(FOLLOWER, earlier, "done")
    assert.equal("propose 1", did())
    runtime:answer(LEADER, last.id, "done")
    assert.equal("forward 0", did())
    assert.same({ 0 }, last.params)
  end)
end)

describe("client: a member without a leader", function()
  it("loses its connection after half a second, yet counts", function()
    local runtime = Runtime.new { addresses = { "a:1" }, shows_status = true,
      no_session = true }
    runtime.client:propose(Runtime.encode "x", 2e6)
    runtime.client:connected((runtime:did_one "connect"))
    runtime:answer(0, 0, STATUS)
    local id = runtime:did()[2][3].id
    runtime.client:pass(1e6)
    for _ = 1, 5 do
      runtime:refuse(0, id, "not_leader")
      runtime.client:advance(100e3)
      id = select(2, runtime:did_one "send").id
    end
    runtime:refuse(0, id, "not_leader")
    runtime:did_one "disconnect"
    runtime.client:advance(500e3)
    assert.equal("not_leader", runtime:completed_one().code)
  end)

  it("gets no retries then, so that a busy connection ends too", function()
    local runtime = Runtime.new { addresses = { "a:1" }, shows_status = true,
      no_session = true }
    for _ = 1, 2 do
      runtime.client:propose(Runtime.encode "x", 60e6)
    end
    runtime.client:connected((runtime:did_one "connect"))
    local sent = runtime:did()
    runtime:answer(0, 0, STATUS)
    runtime:refuse(0, sent[2][3].id, "not_leader")
    runtime.client:advance(100e3)
    runtime:did_one "send"
    runtime.client:pass(400e3)
    runtime:refuse(0, sent[2][3].id, "not_leader")
    runtime:keep_alive(0, 200e3)
    assert.same({}, runtime:did())
    runtime:refuse(0, sent[3][3].id, "not_leader")
    assert.equal("disconnect", runtime:did()[1][1])
  end)
end)
