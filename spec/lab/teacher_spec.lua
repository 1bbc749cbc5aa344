-- SPDX-License-Identifier: MIT
--
-- luaraft lab: diffs, reports, and the installed stage files.

local check = require "raft.lab.check"
local course = require "raft.lab.course"
local json = require "raft.internal.support.json"
local raft = require "raft"
local sim_command = require "spec.support.sim_command"

describe("luaraft lab #once", function()
  local command

  local function shell(line)
    return command:shell("cd own && " .. line)
  end

  before_each(function()
    command = sim_command.open()
    assert.equal(0, (command:shell "luaraft lab new own"))
  end)
  after_each(function() command:close() end)

  it("prints diffs that lead from the skeleton to each solution", function()
    for stage = 1, #course.stages do
      assert.equal(0, (shell(("luaraft lab solution %d --diff | git apply &&"
        .. " luaraft lab solution %d | cmp - my_raft.lua"):format(stage,
        stage))))
    end
  end)

  it("shows the costs of a scenario that passes", function()
    local _, out = shell("luaraft lab solution 6 > my_raft.lua;"
      .. " luaraft lab check 3 --seeds 1")
    assert.matches("[1-9]%d* messages, [1-9]%d* bytes, [1-9]%d* syncs", out)
  end)

  it("counts the same bytes in each language", function()
    command:write("own/my_raft.lua", [[local node = ...
      node:on("hi", function() end)
      node:send(1, { type = "hi" })]])
    command:write("own/hi.sh", [[read -r line
      echo '{"dest":"c0","body":{"type":"init_ok","turns":true}}'
      echo '{"dest":"n1","body":{"type":"hi"}}'
      while echo '{"dest":"sim","body":{"type":"done"}}'; do
        read -r line || exit
      done]])
    for _, program in ipairs { command.folder .. "/own/my_raft.lua",
        { "sh", command.folder .. "/own/hi.sh" } } do
      local _, costs = check.run(raft.scenario { program = program,
        members = 1, duration = "10ms" }, 1, function() end)
      assert.same({ messages = 1, bytes = #'{"type":"hi"}', syncs = 0 }, costs)
    end
  end)

  for source, wanted in pairs { ["if"] = 2, ["while true do end"] = 1,
    ['print "hello" error "<&\\1"'] = 1 } do
    it("reports on each scenario for the program " .. source, function()
      command:write("own/my_raft.lua", source)
      local code, out = shell "luaraft lab check 1 --json --junit a.xml"
      local lines, xml = sim_command.lines(out), command:read "own/a.xml"
      assert.same({ wanted, #course.stages[1] }, { code, #lines })
      for _, line in ipairs(lines) do
        assert.is_false(select(2, json.decode(line)).ok)
      end
      assert.equal(#lines, select(2, xml:gsub("<testcase ", "")))
      assert.is_nil(xml:find "<&\1")
    end)
  end

  it("ignores a learner's stage files with --installed", function()
    shell "mkdir -p .stages/01"
    for _, row in ipairs(course.stages[1]) do
      for _, at in ipairs { "own/", "own/." } do
        command:write(at .. "stages/01/" .. row[1] .. ".lua",
          [[return require "raft".scenario { program = "../../my_raft.lua",
            members = 1, run = function(cluster) cluster:sleep "1ms" end }]])
      end
    end
    assert.equal(0, (shell "luaraft lab check 1"))
    assert.equal(1, (shell "luaraft lab check 1 --installed"))
  end)

  it("runs the installed file for a missing one, and replays it", function()
    local code, out = shell "rm -r stages/01; luaraft lab check 1"
    assert.equal(1, code)
    code, out = shell(out:match "luaraft sim[^\n]*text")
    assert.equal(1, code)
    assert.matches("VIOLATION", out)
  end)

  it("runs a missing file even if it cannot write a copy", function()
    local code, out = shell("rm stages/01/alone.lua; touch .stages;"
      .. " luaraft lab check 1")
    assert.equal(1, code)
    assert.matches("alone.lua fails", out)
    assert.equal(0, (shell("luaraft lab solution 1 > my_raft.lua;"
      .. " luaraft lab check 1")))
  end)

  it("writes no installed file through a link", function()
    for _, link in ipairs { "ln -s ../kept .stages",
        "mkdir .stages; ln -s ../../kept .stages/01",
        "mkdir -p .stages/01; ln -s ../../../kept/a .stages/01/alone.lua" } do
      local code, out = shell("rm -rf .stages; mkdir -p ../kept; " .. link
        .. "; luaraft lab solution 1 > my_raft.lua;"
        .. " luaraft lab check 1 --installed >&2 && ls ../kept")
      assert.same({ 0, "" }, { code, out })
    end
  end)

  it("keeps the first failure in failure.lua", function()
    command:write("own/my_raft.lua", 'error "at once"')
    local _, _, err = shell "luaraft lab check 1 --json"
    assert.equal(1, select(2, err:gsub("play failure%.lua", "")))
    assert.matches("alone%.lua", command:read "own/failure.lua")
  end)

  it("needs no directory stages", function()
    assert.equal(0, (shell("luaraft lab solution 1 > my_raft.lua;"
      .. " rm -r stages; luaraft lab check 1 --installed")))
  end)

  it("checks the learner's file, not a solution beside it", function()
    shell "luaraft lab solution 1 --python > my_raft.py"
    shell "luaraft lab check 1 --installed"
    assert.matches("my_raft%.lua", command:read "own/.stages/01/alone.lua")
    command:shell "luaraft lab new other --program 'exit 3'"
    assert.equal(1, (command:shell("cd other; luaraft lab solution 1 >"
      .. " my_raft.lua; luaraft lab check 1 --installed")))
  end)

  it("shows a script that has waited in vain as no plain pass", function()
    command:write("own/stages/01/no_winner.lua", [[
      return require "raft.lab".scenario(1, { program = "../../my_raft.lua",
        members = 1, script = function(s)
          s:watch { type = "vote" }:await() end })]])
    local code, out, err = shell("luaraft lab solution 1 > my_raft.lua;"
      .. " luaraft lab check 1 --json --junit a.xml")
    local line = select(2, json.decode(sim_command.lines(out)[2]))
    assert.same({ 0, true, "stages/01/no_winner.lua:3" },
      { code, line.ok, line.missed })
    assert.matches("no_winner.lua proves nothing.*passes, but 1 scenario", err)
    assert.equal('message 1 of those that match { type = "vote" }',
      line.awaited)
    assert.matches("waited in vain for " .. line.awaited, err)
    assert.matches('skipped="1"', command:read "own/a.xml")
  end)

  it("fails a stage whose scripts have all waited in vain", function()
    for _, name in ipairs { "alone", "cut_off" } do
      command:write("own/stages/01/" .. name .. ".lua", [[
        return require "raft.lab".scenario(1, { program = "../../my_raft.lua",
          members = 1, script = function(s) s:await(function() end, "1ms") end
        })]])
    end
    assert.equal(0, (shell("luaraft lab solution 1 > my_raft.lua;"
      .. " luaraft lab check 1")))
    local code, out, err = shell("cp stages/01/alone.lua"
      .. " stages/01/no_winner.lua; luaraft lab check 1 --json")
    local line = select(2, json.decode(sim_command.lines(out)[4]))
    assert.same({ 1, false, "stages/01/", "no verdict" },
      { code, line.ok, line.scenario, line.failure.name })
    assert.matches("Stage 1 fails: all its 3 scripts proved nothing", err)
  end)

  it("names the causes of log[0] and of a nil prev_term", function()
    for change, cause in pairs {
      ["s/^state.log = {}/state.log = { [0] = {} }/"] = "log%[0%] is set",
      ["s/^    return 0/    return nil/"] = "entry that the log lacks" } do
      local _, out = shell(("luaraft lab solution 3 | sed '%s' > my_raft.lua;"
        .. " luaraft lab check 3"):format(change))
      assert.matches(cause, (out:gsub("%s+", " ")))
    end
  end)
end)
