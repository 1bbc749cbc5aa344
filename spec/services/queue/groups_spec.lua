-- SPDX-License-Identifier: MIT
--
-- Taken jobs share timers, and yet each comes back when its own ttl has passed.
-- The guards of put and take are skipped only where that changes nothing.

local Rig = require "spec.services.rig"

local S = 1000 * 1000

-- 'source' may add handlers to the part Queue, or replace some.
local function open(source)
  return assert(Rig.new('local Queue = require "raft.services.queue"\n'
    .. (source or "") .. [[

    S = service.new(Queue)
    function S.query:timers() return self._service.timers.count end
    function S.query:groups() return self._service.job_groups end
    function S.command:recount() service.recount(self, "jobs") end]]))
end

-- Returns a rig whose queue "q" is open, and the ids of its free jobs.
local function filled(count, source)
  local rig, values = open(source), {}
  for i = 1, count do
    values[i] = i
  end
  return rig, assert(rig:run("put_many", "q", values))
end

local function free_in(rig, name)
  return rig:ask("counts", name or "q").free
end

local function tick(rig, us)
  assert(not select(2, rig:apply { elapsed = us }))
end

describe("jobs that are taken together", function()
  it("share a timer, which ends with the last of them", function()
    local rig, ids = filled(130)
    rig:run("take_many", "q", "10s", 130)
    assert.equal(3, rig:ask "timers")
    local last = table.remove(ids, 70)
    rig:run("done_many", ids)
    assert.equal(1, rig:ask "timers")
    rig:run("done", last)
    assert.equal(0, rig:ask "timers")
  end)

  it("all come back at the end of their ttl", function()
    local rig = filled(130)
    rig:run("take_many", "q", "10s", 130)
    rig:pass(10 * S - 1)
    assert.equal(0, free_in(rig))
    tick(rig, 1)
    assert.same({ 130, 0 }, { free_in(rig), (rig:ask "timers") })
    assert.same({}, rig:ask "groups")
  end)

  it("come back before the later timers of that tick run", function()
    local rig = filled(8, [[
      function Queue.command:plan() self:after("11s", "look") end
      function Queue.timer:look()
        self:publish("free", Queue.query.counts(self, "q").free)
      end]])
    rig:run("take_many", "q", "10s", 8)
    rig:run "plan"
    rig:pass(20 * S)
    assert.equal(8, rig:ask("events", "free", "0-0").events[1].value)
  end)

  it("leave their group when they are extended", function()
    local rig, ids = filled(8)
    rig:run("take", "q", "10s")
    rig:run("extend", ids[1], 1, "20s")
    assert.same({ 1, {} }, { rig:ask "timers", (rig:ask "groups") })
  end)

  it("are not finished by a receipt with another time", function()
    local rig = filled(8)
    local receipt = rig:run("take", "q", "10s").receipt
    assert.is_false(rig:run("done", (receipt:gsub("@%d+", "@1"))))
    assert.is_true(rig:run("done", receipt))
  end)

  it("do not bring back a job that was taken after a tick", function()
    local rig = filled(8)
    rig:run("take", "q", "10s")
    tick(rig, 0) -- which moves neither clock
    rig:run("take", "q", "10s")
    tick(rig, 4 * S)
    tick(rig, 10 * S - 1)
    assert.equal(7, free_in(rig))
    tick(rig, 1)
    assert.equal(8, free_in(rig))
  end)

  it("do not bring back a job with another ttl, or an extended one", function()
    local rig = filled(8)
    local taken = rig:run("take_many", "q", "10s", 3)
    rig:run("take", "q", "20s")
    assert.is_true(rig:run("extend", taken[2].receipt, 1, "20s"))
    rig:pass(20 * S - 1)
    assert.equal(6, free_in(rig))
    tick(rig, 1)
    assert.equal(8, free_in(rig))
  end)

  it("keep their deadline if the first is given back and taken", function()
    local rig, ids = filled(8)
    rig:run("take_many", "q", "10s", 8)
    rig:run("extend", ids[1], 1, 0)
    rig:pass(0)
    assert.equal(ids[1], rig:run("take", "q", "1s").id)
    rig:pass(10 * S - 1)
    assert.equal(1, free_in(rig))
    tick(rig, 1)
    assert.equal(8, free_in(rig))
  end)

  it("come back also if an older one is taken last", function()
    local rig = open()
    rig:run("put_many", "q", { 1, 2, 3, 4, 5, 6, 7, 8 }, { attempts = 1 })
    rig:run("take", "q", "1s")
    rig:pass(S)
    rig:run("take", "q", "10s")
    rig:run("revive", "q")
    assert.equal(1, rig:run("take", "q", "10s").value)
    rig:pass(10 * S)
    assert.equal(2, free_in(rig, "q/dead"))
  end)

  it("come back also if their last group's name is used elsewhere", function()
    local rig = open()
    rig:run("put_many", "q", { 1, 2, 3, 4, 5, 6, 7, 8 }, { attempts = 1 })
    rig:run("put_many", "q/dead", { 1, 2, 3, 4, 5, 6, 7, 8 })
    rig:run("take", "q", "1s")
    rig:pass(S)
    rig:run("take", "q/dead", "10s")
    rig:run("take", "q", "10s")
    rig:pass(10 * S)
    assert.equal(10, free_in(rig, "q/dead"))
  end)

  it("cannot be taken by a query, also without rollback", function()
    local rig = filled(8, [[require "raft.no_rollback"
      function Queue.query:steal()
        return Queue.command.take(self, "q", "1s")
      end]])
    assert.matches("expected a command", select(2, rig:ask "steal"))
    assert.equal(8, free_in(rig))
  end)

  it("lose their timer to a purge, but not to a recount", function()
    local rig = filled(8)
    rig:run("take_many", "q", "10s", 8)
    rig:run "recount"
    rig:pass(10 * S)
    assert.equal(8, #rig:run("take_many", "q", "10s", 8))
    rig:run("purge", "q")
    assert.equal(0, rig:ask "timers")
  end)

  it("get timers of their own beyond the limit on groups", function()
    local rig = filled(200, 'require("raft.services.queue.groups").MAX = 2')
    rig:run("take_many", "q", "10s", 200)
    assert.equal(2 + 200 - 128, rig:ask "timers")
    rig:pass(10 * S)
    assert.equal(200, free_in(rig))
  end)

  it("come back under a small limit on steps", function()
    local rig = filled(8, 'require("raft.atomic").limit(2000)')
    for _ = 1, 7 do
      assert(rig:run("put_many", "q", { 1, 2, 3, 4, 5, 6, 7, 8 }))
    end
    for _ = 1, 64 do
      assert(rig:run("take", "q", "10s"))
    end
    assert(not select(2, rig:pass(10 * S)))
    assert.equal(64, free_in(rig))
  end)
end)

describe("a user's handler, among jobs that share a timer,", function()
  local CHANGE = [[function Queue.command:change(id, name, value)
    local job = self.jobs[id]
    job[name] = value
    self.jobs[id] = job
  end]]

  it("may delete one, or set its timer", function()
    local rig, ids = filled(8, [[function Queue.command:meddle(gone, late)
      self.jobs[gone] = nil
      self:after("20s", "offer", late)
    end]])
    rig:run("take_many", "q", "10s", 8)
    rig:run("meddle", ids[1], ids[2])
    assert(not select(2, rig:pass(10 * S)))
    assert.equal(6, free_in(rig))
    tick(rig, 10 * S)
    assert.equal(7, free_in(rig))
  end)

  it("may move one, before a recount or without any", function()
    local rig, ids = filled(8, CHANGE)
    rig:run("take_many", "q", "10s", 8)
    rig:run("change", ids[1], "queue", "r")
    rig:run "recount"
    rig:run("change", ids[2], "queue", "r")
    rig:pass(10 * S)
    assert.same({ 6, 2 }, { free_in(rig), free_in(rig, "r") })
  end)

  it("may move one again after a recount, which keeps its time", function()
    local rig, ids = filled(8, CHANGE)
    rig:run("take_many", "q", "10s", 8)
    rig:pass(4 * S)
    rig:run("change", ids[1], "queue", "r")
    rig:run "recount"
    rig:run("change", ids[1], "queue", "s")
    rig:pass(6 * S - 1)
    assert.equal(0, free_in(rig, "s"))
    tick(rig, 1)
    assert.same({ 7, 1 }, { free_in(rig), free_in(rig, "s") })
  end)

  it("may set the timer of one that it moves", function()
    local rig, ids = filled(8, CHANGE .. [[

      function Queue.command:delay(id) self:after("20s", "offer", id) end]])
    rig:run("take_many", "q", "10s", 8)
    rig:run("change", ids[1], "queue", "r")
    rig:run("delay", ids[1])
    rig:run "recount"
    rig:pass(20 * S - 1)
    assert.equal(0, free_in(rig, "r"))
    tick(rig, 1)
    assert.equal(1, free_in(rig, "r"))
  end)

  it("may break the map of jobs, until a recount and a retry", function()
    local rig = filled(8, [[function Queue.command:unpack()
      local plain = {}
      for id, job in pairs(self.jobs) do plain[id] = job end
      self.jobs = plain
    end]])
    rig:run("take_many", "q", "10s", 8)
    rig:run "unpack"
    assert.is_string(select(2, rig:pass(10 * S)))
    rig:run "recount"
    assert.same({ count = 0 }, rig:run "timers.drop")
    assert.same({ count = 1, failed = 0 }, rig:run "timers.retry")
    tick(rig, 0)
    assert.equal(8, free_in(rig))
  end)

  it("may free one that has a timer, which the next take ends", function()
    for _, ttl in ipairs { "1s", "1h" } do
      local rig, ids = filled(8, [[function Queue.command:give_back(id)
        self.timer.offer(self, id)
      end]])
      rig:run("take", "q", "10s")
      rig:run("extend", ids[1], 1, ttl)
      rig:run("give_back", ids[1])
      assert.equal(ids[1], rig:run("take", "q", "10s").id)
      rig:pass(10 * S - 1)
      assert.equal(7, free_in(rig))
      tick(rig, 1)
      assert.equal(8, free_in(rig))
    end
  end)

  it("may keep one taken after its group has ended", function()
    local rig, ids = filled(8, [[local offer = Queue.timer.offer
      function Queue.timer:offer(id)
        local job = self.jobs[id]
        if job.attempt ~= 1 or job.value ~= 2 then offer(self, id) end
      end]])
    rig:run("take_many", "q", "10s", 2)
    rig:pass(10 * S)
    assert.equal(ids[1], rig:run("take", "q", "10s").id) -- the same name
    rig:run("done", ids[2])
    rig:pass(10 * S)
    assert.equal(7, free_in(rig))
  end)

  it("may reset the attempts of one", function()
    local rig, ids = filled(8, CHANGE)
    rig:run("take_many", "q", "10s", 8)
    rig:run("change", ids[3], "attempt", 0)
    rig:run "recount"
    rig:pass(10 * S)
    assert.equal(8, free_in(rig))
  end)

  it("sees each in its own timer offer, and fails for one alone", function()
    local rig = filled(8, [[local offer = Queue.timer.offer
      function Queue.timer:offer(id)
        local job = self.jobs[id]
        assert(job.attempt == 0 or job.value ~= 3)
        offer(self, id)
      end]])
    rig:run("take_many", "q", "10s", 8)
    rig:pass(10 * S)
    assert.same({ 7, 1 }, { free_in(rig), #rig:ask("timers.failed").timers })
  end)
end)

describe("each taken job has its own timer in a service that", function()
  local function count_after(us, source)
    local rig = assert(Rig.new('local Queue = require "raft.services.queue"\n'
      .. source))
    rig:run("put_many", "q", { 1, 2, 3, 4, 5, 6, 7, 8 })
    assert.equal(8, #rig:run("take_many", "q", "1s", 8))
    rig:pass(us)
    return free_in(rig)
  end

  it("replaces the method after", function()
    local source = [[S = service.new(Queue)
      function S:after(_, ...) return Queue.after(self, "9s", ...) end]]
    assert.equal(0, count_after(9 * S - 1, source))
    assert.equal(8, count_after(9 * S, source))
  end)

  it("has another use for the name of the shared timer", function()
    assert.equal(8, count_after(S, [[S.timer["queue.group"] = function() end
      S = service.new(S, Queue)]]))
  end)

  it("has only the handlers that it picks from the queue", function()
    assert.equal(8, count_after(S, [[S.init = Queue.init
      S.command.put_many = Queue.command.put_many
      S.command.take_many = Queue.command.take_many
      S.query.counts, S.timer.offer = Queue.query.counts, Queue.timer.offer]]))
  end)
end)

describe("while nobody waits", function()
  local function refusal_of(rig, ...)
    rig.index = rig.index + 1
    return rig.machine:apply { { index = rig.index, time = rig.time,
      command = { ... } } }[1].value
  end

  it("a user's guard decides", function()
    local rig = open [[
      function Queue.ready:put(_, value) return value ~= "no", "x" end
      function Queue.ready:take(_, ttl) return ttl ~= "1h", "x" end]]
    assert(rig:run("put", "q", 1))
    assert.same({ nil, "not_ready" }, { rig:run("put", "q", "no") })
    assert.same({ nil, "not_ready" }, { rig:run("take", "q", "1h") })
    assert.equal(1, rig:run("take", "q", "1s").value)
  end)

  it("a malformed take from an empty queue is invalid", function()
    local rig = open()
    assert.same({ nil, "invalid" }, { rig:run("take", "q", "soon") })
    assert.same({ nil, "invalid" }, { rig:run("take", 1, "1s") })
  end)

  it("the built-in guard protects a user's handler", function()
    local rig = open "function Queue.command:take(_, _) return 1 end"
    assert.same({ nil, "not_ready" }, { rig:run("take", "q", "1s") })
  end)

  it("a refusal has the time that a user estimates", function()
    local rig = open [[
      service.retry_after(Queue.ready.take, function() return 5e6 end)]]
    assert.matches("take would have to wait [retry_ms=5000]",
      refusal_of(rig, "take", "q", "1s"), 1, true)
  end)
end)

describe("while a worker waits", function()
  it("a take cannot pass it", function()
    local rig = open()
    local take = { "take", "q", "1s" }
    local ticket = assert(rig:run("line.try", take).ticket)
    rig:run("put", "q", 1)
    assert.same({ nil, "not_ready" }, { rig:run("take", "q", "1s") })
    assert.equal(1, rig:run("line.try", take, ticket).result.value)
  end)
end)
