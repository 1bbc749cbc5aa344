-- SPDX-License-Identifier: MIT
--
-- luaraft test: which files it takes for machines and specs, and how it starts
-- a machine.

local json = require "raft.internal.support.json"
local sim_command = require "spec.support.sim_command"

local PLAIN = [[
local M = {}
function M.new() end
function M:apply() end
return M]]

describe("luaraft test #once", function()
  local project

  before_each(function()
    project = sim_command.open()
    project:shell "mkdir scenarios"
    project:write("scenarios/ok.lua",
      'return require("raft").scenario { seed = 1, run = function() end }')
  end)
  after_each(function() project:close() end)

  -- Returns the exit code, the verdicts of one part by file, and the text.
  local function test(part, words)
    local code, out, err = project:shell(("PATH=$PWD:$PATH %s test --json %s")
      :format(project:words(), words or ""))
    local verdicts = {}
    for _, case in ipairs(select(2, assert(json.decode(out))).cases) do
      if case.part == part then
        verdicts[case.file or "-"] = case.verdict
      end
    end
    return code, verdicts, err
  end

  it("takes no client for a machine, and runs none", function()
    project:write("app.lua", [[
      io.open("ran", "w"):close()
      require("form"):apply "raft.services"]])
    project:write("class.lua", "return { new = function() return {} end }")
    local code, verdicts, err = test "lint"
    assert.same({ 0, { ["app.lua"] = "skipped", ["class.lua"] = "skipped" } },
      { code, verdicts }, err)
    assert.equal(1, (project:shell "test -e ran"))
  end)

  it("runs no script of scenarios/, even if it is named", function()
    project:write("scenarios/a.lua",
      'require("raft").init { id = 1, dir = "ran", members = { "a:1" } }'
      .. " local _ = ({}).scenario")
    project:write("scenarios/b.lua", 'require("c").save "ran"')
    project:write("scenarios/c.lua", [[return { save = function(path)
      require("raft.internal.support.output").write(path, "own", { "text" })
    end }]])
    local code, verdicts, err = test "scenarios"
    assert.same({ 0, "skipped", "skipped" },
      { code, verdicts["scenarios/a.lua"], verdicts["scenarios/b.lua"] }, err)
    assert.equal(2, (test("scenarios", "scenarios/*.lua")))
    assert.equal(1, (project:shell "test -e ran"))
  end)

  it("runs a scenario that uses luaraft's I/O while it loads", function()
    local uses = 'assert(require("raft.core").now() > 0)\n'
    project:write("scenarios/ok.lua", uses .. 'return require("raft").scenario'
      .. " { seed = 1, run = function() end }")
    project:write("scenarios/other.lua", 'require("raft").core.now()\n'
      .. 'return require("raft").scenario { run = function() end }')
    project:write("scenarios/third.lua", 'require("raft").core.now()\n'
      .. 'return require("raft")["scen" .. "ario"] { run = function() end }')
    local code, verdicts, err = test "scenarios"
    assert.same({ 0, { ["scenarios/ok.lua"] = "passed",
      ["scenarios/other.lua"] = "passed",
      ["scenarios/third.lua"] = "passed" } }, { code, verdicts }, err)
  end)

  it("skips no scenario that a module makes, nor a broken one", function()
    project:write("scenarios/make.lua", [[return { of = function(run)
      return require("raft").scenario { seed = 1, run = run }
    end }]])
    project:write("scenarios/fails.lua", [[
      assert(tonumber(require("raft").core.version:match "^%d+") > 0)
      return require("make").of(error)]])
    project:write("scenarios/typo.lua",
      'require("raft.history").new {} return require "mkae" (error)')
    local _, verdicts, err = test "scenarios"
    assert.same({ "failed", "error" },
      { verdicts["scenarios/fails.lua"], verdicts["scenarios/typo.lua"] }, err)
  end)

  it("does not pass a plain machine that does not load", function()
    project:write("syntax.lua", "return { apply = function() end end }")
    project:write("typo.lua", "local M = {}\nfunction N.apply() end\nreturn M")
    local code, verdicts = test "lint"
    assert.same({ 2, { ["syntax.lua"] = "error", ["typo.lua"] = "error" } },
      { code, verdicts })
  end)

  it("runs the specs in test/, and skips them if they have no test", function()
    project:write(".busted", "return {}")
    project:shell "mkdir test; touch test/a_spec.lua"
    assert.same({ ["test/a_spec.lua"] = "skipped" }, (select(2, test "specs")))
  end)

  it("lists a broken link to a spec, and still passes", function()
    project:shell "mkdir tests; ln -s gone tests/a_spec.lua"
    local code, _, err = test "specs"
    assert.equal(0, code, err)
    assert.matches("not tested: tests/a_spec.lua %(a broken link%)", err)
  end)

  it("counts no module, no link to what ran, and no file twice", function()
    project:write(".busted", "return {}")
    project:write("scenarios/common.lua", "return {}")
    project:write("scenarios/b_spec.lua", 'pending "b"')
    project:shell "mkdir lib; ln -s ../scenarios/ok.lua lib"
    local code, _, err = test("specs", "--junit out.xml")
    assert.equal(0, code, err)
    assert.matches("not tested: scenarios/b_spec.lua .*; 1 not tested", err)
    assert.not_matches("not tested", project:read "out.xml")
    assert.matches("not tested: scenarios/b_spec.lua",
      (select(3, test("specs", "scenarios"))))
  end)

  it("names a spec that leaves a stub on os.getenv", function()
    project:write(".busted", "return {}")
    project:write("a_spec.lua",
      'it("a", function() stub(os, "getenv").returns "/else" end)')
    local code, verdicts, err = test "specs"
    assert.same({ 0, { ["a_spec.lua"] = "passed" } }, { code, verdicts }, err)
    assert.not_matches("not tested", err)
  end)

  it("does not pass a machine whose module needs the host", function()
    for _, name in ipairs { "service", "plain", "rock" } do
      project:write(name .. ".lua", ('return (require "app.%s")'):format(name))
    end
    project:shell "mkdir app"
    project:write("app/service.lua", 'local service = require "raft.service"'
      .. '\nos.getenv "A"\nreturn service.new()')
    project:write("app/plain.lua", 'os.getenv "A"\n' .. PLAIN)
    project:write("app/rock.lua", 'require "raft.client"\n' .. PLAIN)
    local code, verdicts, err = test "lint"
    assert.same({ 2, { ["service.lua"] = "error", ["plain.lua"] = "error",
      ["rock.lua"] = "error" } }, { code, verdicts }, err)
  end)

  it("is inconclusive if its only machine is left out, unloaded", function()
    project:shell "mkdir src"
    project:write("src/a.lua", 'os.getenv "A"\n' .. PLAIN)
    local code, _, err = test "lint"
    assert.equal(3, code, err)
    assert.matches("no machine was tested, and src/a.lua does not load", err)
    assert.equal(0, (test("lint", "scenarios")))
  end)

  it("says that a kept failure has only guessed calls", function()
    local tally =
      require("raft.internal.support.input").read "docs/examples/tally.lua"
    project:write("t.lua", (tally:gsub("function Tally.commands[^\n]*", "")))
    assert.matches("its calls are guesses", (select(3, test "seeds")))
    assert.equal(0, (project:shell "grep -q 'delete it' scenarios/t-*.lua"))
  end)

  it("gives a service its options, and arguments that it accepts", function()
    project:write("s.lua", [[
local S = require("raft.service").new()
function S:init(options) self.most = options.most end
function S.command:park(minutes)
  if type(minutes) ~= "number" then self:refuse("invalid", "no number") end
  return math.min(minutes, self.most)
end
return S]])
    for _, words in ipairs { "", "s.lua" } do
      local code, verdicts, err = test("lint", words)
      assert.same({ 2, { ["s.lua"] = "error" } }, { code, verdicts })
      assert.not_matches("kept as", err)
    end
    local code, verdicts, err = test("lint",
      [[--time 300ms --machine-options '{"most": 9}']])
    assert.same({ 0, { ["s.lua"] = "passed" } }, { code, verdicts }, err)
    assert.not_matches("the search was short", err)
  end)
end)
