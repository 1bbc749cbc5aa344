-- SPDX-License-Identifier: MIT
--
-- The limits of the queue's batches and pages, its waiters, and users' services
-- that are made of it.

local Crowd = require "spec.services.crowd"
local Rig = require "spec.services.rig"
local first_library = require "spec.services.first_library"

local S, MIB = 1000 * 1000, 1024 * 1024
local QUEUE = [[
  local Queue = require "raft.services.queue"
  S = service.new(Queue)
  function S.query:bytes() return self._service.bytes end
  function S.query:stored()
    return require("raft.ordered").count(self.jobs)
  end
]]

local function list_of(count, value)
  local list = {}
  for i = 1, count do
    list[i] = value or i
  end
  return list
end

local function code_of(rig, ...)
  return (select(2, rig:run(...)))
end

describe("a batch", function()
  it("is put as a whole or not at all", function()
    local rig = Rig.new(QUEUE, { bytes = "2MiB", timers = 16 })
    for code, command in pairs {
      too_large = { "put_many", "q", list_of(1001) },
      invalid = { "put_many", "q", { 1, x = 2 } },
      too_many_timers = { "put_many", "q", list_of(17), { delay = "1h" } },
      full = { "put_many", ("q"):rep(2000), list_of(1000) },
    } do
      assert.same({ nil, code }, { rig:apply { command = command } })
    end
    assert.equal("too_large", code_of(rig, "put_many", "q",
      { 1, ("x"):rep(MIB - 60) }))
    assert.same({ 0, 0 }, { rig:ask "stored", (rig:ask "bytes") })
  end)

  it("is taken or done as a whole or not at all", function()
    local rig = Rig.new(QUEUE, { timers = 16 })
    local ids = rig:run("put_many", "q", list_of(17))
    assert.equal("invalid", code_of(rig, "take_many", "q", "1h", 0))
    assert.equal("invalid", code_of(rig, "done_many", { ids[1], "x" }))
    assert.equal(17, rig:ask("counts", "q").free)
    assert.equal(17, #rig:run("take_many", "q", "1h", 17))
  end)

  it("has as many jobs as fit into an answer, and at least one", function()
    local rig = Rig.new(QUEUE)
    for _, size in ipairs { MIB - 90, 400000, 400000, 400000 } do
      assert(rig:run("put", "q", ("x"):rep(size)))
    end
    for _, count in ipairs { 1, 2, 1 } do
      assert.equal(count,
        #rig:run("line.try", { "take_many", "q", "1h", 9 }).result)
    end
  end)

  it("leaves a job for each worker that waits", function()
    local crowd = Crowd.new(QUEUE)
    local first = crowd:join { "take", "q", "1h" }
    local many = crowd:join { "take_many", "q", "1h", 9 }
    local last = crowd:join { "take", "q", "1h" }
    crowd.rig:run("put_many", "q", list_of(3))
    assert.equal("not_ready", code_of(crowd.rig, "take_many", "q", "1h", 9))
    crowd.rig:run("put_many", "q", list_of(4))
    assert.equal(4, #crowd.rig:run("take_many", "q", "1h", 9))
    crowd:answer()
    assert.same({ 1, 1, 1 },
      { first.result.attempt, #many.result, last.result.attempt })
  end)
end)

describe("a producer at the maximum length", function()
  local crowd, rig, ids

  before_each(function()
    crowd = Crowd.new(QUEUE)
    rig = crowd.rig
    ids = rig:run("put_many", "q", list_of(4), { attempts = 1 })
    rig:run("set_max_length", "q", "4")
  end)

  for name, make_room in pairs {
    ["a job is done"] = function() rig:run("done", ids[1]) end,
    ["a job dies"] = function() rig:run("take", "q", 0) rig:pass(0) end,
    ["the queue is purged"] = function() rig:run("purge", "q") end,
    ["the limit is raised"] = function() rig:run("set_max_length", "q", 5) end,
    ["the limit is removed"] = function()
      rig:run("set_max_length", "q", require("raft").null)
    end,
  } do
    it("waits until " .. name, function()
      local producer = crowd:join { "put", "q", "job" }
      assert.is_nil(crowd:seconds_until(producer, 0.1))
      make_room()
      assert.equal(0, crowd:seconds_until(producer, 1))
    end)
  end

  it("is called together with all for which there is room", function()
    crowd:join_dead(1, { "put", "q", "job" })
    local producer = crowd:join { "put", "q", "job" }
    rig:run("done_many", { ids[1], ids[2] })
    assert.equal(0, crowd:seconds_until(producer, 2))
  end)

  it("does not pass a batch, even one that is slow to answer", function()
    local batch = crowd:join { "put_many", "q", list_of(3) }
    local single = crowd:join { "put", "q", "job" }
    batch.is_silent = true
    for i = 1, 3 do
      rig:run("done", ids[i])
      crowd:answer()
      assert.equal("not_ready", code_of(rig, "put", "q", "job"))
    end
    batch.is_silent = false
    crowd:answer()
    assert.same({ batch }, crowd.served)
    rig:run("done", ids[4])
    assert.equal(0, crowd:seconds_until(single, 1))
  end)

  it("passes a dead batch that does not fit", function()
    crowd:join_dead(1, { "put_many", "q", list_of(3) })
    local single = crowd:join { "put", "q", "job" }
    rig:run("done", ids[1])
    assert.is_number(crowd:seconds_until(single, 3))
  end)

  it("is refused once its batch can never fit", function()
    local batch = crowd:join { "put_many", "q", list_of(3) }
    rig:run("set_max_length", "q", 2)
    crowd:answer()
    assert.equal("too_large", batch.code)
  end)
end)

describe("a page", function()
  it("of a purge has 1,000 jobs, however many queues are purged", function()
    local rig = Rig.new(QUEUE)
    for _, name in ipairs { "a", "a", "a", "b", "b" } do
      rig:run("put_many", name, list_of(1000))
    end
    assert.same({ 3000, 2000 },
      { rig:run("purge", "a"), rig:run("purge", "b") })
    for left = 3000, 0, -1000 do
      assert.equal(left, rig:ask "stored")
      rig:apply { elapsed = 0 }
    end
    assert.is_nil(rig.next_tick)
  end)

  describe("that a purge has left", function()
    local crowd, rig

    before_each(function()
      crowd = Crowd.new(QUEUE)
      rig = crowd.rig
      for _ = 1, 3 do
        rig:run("put_many", "q", list_of(900))
      end
    end)

    it("is not offered again", function()
      rig:run("put", "q", "last", { delay = 0 })
      rig:run("purge", "q")
      rig:apply { elapsed = 0 }
      assert.same({ 701, 0 }, { rig:ask "stored", rig:ask("counts", "q").free })
    end)

    it("holds up no producer", function()
      rig:run("set_max_length", "q", 1)
      local producer = crowd:join { "put", "q", "job" }
      crowd:answer()
      rig:run("purge", "q")
      crowd:answer()
      assert.is_number(producer.result)
    end)

    it("needs no timer once further purges have freed it", function()
      for _, count in ipairs { 2700, 0, 0 } do
        assert.equal(count, rig:run("purge", "q"))
      end
      assert.same({ 0 }, { rig:ask "stored", rig.next_tick })
    end)
  end)

  it("has few large jobs", function()
    local rig = Rig.new(QUEUE)
    for _, size in ipairs { 200000, 200000, 900000, 900000 } do
      rig:run("put", "q/dead", ("x"):rep(size))
    end
    local page = rig:ask("jobs", "q/dead", { after = "" })
    assert.same({ 2, 200000 }, { #page.jobs, #page.jobs[2].value })
    page = rig:ask("jobs", "q/dead", { after = page.after })
    assert.same({ 1, 900005 }, { #page.jobs, page.jobs[1].bytes,
      page.jobs[1].value })
    assert.equal(3, rig:run("revive", "q").count)
    rig:run("revive", "q")
    rig:run("purge", "q")
    assert.equal(1, rig:ask "stored")
  end)

  it("of queues goes on after its last name", function()
    local rig = Rig.new(QUEUE)
    for i = 1, 1002 do
      rig:run("put", "b" .. 1000 + i, 1)
    end
    rig:run("put", "a", 1)
    rig:run("put", "c", 1)
    rig:run("put", "b3" .. ("x"):rep(MIB - 200), 1)
    local page = rig:ask("queues", "b")
    assert.same({ 1000, "b2000" }, { #page.queues, page.after })
    page = rig:ask("queues", "b", page.after)
    assert.same({ 2, "b2001" },
      { #page.queues, page.queues[1].name, page.after })
  end)
end)

describe("a dead job", function()
  it("comes back alone by its receipt, after a purge has ended", function()
    local crowd = Crowd.new(QUEUE)
    local rig = crowd.rig
    rig:run("put_many", "q", { "a", "b" }, { attempts = 1 })
    local job = rig:run("take_many", "q", 0, 2)[2]
    rig:pass(0)
    rig:run("put_many", "q", list_of(1000))
    rig:run("put", "q", 1)
    rig:run("purge", "q")
    local client = crowd:join { "revive", "q", { job = job.receipt } }
    assert.is_string(client.ticket)
    crowd:pass(S, client)
    assert.same({ count = 1 }, client.result)
    assert.same({ count = 0 }, rig:run("revive", "q", { job = job.receipt }))
    assert.same({ queue = "q", value = "b", attempt = 1, attempts = 2 },
      rig:ask("job", job.receipt))
    rig:run("take", "q", 0)
    rig:pass(0)
    rig:run("revive", "q")
    assert.equal(3, rig:ask("job", job.receipt).attempts)
  end)
end)

describe("a user's service", function()
  it("keeps its own handlers of all new names", function()
    local source, names = QUEUE, { command = { "put_many", "take_many",
      "done_many", "purge", "revive", "set_max_length" },
      query = { "counts", "queues", "jobs" } }
    for noun, list in pairs(names) do
      for _, name in ipairs(list) do
        source = source .. ("function S.%s.%s() return 'own' end\n")
          :format(noun, name)
      end
    end
    local rig = assert(Rig.new(source))
    for _, name in ipairs(names.command) do
      assert.equal("own", rig:run(name))
    end
    for _, name in ipairs(names.query) do
      assert.equal("own", rig:ask(name))
    end
  end)

  it("has no way round its own checks", function()
    local rig = Rig.new([[local Base = require "raft.services.queue"
      function Base.query.job() end ]] .. QUEUE .. [[
      function S.ready.put() return false, "never" end
      function S.ready.done() return false, "never" end]])
    for _, command in ipairs { { "put_many", "q", { 1 } }, { "revive", "q" },
      { "set_max_length", "q", 1 }, { "done_many", {} }, { "purge", "q" } } do
      assert.same({ nil, "unsupported" }, { rig:apply { command = command } })
    end
    assert.same({ nil, "unsupported" }, { rig:ask("jobs", "q") })
    rig = Rig.new([[require("raft.services.queue").command.take = print
      ]] .. QUEUE)
    rig:run("put", "q", 1)
    assert.equal("unsupported", code_of(rig, "take_many", "q", "1s", 2))
  end)

  it("keeps its own guard of put, and the maximum length holds", function()
    local rig = Rig.new(QUEUE .. [[
      function S.ready:put(_, value) return value ~= "no", "x" end
      function S.command:set_max_length(...)
        return Queue.command.set_max_length(self, ...)
      end]])
    rig:run("set_max_length", "q", 1)
    assert.equal("not_ready", code_of(rig, "put", "q", "no"))
    assert.is_number(rig:run("put", "q", "yes"))
    assert.equal("not_ready", code_of(rig, "put", "q", "yes"))
  end)

  it("loses no job that it has moved to a purge of its old queue", function()
    local rig = Rig.new(QUEUE .. [[function S.command:move(id)
      self.jobs[id] = { queue = "r", value = 1, attempt = 1 }
    end]])
    local id = rig:run("put", "q", 1, { delay = "1h" })
    rig:run("move", id)
    rig:run("purge", "q")
    assert.equal("r", rig:ask("job", id).queue)
  end)

  it("sees each new job in its own timer offer, as it did", function()
    local source = QUEUE .. [[local offer = Queue.timer.offer
      function Queue.timer:offer(id)
        offer(self, id)
        self:publish("offered", id)
      end
      S.timer.offer = Queue.timer.offer]]
    local rig
    for _, open in ipairs { first_library.rig, Rig.new } do
      rig = open(source)
      local id = rig:run("put", "q", "job")
      assert.equal(id, rig:ask("events", "offered", "0-0").events[1].value)
    end
    assert.same({ free = 1, taken = 0, delayed = 0, dead = 0 },
      rig:ask("counts", "q"))
  end)

  it("may delete jobs by itself", function()
    local rig = Rig.new(QUEUE .. [[function S.command:drop(id)
      self:cancel("offer", id)
      self.jobs[id] = nil
    end]])
    rig:run("put", "q", "job")
    local bytes = rig:ask "bytes"
    for _ = 1, 3 do
      rig:run("drop", rig:run("take", "q", "1h").id)
      assert.same({ jobs = {} }, rig:ask("jobs", "q"))
      rig:run("put", "q", "job")
    end
    assert.same({ free = 1, taken = 0, delayed = 0, dead = 0 },
      rig:ask("counts", "q"))
    assert.equal(bytes, rig:ask "bytes")
  end)
end)

describe("the first library", function()
  local SOURCE = 'S = service.new((require "raft.services.queue"))'

  it("leaves jobs that are counted, listed and revived", function()
    local old, rig = first_library.rig(SOURCE), Rig.new(SOURCE)
    old:run("put", "q", "dies", { attempts = 1 })
    old:run("take", "q", 0)
    old:pass(0)
    old:run("put", "q", "taken")
    old:run("take", "q", "1h")
    old:run("put", "q", "delayed", { delay = "1h" })
    old:run("put", "q", "free")
    assert(rig:restore(old))
    assert.same({ free = 1, taken = 1, delayed = 1, dead = 1 },
      rig:ask("counts", "q"))
    for _, job in ipairs(rig:ask("jobs", "q").jobs) do
      assert.equal(job.value, job.state)
    end
    rig:run("revive", "q")
    rig:run("take", "q", 0)
    rig:pass(0)
    assert.equal(1, rig:ask("counts", "q").dead)
  end)
end)

describe("more queues than can be open", function()
  it("keep their counts and maximum lengths, and vanish when empty", function()
    local rig, wanted = Rig.new(QUEUE
      .. 'require("raft.services.queue.queues").OPEN_MAX = 8'), {}
    for i = 1, 100 do
      local name = 1000 + i .. (i % 5 == 0 and ("x"):rep(300) or "")
      rig:run("put_many", name, { 1, 2, 3 })
      rig:run("set_max_length", name, 4)
      rig:run("take", name, "1h")
      wanted[i] = { name = name, free = 2, taken = 1, delayed = 1, dead = 0,
        max_length = 4 }
    end
    for _, queue in ipairs(wanted) do
      assert(rig:run("put", queue.name, 4, { delay = "1h" }))
      assert.equal("not_ready", code_of(rig, "put", queue.name, 5))
    end
    assert.same(wanted, rig:ask("queues").queues)
    for _, queue in ipairs(wanted) do
      assert.equal(4, rig:run("purge", queue.name))
      rig:run("set_max_length", queue.name, require("raft").null)
    end
    assert.same({}, rig:ask("queues").queues)
    assert.equal(0, rig:ask "bytes")
  end)
end)
