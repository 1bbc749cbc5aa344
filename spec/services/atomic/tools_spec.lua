-- SPDX-License-Identifier: MIT
--
-- What lint, the simulator and unit tests say about atomic machines.

local drive = require "raft.drive"
local lint = require "raft.lint"
local raft = require "raft"
local sim_command = require "spec.support.sim_command"
local watched = require "spec.lua.member.watcher.watched"
local workshop = require "spec.support.workshop"

local ATOMIC = 'require("raft.atomic").limit(5000) '
local HINT = 'without end%? With rollback, only the call fails'

-- The body is on line 2.
local HANDLERS = {
  command = "function S.command:run()\n%s end",
  query = "function S.query:run()\n%s end",
  timer = "function S.timer:run()\n%s end"
    .. " function S.command:run() if self.is_set then return end"
    .. " self.is_set = true self:after('1s', 'run') end",
  guard = "function S.ready:take() if self.is_open then\n%s end"
    .. " return false, 't' end function S.command:take() end"
    .. " function S.command:run() self.is_open = true self:wake 't' end",
}

-- Returns each warning as "KIND LINE", and the first text.
local function warned(top, noun, body)
  local machine = watched.open(
    watched.service(top .. HANDLERS[noun]:format(body)), { instructions = 1e7 })
  machine:propose("line.try", { "take" })
  machine:propose "run"
  machine.handle:query { "run" }
  machine:wait()
  local list, warnings = {}, machine:warnings()
  machine.handle:close()
  for i, warning in ipairs(warnings) do
    list[i] = warning.kind .. " " .. warning.line
  end
  return table.concat(list, ", "), warnings[1] and warnings[1].text
end

describe("the watcher of an atomic machine #slow", function()
  for noun in raft.ordered.pairs(HANDLERS) do
    it("names the line at which a " .. noun .. " exceeds a limit", function()
      for _, body in ipairs { "while true do end",
        "local function f() f() end f()",
        "coroutine.wrap(function() while true do end end)()",
      } do
        local kinds, text = warned(ATOMIC, noun, body)
        assert.equal("error 2", kinds)
        assert.matches(noun .. ".*without end", text)
      end
    end)

    it("judges the tables that a " .. noun .. " raises as usual", function()
      for _, body in ipairs { "error { code = 'no' }", "assert(false, {})" } do
        assert.equal(warned("", noun, body), (warned(ATOMIC, noun, body)))
      end
    end)
  end

  it("has no warning for a change that is undone", function()
    assert.equal("",
      (warned(ATOMIC, "command", "self.n = 1 self:refuse('no', 'no')")))
  end)

  it("does not look into the sandbox's functions that a file keeps", function()
    local top = "local kept = {} for name, value in pairs(_G) do"
      .. " kept[name] = value end "
    for _, line in ipairs { ATOMIC, "" } do
      assert.equal("", (warned(line .. top, "command", "kept.type(1)")))
    end
  end)

  it("finds a cache behind a large table and a metatable", function()
    local top = "local big, memo = {}, {} for i = 1, 10000 do big[i] = i end"
      .. " setmetatable(big, { __call = function() memo.a = true end }) "
    assert.equal("", (warned(top, "command", "big()")))
    top = top .. "function S:snapshot() return self end "
    local kinds, text = warned(ATOMIC .. top, "command", "big()")
    assert.equal("cache 1", kinds)
    assert.matches("^memo.a has changed", text)
    assert.equal("", (warned(workshop.NO_ROLLBACK .. "local memo = {} ",
      "command", "memo.a = true")))
  end)
end)

describe("raft.atomic in #long", function()
  local folder

  before_each(function() folder = sim_command.open() end)
  after_each(function() folder:close() end)

  local function file(body)
    return folder:write("m.lua", watched.service(body))
  end

  local function linted(path)
    return lint.run { machine = path, commands = 12, time = "5min" }
  end

  it("lint and sim is suggested if a loop halts the machine", function()
    local path = file('require "raft.no_rollback" '
      .. HANDLERS.command:format "while true do end")
    assert.matches(HINT, linted(path).finding.text)
    assert.matches(HINT,
      drive.scenario { machine = path }:run { seed = 1 }.violation.text)
  end)

  -- More than a million steps count as a runaway.
  for _, noun in ipairs { "command", "timer" } do
    it("lint and sim ends the run at an endless " .. noun, function()
      local path = file('require("raft.atomic").limit(1100000) '
        .. HANDLERS[noun]:format "while true do S.text:sub(1) end"
        .. " S.text = ('x'):rep(64000)")
      local text = "m.lua:2: the " .. noun .. " run was cut off: more than"
      assert.matches(text, linted(path).finding.text)
      assert.matches(text,
        drive.scenario { machine = path }:run { seed = 1 }.violation.text)
    end)
  end

  it("lint still shows a slow command", function()
    local path = file('require "raft.atomic" '
      .. HANDLERS.command:format "for i = 1, 134000 do self.n = i end")
    assert.equal("a command takes 1.2 million steps",
      lint.run { machine = path, commands = 1 }.finding.text)
  end)

  it("luaraft lint rounds the cost of the longest command", function()
    file('require "raft.atomic" '
      .. HANDLERS.command:format "('x'):rep(8 * 54100) for _ = 1, 500 do end")
    local code, out, err = folder:shell "luaraft lint m.lua --commands 3"
    assert.equal(0, code, err)
    assert.matches("about 54 thousand", out)
  end)

  it("lint shows a cache that snapshot() omits", function()
    local report = linted(folder:write("m.lua", workshop.around(
      "if not self.memo then self.memo = 1 end end function M:restore()",
      ATOMIC)))
    assert.matches("takes 1 steps, but 9 after a restart",
      report.warnings[1].text)
  end)

  it("luaraft sim is not blamed if the file fails to load", function()
    folder:write("m.lua", ATOMIC .. "error 'a typo'")
    local _, out, err = folder:sim "m.lua"
    assert.matches("m.lua:1: a typo", out .. err)
    assert.not_matches("raft.atomic", out .. err)
  end)

  it("luaraft sim spares the generator", function()
    folder:write("m.lua", ATOMIC .. watched.service [[
      function S.command:run() end
      function S.commands() for _ = 1, 5000 do end return { "run" } end]])
    local code, out, err = folder:sim "m.lua --seed 1 --strict"
    assert.equal(0, code, out .. err)
  end)

  it("an upgrade keeps constants and classes, both ways", function()
    local body = [[
      local User = service.class("User", {})
      local function kept(role) return function() return role end end
      local admin, guest = kept {}, kept {}
      function S.command:add()
        self.user = setmetatable({ admin(), guest() }, User)
      end
      function S.query:is_whole()
        return getmetatable(self.user) == User and self.user[1] == admin()
          and self.user[2] == guest()
      end]]
    local unit = raft.unit(file(body))
    assert(unit:propose { "add" })
    for _, top in ipairs { ATOMIC, "" } do
      unit:upgrade(file(top .. body))
      unit:restart()
      assert.same({ true, true }, { unit:query { "is_whole" } })
    end
  end)
end)
