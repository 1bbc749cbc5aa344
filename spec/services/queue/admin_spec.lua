-- SPDX-License-Identifier: MIT
--
-- The arguments and limits of the queue's handlers for operators.

local Rig = require "spec.services.rig"
local first_library = require "spec.services.first_library"

local QUEUE = [[
  local Queue = require "raft.services.queue"
  S = service.new(Queue)
  function S.query:bytes() return self._service.bytes end
  function S.command:recount() service.recount(self, "jobs") end
  function S.command:mend(name) return Queue.command.revive(self, name) end
  function S.command:drop(id)
    self:cancel("offer", id)
    self.jobs[id] = nil
  end
]]

local function fill(rig, name)
  for i = 1, 1001 do
    assert(rig:run("put", name, i))
  end
end

describe("an operator of queues", function()
  local rig

  before_each(function()
    rig = Rig.new(QUEUE, { bytes = "1MiB" })
  end)

  it("is told of a wrong argument", function()
    for _, options in ipairs { { after = "x" }, { limit = 0 },
      { state = "dead" } } do
      assert.same({ nil, "invalid" }, { rig:ask("jobs", "q", options) })
    end
    assert.same({ nil, "invalid" }, { rig:run "purge" })
  end)

  it("gets at most a page, whatever the limit", function()
    fill(rig, "q/dead")
    assert.equal(1000, rig:run("revive", "q", { limit = 5000 }).count)
  end)

  it("finds the queue whose name is the prefix", function()
    rig:run("put", "q", 1)
    assert.equal("q", rig:ask("queues", "q").queues[1].name)
  end)

  it("revives nothing into a purge, even without the guard", function()
    fill(rig, "q")
    rig:run("put", "q/dead", 1)
    rig:run("purge", "q")
    assert.same({ nil, "not_ready" }, { rig:run("mend", "q") })
    assert.same({ nil, "invalid" },
      { rig:run("line.try", { "revive", "q", { limit = 0 } }) })
  end)

  it("purges no job that a user's handler has deleted", function()
    rig:run("drop", rig:run("put", "q", 1, { delay = "1h" }))
    assert.same({ 0, 0 }, { rig:run("purge", "q"), (rig:ask "bytes") })
  end)

  it("purges although the limit on timers is reached", function()
    rig = Rig.new(QUEUE, { timers = 0 })
    fill(rig, "q")
    assert.equal(1001, rig:run("purge", "q"))
    rig:pass(0)
    assert.equal(0, rig:ask "bytes")
  end)

  it("keeps a timer of its own with the name of that timer", function()
    assert(Rig.new(QUEUE .. 'S.timer["queue.sweep"] = function() end'))
  end)

  it("gives a job the attempts of its put at each revival", function()
    local id = rig:run("put", "q", 1, { attempts = 2 })
    for round = 1, 2 do
      for _, name in ipairs { "q", "q", "q/dead" } do
        assert(rig:run("take", name, "1s"))
        rig:pass(1e6)
      end
      rig:run("revive", "q")
      assert.equal(3 * round + 2, rig:ask("job", id).attempts)
    end
  end)

  it("does so too for a job that has died in the first library", function()
    local old = first_library.rig(QUEUE)
    local id = old:run("put", "q", 1, { attempts = 1 })
    old:run("take", "q", "1s")
    old:pass(1e6)
    assert(rig:restore(old))
    for round = 1, 2 do
      rig:run("revive", "q")
      assert.equal(round + 1, rig:ask("job", id).attempts)
      rig:run("take", "q", "1s")
      rig:pass(1e6)
    end
  end)

  it("pays bytes for a maximum length, and gets them back", function()
    local name = ("q"):rep(600000)
    rig:run("set_max_length", name, 1)
    rig:run("set_max_length", name, 2)
    assert.same({ nil, "full" }, { rig:run("set_max_length", name .. 2, 1) })
    local bytes = rig:ask "bytes"
    rig:run "recount"
    assert.equal(bytes, rig:ask "bytes")
    rig:run("set_max_length", name, require("raft").null)
    assert.equal(0, rig:ask "bytes")
  end)
end)
