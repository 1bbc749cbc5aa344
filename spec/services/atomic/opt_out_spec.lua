-- SPDX-License-Identifier: MIT
--
-- Every sandboxed machine has rollback, unless its main file opts out.

local Rig = require "spec.services.rig"
local core = require "raft.core"
local input = require "raft.internal.support.input"
local sim_command = require "spec.support.sim_command"
local version = require "raft.internal.member.upgrade.version"
local workshop = require "spec.support.workshop"

local OPT_OUT = workshop.NO_ROLLBACK
local BODY = [[
  if command == "read" then return self.held.n end
  self.held.n = 1
  error("no", 0)]]
-- The rewriter has no variable left for this assignment.
local CROWDED = "local function f(t) " .. ("local a "):rep(199)
  .. "t.x = 1 end "

describe("rollback", function()
  local folder

  before_each(function() folder = sim_command.open() end)
  after_each(function() folder:close() end)

  local function open(top, options, code)
    options = options or {}
    options.machine = folder:write("m.lua", workshop.around(BODY, top))
    if code then
      return core.machine_open(options, code, 1)
    end
    return core.machine_open(options)
  end

  local function rolls_back(machine, message)
    local rig = Rig.of(assert(machine, message))
    rig:apply { command = "fail" }
    return rig:apply { command = "read" } == nil
  end

  local function error_of(...)
    local machine, message = open(...)
    assert.is_nil(machine)
    return message
  end

  it("is there without a line, and with any name of semantics", function()
    assert.is_true(rolls_back(open ""))
    for name in pairs(require("raft.machine.semantics").ASKED) do
      assert.equal(name ~= "raft.no_rollback",
        rolls_back(open(("require %q "):format(name))), name)
    end
  end)

  it("ends with the line, however the main file spells it", function()
    folder:write("lib.lua", "return 1")
    for _, top in ipairs { OPT_OUT .. 'require "lib" ',
      'pcall(require, "raft.no_" .. "rollback") ',
      'local _ = package.loaded require "raft.service" ' .. OPT_OUT } do
      local machine = assert(open(top))
      assert.is_false(rolls_back(machine), top)
      assert.is_false(rolls_back(open("", nil, machine:code())), top)
    end
  end)

  it("stays if the line does not run", function()
    for _, top in ipairs { "--[[\n" .. OPT_OUT .. "\n]] ",
      "local _ = [[\n" .. OPT_OUT .. "]] ",
      "if false then\n" .. OPT_OUT .. "end " } do
      assert.is_true(rolls_back(open(top)), top)
    end
  end)

  it("cannot be ended by a module, nor by a handler", function()
    local EXPECTED = "expected raft.no_rollback at the top of the machine"
    folder:write("lib.lua", OPT_OUT)
    assert.matches("lib.lua:1: require: " .. EXPECTED, error_of 'require "lib"')
    folder:write("lib.lua", "return function() return " .. OPT_OUT .. "end")
    assert.matches(EXPECTED, error_of 'require "lib" ()')
    folder:write("lib.lua", 'pcall(require, "raft.no_rollback")')
    assert.is_true(rolls_back(open 'require "lib" '))
    assert.matches(EXPECTED, (select(2, workshop.try(OPT_OUT))))
  end)

  it("cannot end in a machine that also asks for it", function()
    for _, line in ipairs { 'require "raft.atomic" ',
      'require("raft.service").new { defaults = "1.9" } ' } do
      assert.matches("raft.no_rollback excludes", error_of(OPT_OUT .. line))
      assert.matches("raft.no_rollback excludes", error_of(line .. OPT_OUT))
    end
  end)

  it("can end in a file that cannot be rewritten", function()
    assert.matches("split this function", error_of(CROWDED))
    assert.is_false(rolls_back(open(OPT_OUT .. CROWDED)))
  end)

  it("neither comes nor goes with a repair", function()
    local with, without = open(""):code(), open(OPT_OUT):code()
    assert.matches("a repair cannot add raft.no_rollback",
      error_of(OPT_OUT, { repairs = 1 }, with))
    assert.is_false(rolls_back(open("", { repairs = 1 }, without)))
  end)

  it("does not come to a log without a version", function()
    assert.is_false(rolls_back(open("", { unversioned = true })))
  end)

  it("is left out for a built-in machine only where it runs alone", function()
    local function steps_of(machine)
      return version.decode(version.collect({ machine = machine }, {})).atomic
    end
    local text = input.read "lua/raft/kv.lua"
    assert.is_nil(steps_of "raft.kv")
    assert.is_nil(steps_of(folder:write("kv.lua", text)))
    assert.equal(1e7, steps_of(folder:write("kv.lua", text .. "-- edited")))
    assert.equal(1e7,
      steps_of(folder:write("m.lua", 'return (require "raft.kv")')))
    assert.is_nil(steps_of "raft.services")
    assert.is_nil(steps_of "raft.services.queue")
    assert.equal(1e7,
      steps_of(folder:write("m.lua", 'return (require "raft.services")')))
  end)

  it("needs no flag after built-in services that ran alone", function()
    local function code_of(machine)
      return version.decode(version.collect({ machine = machine }, {}))
    end
    local FILE = 'return (require "raft.services")'
    local new = code_of(folder:write("m.lua", FILE))
    assert.is_false(version.adds_rollback(code_of "raft.services", new))
    assert.is_true(version.adds_rollback(
      code_of(folder:write("m.lua", OPT_OUT .. FILE)), new))
  end)
end)
