-- SPDX-License-Identifier: MIT
--
-- Calls of raft.client that consist of several requests, without a cluster.

local raft = require "raft"
local tasks = require "raft.internal.client.common.task"
local tickets = require "raft.internal.client.common.tickets"

local HOUR = 3600 * 1000 * 1000

describe("a task", function()
  local client

  before_each(function() client = assert(raft.client { "127.0.0.1:1" }) end)
  after_each(function() client:close() end)

  -- Starts a task that sleeps, and then tells what it sees.
  local function sleeper()
    return tasks.start(client, nil, function(task)
      task:sleep(HOUR)
      return task:is_over(), (select(3, task:send("query", "q", "linear")))
    end)
  end

  local function results(call)
    client:step()
    assert.is_true(call:is_done())
    return { call:wait() }
  end

  it("wakes when it is cancelled, once, and sends nothing more", function()
    local call = sleeper()
    assert.same({ true, false }, { call:cancel(), call:cancel() })
    assert.same({ true, "cancelled" }, results(call))
  end)

  it("tells the loop of a host that it was cancelled", function()
    local call, has_rung = sleeper(), false
    client.scheduler = { ring = function() has_rung = true end }
    call:cancel()
    client.scheduler = nil
    assert.is_true(has_rung)
  end)

  it("does not repeat a first attempt in the child of a fork", function()
    local forks = raft.core.forks
    finally(function() raft.core.forks = forks end)
    local call = client:send_propose({ "take" },
      { wait = "3s", timeout = "1ms" })
    raft.core.forks = function() return forks() + 1 end
    assert.equal("the call began before fork()", (select(2, call:wait())))
  end)

  it("ends its sleep when its client is closed", function()
    local call = sleeper()
    client:close()
    assert.same({ true, "closed" }, { call:wait() })
  end)

  it("that is given up cancels its query, but not its command", function()
    local function start(...)
      return tasks.start(client, nil, ...)
    end
    local query = start(function(task)
      return task:send("query", "q", "linear", HOUR)
    end)
    local command = start(function(task)
      return task:send("propose", "c", HOUR)
    end)
    query.give_up()
    command.give_up()
    assert.equal("cancelled", results(query)[3])
    assert.is_false(command:is_done())
  end)

  it("says that its client is full, beyond 16,384 first attempts", function()
    for _ = 1, 16384 do
      assert(client.handle:propose("c", HOUR, nil, "paced"))
    end
    local call = client:send_propose({ "take" }, { wait = "1h" })
    assert.is_false(call:is_done()) -- no call ends inside its own start
    local got = results(call)
    assert.same({ "overloaded", { client_is_full = true } }, { got[3], got[4] })
  end)

  it("waits with a copy of its command", function()
    local command, sent = { "take", { "q" } }, {}
    local handle = client.handle
    client.handle = { is_closed = function() return false end,
      propose = function(_, value)
        sent[#sent + 1] = value
        return nil, "refused", "invalid"
      end }
    client:send_propose(command, { wait = "1h" })
    client.handle, command[2][1] = handle, "changed"
    assert.same({ { "line.try", { "take", { "q" } } } }, sent)
  end)
end)

describe("the tickets of a client", function()
  it("are given up once, by a C client that is then closed", function()
    local done, handle = {}, { turn = function() end }
    function handle.propose(_, command, _, _, lane)
      done[#done + 1], handle.has_answer = { command, lane }, true
      return 1
    end
    function handle.take()
      local has_answer = handle.has_answer
      handle.has_answer = false
      return has_answer
    end
    function handle.close()
      done[#done + 1] = handle.has_answer and "closed early" or "closed"
    end
    local own = tickets.new(function() return handle end)
    own.by_task[{ is_inherited = function() return false end }] = "mine"
    own.by_task[{ is_inherited = function() return true end }] = "the parent's"
    own:leave()
    own:leave()
    assert.same({ { { "line.leave", "mine" }, "urgent" }, "closed" }, done)
  end)
end)
