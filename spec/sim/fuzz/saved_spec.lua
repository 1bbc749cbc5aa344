-- SPDX-License-Identifier: MIT
--
-- Failures are shrunk, and saved as calls that survive edits of the machine.

local Runner = require "raft.internal.fuzz.run.runner"
local constants = require "spec.support.constants"
local core = require "raft.core"
local drive = require "raft.drive"
local failure = require "raft.internal.fuzz.save.failure"
local files = require "spec.lua.harness.unit.files"
local finding = require "raft.internal.fuzz.save.finding"
local logged = require "raft.internal.fuzz.save.logged"
local output = require "raft.internal.support.output"
local saved = require "raft.saved"
local scenario_subject = require "raft.internal.harness.scenario.result.subject"
local stderr = require "raft.internal.support.warnings"
local whole_file = require "spec.support.whole_file"

local compile = rawget(_G, "loadstring") or load

local function machine(body)
  return files.service([[
    local args = require "raft.arguments"
    local N = { size = args.integer { min = 3, max = 1000 } }
    service.invariant(S, "good", function(self) return not self.bad end)
  ]] .. body)
end

local function edit(path, old, new)
  local text, count = whole_file.read(path):gsub(old:gsub("%p", "%%%0"), new)
  assert(count > 0, old)
  whole_file.write(path, text)
end

-- A number is a pause in seconds, and a function makes a call from the state.
local function failed(path, calls)
  local runner = Runner.new(path, { machine = path, seed = 1, sandbox = true })
  runner:reset()
  for _, call in ipairs(calls) do
    if type(call) == "function" then
      call = call(require("raft.internal.harness.backend.state").decode(
        (runner.handle:view "state")))
    end
    runner:play(type(call) == "number" and runner:step("advance", call * 1e6)
      or runner:step("propose", call))
  end
  runner:close()
  assert(runner.failure)
  return runner
end

local function shrunk(body, calls)
  local runner, list = failed(machine(body), calls), {}
  local _, steps, runs = finding.shrunk(runner, (finding.describe(runner)))
  for at, step in ipairs(steps) do
    list[at] = step.verb == "advance" and step.value / 1e6 or step.value
  end
  return list, runs
end

-- Returns the texts of the scenario and of the spec.
local function save(path, calls, file)
  local create, text = output.create, nil
  function output.create(name, written)
    text = written
    return name
  end
  local ok, result = pcall(failure.of_search, { label = "m.lua",
    scenario = drive.scenario { machine = path } }, failed(path, calls),
    { members = 1 })
  output.create = create
  assert(ok, result)
  assert.equal(file or "m-1-small.lua", result.path)
  return text, result.finding.spec
end

local function verdict(text, is_strict)
  local result = assert(compile(text))():run { strict = is_strict }
  assert.is_false(result.driven.is_guessed)
  return result.ok and "passes" or result.unknown or result.violation.text
end

local function spec_verdict(spec)
  local function call(_, body) body() end
  local ok, message = pcall(
    assert(compile("local describe, it = ...\n" .. spec)), call, call)
  return ok and "passes" or message
end

local function both(pattern, scenario, spec)
  assert.matches(pattern, verdict(scenario))
  assert.matches(pattern, spec_verdict(spec))
end

local SUM = [[
  args.command(S, "add", N)
  function S.command:add(n) self.sum = (self.sum or 0) + n end
  args.command(S, "check", N)
  function S.command:check() self.bad = (self.sum or 0) >= 100 end
]]
local ADDS = { { "add", 60 }, { "add", 70 }, { "check", 500 } }
local TIMER = [[
  function S.command:start() self.n = 0; self:after("50s", "late") end
  function S.command:fail() self.n = self.n + 1; self.bad = self.n > 2 end
  function S.timer:late() self.bad = true end
]]
local DESK = [[
  function S:init() self.last, self.uses = 0, {} end
  function S.command:open()
    self.last = self.last + 1
    self.uses[self.last] = 0
    return { count = 1, ticket = { id = self.last }, waiting = 1 }
  end
  args.command(S, "use", { id = args.integer { min = 1, from = "open" } })
  function S.command:use(id)
    if not self.uses[id] then self:refuse "no" end
    self.uses[id] = self.uses[id] + 1
    self.bad = self.uses[id] > 2
  end
]]
local USES = { { "open" }, { "open" }, { "use", 2 }, { "use", 2 },
  { "use", 2 } }

describe("the shrinker #slow", function()
  after_each(files.remove)

  it("joins calls, and lowers values within their range", function()
    assert.same({ { "add", 100 }, { "check", 3 } }, (shrunk(SUM, ADDS)))
  end)

  it("keeps a generator's values", function()
    assert.same(ADDS, (shrunk(SUM .. "function S.commands() end", ADDS)))
  end)

  it("keeps the call whose answer a generator has used", function()
    local calls = { { "open" }, { "close", 7 } }
    assert.same(calls, (shrunk([[
      function S.commands() end
      function S.command:open() return 7 end
      function S.command:close(id) self.bad = id end]], calls)))
  end)

  it("renumbers an id that it cannot trace", function()
    assert.same({ { "new" }, { "get", 1 } }, (shrunk([[
      function S.command:new() self.n = (self.n or 0) + 1 end
      args.command(S, "get", { job = args.integer { min = 1 } })
      function S.command:get(job) self.bad = job == self.n end]],
      { { "new" }, { "new" }, { "get", 2 } })))
  end)

  it("makes one pause of several, or of calls", function()
    local start, fail = { "start" }, { "fail" }
    assert.same({ start, 60 }, (shrunk(TIMER, { start, 20, 20, 20 })))
    assert.same({ start, 60 }, (shrunk(TIMER, { start, fail, fail, fail })))
  end)

  it("stops when its work is spent", function()
    finally(constants.lower("raft.internal.fuzz.shrink", "CALLS_MAX", 100000,
      0))
    assert.same({ ADDS, 1 }, { shrunk(SUM, ADDS) })
  end)

  it("stops when its time is spent", function()
    finally(constants.lower("raft.internal.fuzz.shrink", "BACKSTOP_SECONDS", 40,
      0))
    assert.same({ ADDS, 1 }, { shrunk(SUM, ADDS) })
  end)

  it("takes no table of the user's for a collection", function()
    assert.equal(1, #shrunk([[
      function S:init() self.grid = { rows = {}, last_tag = "a" } end
      function S.command:put(tag) self.bad = tag end]], { { "put", "a" } }))
  end)

  it("follows the id of a parent that the same command has made", function()
    assert.same({ { "make", 1 }, { "make", 2 } }, (shrunk([[
      function S.commands() end
      function S:init() self.nodes = { {} } end
      function S.command:make(parent)
        self.bad = (self.nodes[parent] or self:refuse "no").parent
        table.insert(self.nodes, { parent = parent })
        return #self.nodes
      end]], { { "make", 1 }, { "make", 1 }, { "make", 3 } })))
  end)

  it("takes no other number of a generator for a parent", function()
    local calls = { { "make", 9 }, { "make", 8 }, { "make", 2 } }
    assert.same({ calls[2], calls[3] }, (shrunk([[
      function S.commands() end
      function S:init() self.nodes = {} end
      function S.command:make(seat)
        self.bad = seat < 3 and self.nodes[1] ~= nil
        table.insert(self.nodes, {})
        return #self.nodes
      end]], calls)))
  end)

  -- Returns the saved file, and how many attempts have needed a cluster.
  local function of_calls(path)
    local steps, attempts = {}, 0
    for at = 1, 12 do
      steps[at] = { "call", at }
    end
    local subject = scenario_subject.of("m.lua",
      drive.scenario { machine = path, members = 1, steps = steps }, {})
    local text = failure.of_seed(subject, subject.run(1, nil, true),
      function() attempts = attempts + 1 end)
    assert.matches("is broken", verdict(text))
    return text, attempts
  end

  it("needs no cluster for the time between a seed's calls #once", function()
    local _, attempts = of_calls(machine [[
      function S.commands(random) return { "put", random(1000000) } end
      function S.timer:ring() self.has_rung = true end
      function S.command:put(_)
        if not self.is_set then self:after("50ms", "ring") end
        self.is_set, self.bad = true, self.has_rung
      end]])
    assert.equal(0, attempts)
  end)

  it("replays a log with many ticks between two calls", function()
    local path = machine [[
      function S.timer:ring()
        self.rings = self.rings + 1
        self:after("2s", "ring")
      end
      function S.command:put()
        self:after("2s", "ring")
        self.rings = self.rings or 0
        self.bad = self.rings > 25
      end]]
    local put = { kind = "command", bytes = select(2, core.encode { "put" }) }
    local entries = { put }
    for at = 2, 40 do
      entries[at] = { kind = "tick", elapsed = 2000000 }
    end
    table.insert(entries, put)
    local runner = Runner.new(path,
      { machine = path, sandbox = true, seed = 1 })
    runner:reset()
    for _, step in ipairs(logged.steps(entries, {}, "ticks")) do
      runner:play(step)
    end
    runner:close()
    assert.equal("invariant", runner.failure and runner.failure.kind)
  end)

  for name, is_open in pairs { earlier = 'earlier "open"', plan = "n > 1",
    ["a short plan"] = "n % 53 ~= 1" } do
    it("saves only what a generator can send: #once " .. name, function()
      local path = machine([[
        local n = 0
        function S.commands(_, earlier)
          n = n + 1
          return { ]] .. is_open .. [[ and "close" or "open" }
        end
        function S.command:open() self.typo = true; return true end
        function S.command:close() self.bad = not self.is_open end]])
      local text = of_calls(path)
      edit(path, "typo", "is_open")
      assert.equal("passes", verdict(text))
    end)
  end

  it("keeps the fault that a seed's failure needs #once", function()
    local path = machine [[
      function S.command:put() self.x = true end
      local restore = S.restore
      function S:restore(...) restore(self, ...); self.bad = self.x end]]
    local subject = scenario_subject.of("m.lua", drive.scenario {
      machine = path, members = 1, steps = { { "call", 1 }, { "pause", 2 },
        { "call", 3 }, { "sleep", "1s" }, { "restore", 4 } } }, {})
    local text = failure.of_seed(subject, subject.run(1, nil, true),
      function() end)
    assert.matches('steps = {%s+{ "propose", { "put" } },%s+'
      .. '{ "restore", member = 1 },%s+}', (text:gsub("%-%-[^\n]*", "")))
    assert.matches("is broken", verdict(text))
    edit(path, "self.bad = self.x", "")
    assert.equal("passes", verdict(text))
  end)
end)

describe("a saved failure #slow #once", function()
  after_each(files.remove)

  it("follows an id, and passes if the fix refuses a call", function()
    local path = machine(DESK)
    local text, spec = save(path, USES)
    edit(path, "= 0, {} end", "= 40, {} end function S.command.more() end")
    both("is broken", text, spec)
    edit(path, "not self.uses[id]", "self.uses[id] > 1")
    assert.equal("passes", verdict(text, true))
    edit(path, "self.uses[id] > 1", "self.uses[id] > 0")
    both("passes", text, spec)
    assert.matches("is refused.*may_fail", verdict(text, true))
  end)

  it("says which ids it has only guessed", function()
    local guess = "is a guess[^\n]*'from'"
    for _, text in ipairs { save(machine(DESK), USES) } do
      assert.not_matches(guess, text)
    end
    local text, spec = save(machine [[
      function S.command:open() self.desk = 7; return 7 end
      function S.command:close(desk) self.bad = desk == self.desk end]],
      { { "open" }, { "close", 7 } })
    assert.matches(guess, text)
    assert.matches(guess, spec)
    both("is broken", text, spec)
  end)

  it("passes if the fix refuses the first call's arguments", function()
    local path = machine(DESK .. 'args.command(S, "open", N)')
    edit(path, "open()", "open(n)")
    local use = { "use", 1 }
    local text, spec = save(path, { { "open", 3 }, use, use, use })
    edit(path, "open(n)", "open(n) if n == 3 then self:refuse 'no' end")
    both("passes", text, spec)
    assert.matches("is refused.*may_fail", verdict(text, true))
    text = text:gsub('name = "open_1"', "%0, may_fail = true")
    assert.equal("passes", verdict(text, true))
  end)

  it("is judged as the steps of lint too", function()
    local path, once = machine(SUM), stub(stderr, "once")
    finally(function() once:revert() end)
    local function run(call)
      return require("raft.lint").run { machine = path, checks_steps = true,
        steps = { { verb = "propose", value = call, seed = 1 } } }
    end
    assert.is_true(run { "add", 2 }.ok)
    assert.matches("is refused.*may_fail", once.calls[1].vals[1])
    assert.matches("out of date", run { "plus", 3 }.finding.text)
  end)

  it("is a spec if no cluster repeats it", function()
    local path = machine [[
      function S.command:put()
        self.bad, self.last = self:time() - 1 == self.last, self:time()
      end]]
    local text, spec = save(path, { { "put" }, { "put" } }, "m_found_spec.lua")
    assert.equal(spec, text)
    assert.matches("is broken", spec_verdict(text))
  end)

  it("says if it no longer reaches its situation", function()
    for _, row in ipairs {
      { DESK, USES, "not self.uses[id]", "true" },
      { DESK, USES, "{ id = self.last }", "{}" },
      { SUM, ADDS, "add(n)", "add(n) self:refuse 'no'" },
      { SUM, ADDS, "check", "verify" },
      { SUM, ADDS, '"check", N', '"check", N, { b = args.boolean() }' },
    } do
      local path = machine(row[1])
      local text, spec = save(path, row[2])
      edit(path, row[3], row[4])
      both("out of date", text, spec)
    end
  end)

  it("takes a token from the state, also a replaced one", function()
    local path, old = machine [[
      require("raft.records").define(S, "users", { key = { "name" } })
      function S.command:reset(name)
        self.stale = (self.users:get(name) or {}).token
        self.users:put { name = name, token = "t" .. math.random(1e9) }
      end
      function S.command:enter(token) self.bad = token == self.stale end]], nil
    local text, spec = save(path, { { "reset", "ann" }, function(state)
      old = select(2, next(state.users.rows)).token
      return { "reset", "ann" }
    end, function() return { "enter", old } end })
    assert.matches("saved.state {", text)
    edit(path, '"t" ..', '"u" ..')
    both("is broken", text, spec)
  end)

  it("waits for a timer that an edit has made longer", function()
    local path = machine((TIMER:gsub("50s", "3d")))
    local text, spec = save(path, { { "start" }, 4 * 86400 })
    edit(path, "3d", "9d")
    both("is broken", text, spec)
  end)

  local HOLD = [[
    function S.command:hold() self:after("15min", "expire") end
    function S.timer:expire() self.is_over = true end
    function S.command:pay() self.bad = self.is_over end
    service.every(S, "10min", "sweep")
    function S.timer:sweep() end]]

  it("waits for a longer timer before a later call", function()
    local path = machine(HOLD)
    local text, spec = save(path, { { "hold" }, 1200, { "pay" } })
    edit(path, "15min", "9h")
    both("is broken", text, spec)
    assert.is_false(require("raft.lint").run { machine = path, steps = {
      { verb = "propose", value = { "hold" }, seed = 1 },
      { verb = "advance", value = 1e6, seed = 1, fired = { expire = 1 } },
      { verb = "propose", value = { "pay" }, seed = 1 } } }.ok)
    edit(path, "9h", "200d")
    both("out of date.*the timer expire", text, spec)
    edit(path, '"expire")', '"expire"); self:cancel "expire"')
    both("passes", text, spec)
  end)

  it("waits for a last timer beside one that repeats", function()
    local path = machine((HOLD:gsub("self.is_over = true", "self.bad = true")))
    local text, spec = save(path, { { "hold" }, 1200 })
    edit(path, "15min", "9h")
    both("is broken", text, spec)
  end)

  it("waits for the longer timer of a plain machine", function()
    local path = machine ""
    whole_file.write(path, [[
      local M = {}
      M.__index = M
      function M.new() return setmetatable({ s = {} }, M) end
      function M:apply(call)
        if call == "hold" then self.s.left = 900e6 end
        self.s.bad = call == "pay" and self.s.is_over
      end
      function M:on_tick(entry)
        local s = self.s
        s.left = s.left and s.left - entry.elapsed
        if s.left and s.left <= 0 then s.left, s.is_over = nil, true end
      end
      function M:next_tick() return self.s.left end
      function M:snapshot() return self.s end
      function M:restore(s) self.s = s end
      require("raft.service").invariant(M, "good",
        function(self) return not self.s.bad end)
      return M]])
    local text, spec = save(path, { "hold", 1200, "pay" })
    edit(path, "900e6", "9000e6")
    both("is broken", text, spec)
  end)

  it("refers to what a generator takes from 'earlier', and no more", function()
    local path = machine [[
      function S.commands(random, earlier)
        return { "add", { parent = earlier "add", size = random(2) } }
      end
      function S.command:add(job)
        self.last = (self.last or 0) + 1
        self.bad = job.parent == self.last - 1
        return self.last
      end]]
    local text, spec = save(path, { { "add", { size = 1 } },
      { "add", { parent = 1, size = 1 } } })
    assert.matches('{ parent = saved.answer { "add_1" }, size = 1 }', text, 1,
      true)
    edit(path, "or 0", "or 100")
    both("is broken", text, spec)
  end)

  it("tells the arguments that follow a nil", function()
    assert.equal("give null 7",
      require("raft.internal.member.state.story.words").call { "give", nil, 7 })
  end)

  it("writes any string as a string", function()
    assert.equal('{ "reference1", saved.answer { "a" } }',
      require("raft.internal.fuzz.save.text").value { "reference1",
        saved.answer { "a" } })
  end)

  it("refuses a misspelt field or name", function()
    for pattern, step in pairs {
      may_fail = { "propose", 1, mayfail = true },
      ["an earlier step"] = { "propose", saved.answer { "x" } },
    } do
      assert.error_matches(function()
        drive.scenario { machine = "m.lua", steps = { step } }
      end, "steps%[1%].*" .. pattern)
    end
  end)

  it("runs as in the manual", function()
    local page = whole_file.read "docs/reference/saved.md"
      :gsub("shop", "docs/examples/shop")
    for text in page:gmatch "```lua(.-)```" do
      assert.equal("passes", verdict(text, true))
    end
  end)
end)
