-- SPDX-License-Identifier: MIT
--
-- If a user's file hangs inside a C function, luaraft sim, chaos and check must
-- report the hang and exit with the code for a faulty file. These specs lower
-- the time limit to 0.2 s.

local sim_command = require "spec.support.sim_command"

local LONG = ": more than 0.2 s of computing without waiting for anything: a"
  .. " call without end?\n"
local ENDLESS = '("a"):rep(200000):find(".-.-.-.-b")'

describe("luaraft, when a call hangs #once", function()
  local command

  setup(function()
    command = sim_command.open()
    command:write("run.lua", 'return require "raft".scenario {\nrun ='
      .. " function(cluster)\ncluster:await_leader()\nif cluster:random(9) > 4"
      .. " then\n" .. ENDLESS .. "\nend end }")
    command:write("load.lua", "\n" .. ENDLESS)
    command:write("machine.lua", 'require "raft.no_rollback" '
      .. "return { new = function() return { apply ="
      .. " function()\nlocal at = " .. ENDLESS .. "\nreturn at end } end }")
    command:write("uses.lua", 'return require "raft".scenario { machine ='
      .. ' "machine.lua", run = function(cluster)\n'
      .. "cluster:client():propose(1) end }")
    command:write("model.lua", "return { init = function() return 0 end, step"
      .. " = function()\nlocal at = " .. ENDLESS .. "\nreturn at end }")
    command:write("h.jsonl", '{"process":1,"type":"invoke","f":"read"}\n'
      .. '{"process":1,"type":"ok","f":"read"}\n')
  end)

  teardown(function()
    command:close()
  end)

  -- Runs luaraft with the arguments 'words'. 'setting' is optional Lua code
  -- that changes further limits in the table t (user_code/limits.lua). Returns
  -- the exit code, stdout and stderr.
  local function luaraft(words, setting)
    local change = ("package.path = '%s/lua/?.lua;' .. package.path local t ="
      .. " require 'raft.internal.support.user_code.limits' t.SECONDS = 0.2 %s")
      :format(command.root, setting or "")
    return command:shell(command:words():gsub("^%S+", function(lua)
      return ('%s -e "%s"'):format(lua, change)
    end) .. " " .. words)
  end

  it("reports the call, the seed and how to replay it", function()
    local code, out, err = luaraft "sim run.lua --seeds 1..20"
    local seed = out:match "seed (%d+)"
    assert.same({ 1, "" }, { code, err })
    assert.equal(("run.lua: seed %s: scenario: run.lua:5%sluaraft sim run.lua"
      .. " --seed %s\n"):format(seed, LONG, seed), out)
    local jobs, same = luaraft "sim run.lua --seeds 1..20 --jobs 2"
    assert.equal(1, jobs)
    assert.equal(out, same:sub(1, #out))
  end)

  it("reports a hang during loading as a load error", function()
    for _, name in ipairs { "sim", "chaos" } do
      assert.same({ 2, "", "luaraft " .. name .. ": load.lua:2" .. LONG },
        { luaraft(name .. " load.lua") })
    end
  end)

  it("reports a hang in a simulated machine", function()
    local code, out = luaraft "sim uses.lua"
    assert.equal(1, code)
    assert.equal("uses.lua: seed 1: scenario: machine.lua:2" .. LONG,
      out:match "^[^\n]*\n")
  end)

  it("reports a hang in a run on real processes", function()
    local code, out = luaraft "chaos run.lua --seed 1"
    assert.equal(1, code)
    assert.equal("run.lua: seed 1: scenario: run.lua:5" .. LONG, out)
  end)

  it("reports a hang in a model", function()
    assert.same({ 2, "", "luaraft check: model.lua:2" .. LONG },
      { luaraft "check h.jsonl --model model.lua" })
  end)

  it("ends a loop through pcall, which catches what a hook raises", function()
    command:write("pcall.lua", 'return require "raft".scenario { run ='
      .. " function()\nlocal function f() pcall(f) f() end f() end }")
    local code, out = luaraft "sim pcall.lua"
    assert.equal(1, code)
    assert.matches("^pcall.lua: seed 1: scenario: pcall.lua:2: more than ", out)
  end)

  it("lets a loop of a model go on for a while in each step", function()
    command:write("loop.lua", "return { init = function() return 0 end, step"
      .. " = function(_, input)\nfor _ = 1, input.value do end return true, 0"
      .. " end }")
    local call = '{"process":%d,"type":"%s","f":"write","value":%d}\n'
    local lines = {}
    for i = 1, 50 do
      lines[i] = call:format(i, "invoke", 30000 + i)
        .. call:format(i, "ok", 30000 + i)
    end
    command:write("steps.jsonl", table.concat(lines))
    local function check(limit)
      return luaraft("check steps.jsonl --model loop.lua",
        ("t.LIMITS.search.instructions = %d"):format(limit))
    end
    assert.equal(0, (check(100000)))
    assert.same({ 2, "", "luaraft check: loop.lua:2: more than 10000"
      .. " instructions without waiting for anything: a loop without end?\n" },
      { check(10000) })
  end)
end)
