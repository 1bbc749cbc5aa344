-- SPDX-License-Identifier: MIT
--
-- The client's loop for commands that wait, on a single instance.

local Rig = require "spec.services.rig"
local wait_queue = require "raft.internal.client.common.wait_queue"

describe("a command that waits", function()
  it("has its first result when it is repeated with no time left", function()
    local rig, results = Rig.new "raft.services.queue", {}
    local link = { now = function() return 0 end }
    function link.propose(command, attempt) -- as with an idempotency key
      local result = results[attempt] or rig:apply { command = command }
      results[attempt or "none"] = result
      return true, result
    end
    function link.query(question)
      rig:run("put", "q", "job")
      return true, rig:ask(question[1], question[2])
    end
    local _, job = assert(wait_queue.propose(link, { "take", "q", "1s" }, 1))
    local _, again = assert(wait_queue.propose(link, { "take", "q", "1s" }, 0))
    assert.same({ "job", job }, { job.value, again })
  end)

  it("keeps its place if its guard turns false before it asks", function()
    local rig, take = Rig.new "raft.services.queue", { "take", "q", "1h" }
    local first = rig:run("line.try", take).ticket
    local second = rig:run("line.try", take).ticket
    rig:run("done", rig:run("put", "q", "withdrawn"))
    assert.is_true(rig:ask("line.turn", first))
    assert.same({ ticket = first }, rig:run("line.try", take, first))
    assert.is_false(rig:ask("line.turn", first))
    rig:pass(5000000)
    rig:run("put", "q", "job")
    assert.is_false(rig:ask("line.turn", second))
    assert.equal("job", rig:run("line.try", take, first).result.value)
  end)

  it("is not called unready if no member has said so", function()
    local now = 0
    local link = { now = function() return now end,
      sleep = function(us) now = now + us end,
      propose = function() return true, { ticket = 1 } end,
      query = function() return nil, "no member answers", "unreachable" end }
    assert.equal("timeout", select(3, wait_queue.propose(link, { "take" }, 1)))
    function link.query()
      now = now + 1
      return true, false
    end
    assert.equal("not_ready",
      select(3, wait_queue.propose(link, { "take" }, 1)))
  end)
end)
