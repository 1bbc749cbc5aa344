-- SPDX-License-Identifier: MIT
--
-- A restart loads the files again, and runs init again. Nothing of that may
-- show, and neither may what a member has run that the others have not.

local Rig = require "spec.services.rig"
local steps = require "spec.services.links.steps"
local workshop = require "spec.support.workshop"

local function service(top, init, act)
  return Rig.file_of(([[%s
    function S:init() self.a = {} %s end
    function S.command:act(n) %s end
    function S.query:ask() end]]):format(top, init, act))
end

-- Runs three commands on a member that goes on, on one that restarts after each
-- and on one that then installs a snapshot. Returns their common results.
local function results_of(text, semantics)
  local function open()
    return steps.open_file(text, { semantics = semantics })
  end
  local steady, restarted, installed, results = open(), open(), open(), {}
  installed:ask "ask"
  for n = 1, 3 do
    local answer, message = steady:run("act", n)
    assert.same({ answer, message }, { restarted:run("act", n) })
    assert.same({ answer, message }, { installed:run("act", n) })
    results[n] = answer or message or false
    assert(installed.machine:restore { (steps.restart(restarted)) })
    local hash = assert(steady.machine:digest())
    assert.equal(hash, restarted.machine:digest())
    assert.equal(hash, installed.machine:digest())
  end
  for _, rig in ipairs { steady, restarted, installed } do
    rig.machine:close()
  end
  return results
end

describe("the init before a restore", function()
  for _, case in ipairs {
    { "a variable that the first init has changed", "local is_done",
      "assert(not is_done) is_done = true", "return is_done and n" },
    { "a table that the first init has changed", "local seen = { old = 1 }",
      "assert(seen.old and not seen.new and not getmetatable(seen))"
        .. " seen.old, seen.new = nil, self setmetatable(seen, {})",
      "return seen.new == self and n" },
    { "what a command has changed", "local box, limits = {}, { n = 0 }",
      "box.n = limits.n + 1", "box, limits.n = nil, nil return n" },
    { "a compact map", "local map = service.compact { old = 0 } local to = map",
      "assert(map.old and not map[1]) map[1] = 1 assert(to[1])",
      "map.old, map[n] = nil, n return to[n]" },
  } do
    it("does not see " .. case[1], function()
      assert.same({ 1, 2, 3 }, results_of(service(case[2], case[3], case[4])))
    end)
  end

  it("may return the machine's own table", function()
    assert.same({ 1, 2, 3 }, results_of [[
      local M = { n = 0 }
      M.own = M
      function M.new() assert(M.own == M and M.n == 0) return M end
      function M:apply() self.n = self.n + 1 return self.n end
      function M:query() end
      return M]])
  end)
end)

describe("an environment that init gives to load", function()
  local ADD = "load('count = count + 1 return count', 'add', 't', env)"
  local READ = "load('return count', 'read', 't', env)"

  for _, case in ipairs {
    { "that only the function holds", "self.add = " .. ADD,
      "return self.add()" },
    { "that the state holds", "self.env, self.read = env, " .. READ,
      "self.env.count = n return self.read()" },
    { "that two functions share",
      "self.add, self.read = " .. ADD .. ", " .. READ,
      "self.add() return self.read()" },
    { "beside another", "self.add = " .. ADD .. " env = { count = 0 }"
      .. " self.read = " .. READ, "return self.add() + self.read()" },
    { "that is the instance", "self.count, env = 0, self self.add = " .. ADD,
      "self.add() return self.count" },
  } do
    it("survives a restart: one " .. case[1], function()
      assert.same({ 1, 2, 3 }, results_of(service("",
        "local env = { count = 0 } " .. case[2], case[3])))
    end)
  end

  it("is rolled back after a restart", function()
    assert.same({ 1, "no", 2 }, results_of(service("",
      "local env = { count = 0 } self.add = " .. ADD,
      "local count = self.add() if n == 2 then error('no', 0) end"
        .. " return count")))
  end)

  it("is a variable in an upgrade, once a command has changed it", function()
    local text = service("", "local env = { count = 0 } self.add = " .. ADD,
      "return self.add()")
    local rig = steps.open_file(text)
    assert(steps.rename(rig, text .. " -- unchanged"))
    assert.equal(1, rig:run "act")
    assert.matches("(load):_ENV", (select(2, steps.rename(rig, text))), 1, true)
    assert(steps.rename(rig, text, nil,
      { variables = { ["(load):_ENV"] = "keep" } }))
    assert.equal(2, rig:run "act")
  end)
end)

describe("the value of a key that a file has dropped", function()
  for _, key in ipairs { "{}", "function() end" } do
    it("is no change of a variable: " .. key, function()
      assert.same({ 1, 2, 3 }, results_of(service("local private = "
        .. "setmetatable({}, { __mode = 'k' }) private[" .. key .. "] = {}", "",
        "return private and n")))
    end)
  end
end)

describe("a field that no metatable may have", function()
  for _, case in ipairs {
    { "a table of the file", "", "Class" },
    { "a table of the state", "self.a.m = {}", "self.a.m" },
  } do
    it("may go into a former metatable: " .. case[1], function()
      local act = ([[
        if n == 1 then setmetatable({}, META) end
        if n == 2 then META.__mode = "k" end
        return META.__mode or n]]):gsub("META", case[3])
      assert.same({ 1, "k", "k" },
        results_of(service("local Class = {}", case[2], act)))
    end)
  end

  for _, case in ipairs {
    { "in use", "" },
    { "in use behind a key", "", "self.a[self.k] = self.o self.o = nil" },
    { "in use behind a new key", "", "self.a[{}] = self.o self.o = nil" },
    { "in use by a key", "", "self.a[self.o] = 1 self.o = nil" },
    { "in use until this command", "self.o = nil" },
    { "that this command has taken away", "setmetatable(self.o, nil)" },
    { "that only this command uses", "setmetatable({}, Class)", "self.o = 1" },
  } do
    it("may not go into a metatable " .. case[1], function()
      local results = results_of(service("local Class = {}", "self.k = {}", ([[
        if n == 1 then self.o = setmetatable({}, Class) %s return n end
        %s Class.__gc = type]]):format(case[3] or "", case[2])))
      assert.matches("with __gc", results[2])
      assert.matches("with __gc", results[3])
    end)
  end

  it("may go into a metatable behind a key that is only counted", function()
    assert.same({ 1, 2, 3 }, results_of(service("local Class = {}", "", [[
      if n == 1 then self.a[{}] = setmetatable({}, Class) end
      if n == 2 then Class.__gc = type end
      return n]]), 9))
  end)

  it("makes no table weak during a restore", function()
    local rig = steps.open_file(service("local WEAK = { __mode = 'v' }", "", [[
      for i = 1, 10000 do self.a[i] = setmetatable({ {} }, WEAK) end
      self.me = self]]))
    rig:run "act"
    local hash = rig.machine:digest()
    for _ = 1, 3 do
      assert(rig:restore(rig))
      assert.equal(hash, rig.machine:digest())
    end
  end)

  it("may be removed by a command before it uses the class", function()
    assert.same({ 1, 2, 3 }, results_of(service("local Class = { __gc = type }",
      "", "Class.__gc = nil self.a[n] = setmetatable({}, Class) return n")))
  end)

  for _, case in ipairs {
    { "__mode in Class", "Class.zero = setmetatable({}, Class)"
      .. " Class.__mode = 'k'", "" },
    { "__gc in a table of init", "",
      "getmetatable(setmetatable(self.a, {})).__gc = type" },
  } do
    it("refuses a file that sets it late: " .. case[1], function()
      assert.matches("got " .. case[1], (select(2, workshop.open(
        service("local Class = {} " .. case[2], case[3], "return Class")))))
    end)
  end

  it("fails no command if only garbage has had that metatable", function()
    assert.same({ 1, 2, 3 }, results_of(service("local Class = {}"
      .. " setmetatable({}, Class) Class.__gc = type", "",
      "return Class.__gc and n")))
  end)
end)

describe("next_tick, which members call after different entries,", function()
  it("does not remove __mode", function()
    local rig = steps.open_file [[
      require "raft.ticks"
      local M, WEAK = {}, { __mode = "k" }
      function M.new() return setmetatable({}, { __index = M }) end
      function M:apply() return WEAK.__mode end
      function M:on_tick() end
      function M:next_tick() setmetatable({}, WEAK) end
      return M]]
    assert.same({ "k", "k" }, { rig:run(), rig:run() })
  end)
end)

describe("digest, which members call at different times,", function()
  local function open(rest, given)
    return steps.open_file([[
      local M, WEAK, memo, calls = {}, { __mode = "k" }, {}, 0
      local function square(n)
        memo[n], calls = memo[n] or n * n, calls + 1
        return memo[n]
      end
      function M.new() return setmetatable({ n = 3 }, { __index = M }) end
      function M:apply() return { calls, next(memo) or false, WEAK.__mode } end
      function M:digest()
        self.last = setmetatable({ square(self.n) }, WEAK) ]] .. rest .. [[
      end
      return M]], given)
  end

  for name, rest in pairs {
    returns = "return self.last ",
    fails = "error 'no' ",
    ["returns no value"] = "return { coroutine.create(square) } ",
    ["runs out of memory"] = "for n = 1, 1e9 do square(n) end ",
  } do
    it("leaves nothing if it " .. name, function()
      local rig = open(rest, { memory = 8 * 1024 * 1024 })
      local image = steps.save(rig)
      assert.equal(name == "returns", rig.machine:digest() ~= nil)
      assert.equal(image, (steps.save(rig)))
      assert.same({ 0, false, "k" }, rig:run())
    end)
  end

  it("is hashed before its writes are rolled back", function()
    local written, made = open "return memo ", open "return { [3] = 9 } "
    assert.equal(made.machine:digest(), written.machine:digest())
    assert.equal(select(2, steps.save(made)), (select(2, steps.save(written))))
  end)

  it("has no step limit", function()
    assert(steps.open([[require("raft.atomic").limit(100)
      function S:digest() for _ = 1, 1000 do end return 1 end]]).machine
      :digest())
  end)

  it("leaves nothing in an upgrade from a snapshot in pieces", function()
    local rig = open [[return 1 end
      function M:restore() end
      function M:snapshot() return function() end ]]
    assert(rig.machine:prepare { code = rig.machine:code(), number = 2,
      index = 1, time = rig.time })
    assert.same({ 0, false, "k" }, rig:run())
  end)

  it("keeps its writes under semantics 8", function()
    local rig = steps.open([[require "raft.atomic" local calls = 0
      function S:digest() calls = calls + 1 return 1 end
      function S.command:act() return calls end]], { semantics = 8 })
    assert(rig.machine:digest())
    assert.equal(1, rig:run "act")
  end)
end)

describe("a gauge or an invariant, which only some members call,", function()
  local SOURCE = [[local WEAK = { __mode = "k" }
    local function count() return #setmetatable({}, WEAK) end
    function S.command:act() return WEAK.__mode end ]]

  it("does not remove __mode for a member's status", function()
    local rig = steps.open(SOURCE
      .. "require('raft.service.gauges').add_public(S, 'keys', count)")
    assert(rig.machine:usage())
    assert.equal("k", rig:run "act")
  end)

  it("does not remove __mode in a test", function()
    local rig = steps.open(SOURCE
      .. "service.invariant(S, 'empty', function() return count() == 0 end)")
    rig.machine:watch()
    assert.same({ "k", "k" }, { rig:run "act", (rig:run "act") })
  end)
end)

describe("a position that no snapshot can hold", function()
  local COUNT = "(function() for i = 1, 9 do coroutine.yield(i) end end)"

  for name, made in pairs {
    ["a coroutine"] = "coroutine.create" .. COUNT,
    ["a wrapped coroutine"] = "coroutine.wrap" .. COUNT,
    ["an iterator of gmatch"] = "('abc'):gmatch '.'",
  } do
    for _, case in ipairs {
      { "in a variable", "local ids = " .. made, "", "ids" },
      { "in a variable that init sets", "local ids", "ids = " .. made, "ids" },
      { "in the state", "", "self.a.ids = " .. made, "(instance).a.ids" },
      { "in a closure of init", "", "local ids = " .. made
        .. " function self.next() return ids end", "ids" },
    } do
      it("refuses the file: " .. name .. " " .. case[1], function()
        local _, message
          = workshop.open(service(case[2], case[3], "return ids"))
        assert.matches("got one in " .. case[4] .. ";", message, 1, true)
      end)
    end
  end

  it("fails a call that relies on that of an iterator of pairs", function()
    local results = results_of(service("local t = { 5 } local step = pairs(t)",
      "", "return n == 1 and step(t) or n == 2 and pairs(t)()"
        .. " or select(2, pcall(step))"))
    assert.same({ 1, 1 }, { results[1], results[2] })
    assert.matches("expected the table", results[3])
  end)

  for _, first in ipairs { "{}", "{ 1 }", "{ a = 1 }",
                           "{ ('x'):rep(40):byte(1, -1) } self.t.a = 1" } do
    it("is not that of an iterator over the state: " .. first, function()
      assert.same({ 1, 2, 3 }, results_of(service("",
        "self.t = " .. first .. " self.step = pairs(self.t)", [[
        local added = 0
        self.t[-n] = n
        for key in self.step, self.t do
          added = added + (tonumber(key) and key < 0 and 1 or 0)
        end
        return added]])))
    end)
  end

  it("is not that of an iterator over keys that init has made", function()
    assert.same({ 1, 2, 3 }, results_of(service("local set = {}",
      "set[{}] = true self.step = pairs(set)", "return self.step(set) and n")))
  end)

  it("leaves such an iterator its keys under semantics 9", function()
    local rig = steps.open_file(service("", "self.step = pairs(self.a)",
      "self.a[1] = 1 return self.step(self.a) or 'none'"), { semantics = 9 })
    assert.equal("none", rig:run "act")
  end)

  it("is no matter once the coroutine has ended", function()
    assert.same({ 1, 2, 3 }, results_of(service("local ids = coroutine.wrap"
      .. COUNT .. " for _ in ids do end", "", "return ids and n")))
  end)

  it("is the matter of a machine with its own snapshot", function()
    assert(workshop.open(service("local ids = coroutine.wrap" .. COUNT
      .. " function S:snapshot() return {} end", "", "return ids()"))):close()
  end)
end)
