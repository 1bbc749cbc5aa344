-- SPDX-License-Identifier: MIT
--
-- Which indexes an upgrade computes again, and what that does to tasks.

local Rig = require "spec.services.rig"
local first_library = require "spec.services.first_library"
local helper = require "spec.support.helper"
local listed = require "spec.services.records.listed"
local random = require "raft.support.random"
local version = require "raft.upgrade.version"

local COUNT = 12
local TASK = [[
  function S:init() self.seen = {} end
  records.task(S, "t", function(self, item, key)
    assert(item.id ~= self.trap)
    table.insert(self.seen[key], item.id)
    if key == "touch" and item.id == 2 then
      self.items:update(1, { other = 1 })
    end
  end)
  function S.command:start(key, by, options)
    self.seen[key] = {}
    records.start(self, "t", key, self.items:by(unpack(by or { "x" })),
      options or {})
  end
  function S.command:trap(id) self.trap = id end
  function S.question:seen(key) return self.seen[key] end
  function S.question:task(key) return records.progress(self, "t", key) end
]]
local MOVED = "an upgrade has moved records in the index x of items"

-- The index depends on the field 'other', but its values do not.
local function source_of(value, more)
  return listed.source('indexes = { x = { records.from("n", "other",'
    .. " function(n) return " .. value .. " end) } }", TASK .. (more or ""))
end

local function migrate(body)
  return "function S:migrate(image) self:restore(image) " .. body .. " end"
end

local function filled(source)
  local rig = assert(Rig.new(source))
  for n = 1, COUNT do
    assert(rig:run("put", { n = n, text = "Word" }))
  end
  return rig
end

local function tick(rig, count)
  for _ = 1, count do
    listed.tick(rig)
  end
end

local function settle(rig)
  tick(rig, 30)
  assert.is_nil(rig.next_tick)
end

local function background(rig)
  return version.decode(
    (rig.machine:look(version.encode { background = true })))
end

-- Returns "once" if a task has met each record, or else its error.
local function outcome(rig, key)
  local seen, task = rig:ask("seen", key), rig:ask("task", key)
  table.sort(seen)
  for at = 2, #seen do
    assert(seen[at] ~= seen[at - 1], "a record was met twice")
  end
  assert(task or #seen == COUNT, "a record was missed")
  return task and assert(task.error) or "once"
end

local library
local function go_to_1_3(rig, source)
  library = library or first_library.read_code("1.3.0", "tracker")
  library.sources[""], library.options = Rig.file_of(source), nil
  rig.index, rig.number = rig.index + 1, (rig.number or 1) + 1
  assert(rig.machine:prepare { code = version.encode(library),
    number = rig.number, index = rig.index, time = rig.time })
  assert(rig.machine:switch())
end

describe("a rebuild #slow", function()
  it("stops an earlier task for good, and makes a later one wait", function()
    local rig = filled(source_of "n")
    rig:run("start", "early")
    tick(rig, 2)
    rig:upgrade(source_of("n + 100", migrate 'S.command.start(self, "own")'))
    rig:run("start", "late")
    tick(rig, 2)
    assert.same({ kind = "t", key = "late", done = 0, waits = "items" },
      rig:ask("task", "late"))
    rig:upgrade(source_of "n + 100")
    settle(rig)
    assert.same({ count = 1, failed = 1 }, rig:run "timers.retry")
    assert.matches(MOVED, outcome(rig, "early"))
    assert.same({ "once", "once" },
      { outcome(rig, "own"), outcome(rig, "late") })
    go_to_1_3(rig, source_of "n + 100")
    settle(rig)
    assert.matches("has changed the index x", outcome(rig, "early"))
  end)

  for _, writer in ipairs { "command", "migrate", "touch" } do
    it("notices a move that a write makes first: " .. writer, function()
      local rig = filled(source_of "n")
      rig:run("start", writer)
      tick(rig, 2)
      rig:upgrade(source_of("n == 1 and 2.5 or n", writer == "migrate"
        and migrate "self.items:put(self.items:delete(1))"))
      if writer == "command" then
        rig:run("update", { 1 }, { other = 1 })
      end
      settle(rig)
      assert.matches(MOVED, outcome(rig, writer))
    end)
  end

  for _, writer in ipairs { "rebuild", "command", "migrate" } do
    it("stops only the tasks whose records move: " .. writer, function()
      local rig = filled(source_of '{ "all", n, n < 7 and "low" or "high" }')
      local tasks = { -- whether it stops, its selection, its options
        { false, { "x", "all" } }, { false, { "x" }, { max = 8 } },
        { false, { "x", { "low", 2 } } }, { true, { "x", { "all", "low" } } },
        { true, { "x", "high" } }, { true, { "x" }, { max = 9 } },
        { false, { "key" } } }
      for key, task in ipairs(tasks) do
        rig:run("start", key, task[2], task[3])
      end
      rig:upgrade(source_of('n == 9 and { "all", 20, "low" } or '
        .. '{ "all", n, n < 7 and "low" or "high" }', writer == "migrate"
        and migrate "self.items:update(9, { other = 1 })"):gsub(
        "item.id ~= self.trap", "self.trap"), nil)
      assert(rig:restore(rig))
      if writer == "command" then
        rig:run("update", { 9 }, { other = 1 })
      end
      settle(rig)
      rig:run("trap", true) -- lets the handler succeed
      rig:run "timers.retry"
      settle(rig)
      for key, task in ipairs(tasks) do
        local left = rig:ask("task", key)
        assert.equal(task[1], left ~= nil, key)
        assert(not left or left.error:find(MOVED))
      end
      assert.equal("once", outcome(rig, 1))
    end)
  end

  it("tells tasks apart by direction, source and start", function()
    local rig = filled(source_of("{ n, n + 50 }", [[function S.command:two()
      self.seen.two = {}
      records.start(self, "t", "two", self.items:by("x", 59), self.items)
    end]]))
    rig:run "two"
    rig:run("start", "up")
    rig:run("start", "down", { "x" }, { reverse = true })
    rig:run("start", "anew", { "x" }, { reverse = true })
    rig:upgrade(source_of "{ n, n == 9 and 70 or n + 50 }")
    rig:run("start", "anew", { "x" }, { reverse = true })
    rig:run("update", { 9 }, { other = 1 })
    settle(rig)
    assert.equal("once", outcome(rig, "up"))
    assert.equal("once", outcome(rig, "anew"))
    assert.matches(MOVED, outcome(rig, "down"))
    assert.matches(MOVED, outcome(rig, "two"))
  end)

  it("keeps nothing of a failed upgrade", function()
    local WRITE = "self.items:update(9, { other = 1 })"
    local rig, other = filled(source_of "n"), assert(Rig.new(source_of "n"))
    rig:run("start", "k")
    assert(other:restore(rig))
    assert.error_matches(function()
      rig:upgrade(source_of("-n", migrate(WRITE .. " error 'half way'")))
    end, "half way")
    other.index, other.number = rig.index, rig.number
    for _, one in ipairs { rig, other } do
      one:upgrade(source_of("n", migrate(WRITE)))
      settle(one)
    end
    assert.same(assert(rig.machine:fields()), other.machine:fields())
    assert.equal("once", outcome(rig, "k"))
  end)

  it("counts any move if very many tasks select by the index", function()
    local rig = filled(source_of "n")
    for key = 1, 101 do
      rig:run("start", key, { "x", 1 })
    end
    rig:upgrade(source_of "n == 9 and 20 or n")
    rig:run("update", { 9 }, { other = 1 })
    settle(rig)
    assert.matches(MOVED, outcome(rig, 101))
  end)

  it("doubles a write's cost only while a task selects by it", function()
    local source = source_of("(function() for _ = 1, 1e5 do end end)() or n", [[
      local atomic = require "raft.atomic"
      function S.command:calls(n)
        self.items:update(1, { n = n })
        return math.floor(atomic.steps() / 1e5)
      end]])
    local rig = filled(source)
    rig:run("start", "plain", { "key" })
    rig:upgrade(source)
    rig:run("start", "k")
    assert.equal(1, rig:run("calls", 21))
    assert.is_false(background(rig).indexes[1].has_readers)
    settle(rig)
    rig:run("start", "k")
    rig:upgrade(source)
    assert.equal(2, rig:run("calls", 22))
    rig:run("timers.drop", { kind = "t", tasks = true })
    assert.equal(1, rig:run("calls", 23))
  end)

  it("charges no write for the tasks that it has stopped", function()
    local STEPS = [[local atomic = require "raft.atomic"
      function S.command:steps(id)
        self.items:update(id, { other = 1 })
        return atomic.steps()
      end]]
    local function steps_after(count)
      local rig = filled(source_of("n", STEPS))
      for key = 1, count do
        rig:run("start", key)
      end
      rig:upgrade(source_of("-n", STEPS))
      rig:run("steps", 1)
      return (rig:run("steps", 2))
    end
    assert.near(steps_after(0), steps_after(20), 20)
  end)

  it("disturbs no task if it changes no value", function()
    local rig = filled(source_of "{ n, n + 50 }")
    rig:run("start", "k")
    tick(rig, 2)
    rig:upgrade(source_of "{ n + 50, n }")
    rig:run("update", { COUNT }, { n = 20 })
    settle(rig)
    assert.equal("once", outcome(rig, "k"))
  end)

  it("stops a task that waits for values that change again", function()
    local rig = filled(source_of '"Oslo"')
    rig:upgrade(source_of '"oslo"')
    rig:run("start", "k", { "x", "oslo" })
    tick(rig, 2)
    rig:upgrade(source_of '"Oslo"')
    settle(rig)
    assert.matches(MOVED, outcome(rig, "k"))
  end)

  it("that fails stops the tasks that wait, until it is fixed", function()
    local rig = filled(source_of "n")
    rig:upgrade(source_of "assert(n ~= 5) and -n")
    rig:run("start", "k")
    settle(rig)
    assert.matches("rebuild of the index x of items has failed",
      outcome(rig, "k"))
    assert.same({ count = 0 },
      rig:run("timers.drop", { kind = "records.index", tasks = true }))
    rig:upgrade(source_of "-n")
    settle(rig)
    assert.equal("once", outcome(rig, "k"))
  end)

  it("says in its refusal whether waiting helps", function()
    local rig = filled(listed.source "")
    local function refusal()
      return (select(2, rig.machine:query({ "count", { "x" } },
        { index = rig.index, time = rig.time })))
    end
    rig:upgrade(source_of 'n < 5 or error("no", 0)')
    assert.matches("^refused%(indexing%).*try again later", refusal())
    settle(rig)
    assert.matches("^refused%(indexing%).*has failed.*%-%-retry", refusal())
    assert.same({ { kind = "records.index", key = "items", collection = "items",
      records = COUNT, done = 4, error = "no (at items.5)",
      record = "items.5" } }, background(rig).tasks)
  end)

  it("leaves out an unchanged index without a user's function", function()
    local WORDS = 'indexes = { x = { records.from("text", records.words) } }'
    local PLAIN = 'indexes = { x = { records.from "text" } }'
    local rig = filled(listed.source(WORDS))
    local function rebuilds(definition, more)
      rig:upgrade(listed.source(definition, more))
      return background(rig).tasks[1] ~= nil
    end
    assert.is_false(rebuilds(WORDS, migrate ""))
    assert.is_true(rebuilds(PLAIN))
    assert.is_true(rebuilds(PLAIN)) -- it is unfinished
    settle(rig)
    assert.equal(COUNT, rig:ask("count", { "x", "Word" }))
    assert.is_false(rebuilds(PLAIN))
    assert.is_true(rebuilds(PLAIN, migrate "self.items:put { text = 1 }"))
    settle(rig)
    go_to_1_3(rig, listed.source(WORDS:gsub("records.words", "tostring"), nil))
    settle(rig)
    assert.is_true(rebuilds(PLAIN))
  end)

  it("continues the task and the half-built index of 1.3.0", function()
    local source = source_of("n"):gsub("indexes = {",
      '%0 y = { records.from("text", records.words) },')
    local rig = filled(source_of "n")
    go_to_1_3(rig, source)
    rig:run("start", "k")
    tick(rig, 3)
    local tasks = background(rig).tasks
    assert.same({ 3, 3 }, { tasks[1].done, tasks[2].done })
    local unversioned = assert(Rig.new(source))
    assert(unversioned:restore(rig))
    rig:upgrade(source)
    for _, each in ipairs { rig, unversioned } do
      assert.equal("indexing", select(2, each:ask("count", { "y", "word" })))
      settle(each)
      assert.equal("once", outcome(each, "k"))
      assert.equal(COUNT, each:ask("count", { "y", "word" }))
    end
  end)
end)

describe("tasks among upgrades of an index's function #slow", function()
  local VALUES = { "n", "-n", "n % 3", "{ n % 4, 20 - n }", "n == 2 and 9 or n",
    "n == 11 and 0 or n" }

  local function cross(seed, outcomes)
    local dice, value, changes = random.new(seed), "n", 0
    local more = seed % 4 == 0 and 'require "raft.atomic"' or ""
    local rig, may_fail = filled(source_of(value, more)), {}
    local events = {
      function()
        table.insert(may_fail, false)
        rig:run("start", #may_fail, { "x" }, { reverse = dice:number(2) == 1 })
      end,
      function()
        rig:run("update", { dice:number(COUNT) }, { other = dice:number(9) })
      end,
      function() rig:run("trap", dice:number(3 * COUNT)) end,
      function() rig:run "timers.retry" end,
      function() tick(rig, dice:number(3)) end,
      function() assert(rig:restore(rig)) end,
    }
    for round = 1, 4 do
      for _ = 1, dice:number(30) do
        events[dice:number(#events)]()
      end
      if round < 4 then
        local old = value
        value = VALUES[dice:number(#VALUES + 3)] or old
        -- After two changes within one rebuild, the library cannot tell which
        -- later upgrade has brought the second.
        local first = rig:ask("timers.tasks").tasks[1]
        if not first or first.kind ~= "records.index" then
          changes = 0
        end
        changes = changes + (value ~= old and 1 or 0)
        for key = 1, #may_fail do
          may_fail[key] = may_fail[key] or value ~= old or changes > 1
        end
        rig:upgrade(source_of(value, more))
      end
    end
    rig:run "trap"
    rig:run "timers.retry"
    settle(rig)
    for key = 1, #may_fail do
      local result = outcome(rig, key)
      assert(result == "once" or may_fail[key] and result:find(MOVED), result)
      outcomes[result == "once" and "once" or "failed"] = true
    end
    rig.machine:close()
  end

  it("meet each record once, or fail and say why", function()
    local outcomes = {}
    for seed = 1, helper.full and 100 or 4 do
      local ok, message = pcall(cross, seed, outcomes)
      assert(ok, "seed " .. seed .. ": " .. tostring(message))
    end
    assert.same({ once = true, failed = true }, outcomes)
  end)
end)
