-- SPDX-License-Identifier: MIT
--
-- An invalid option in a scenario must give a one-line error with the user's
-- file and line, never an internal traceback or a hang.

local scenario_file = require("raft.internal.harness.scenario.file")
local scenario_mistake = require("spec.support.scenario_mistake")
local workshop = require("spec.support.workshop")

local LONG, refusal = scenario_mistake.LONG, scenario_mistake.refusal

local function in_file(fields)
  return 'local raft = require "raft"\nreturn raft.scenario { ' .. fields
    .. " }\n"
end

describe("raft.scenario: a mistake in the options #long", function()
  for _, row in ipairs {
    { 'FILE:2: raft.scenario: unknown option "machin", did you mean'
      .. ' "machine"?', in_file 'machin = "raft.kv"' },
    { "FILE:2: raft.scenario: option members: expected an integer from 1 to"
      .. ' 30, got the string "5"', in_file 'members = "5"' },
    { "FILE:2: raft.scenario: option run: expected a function, got the number"
      .. " 7", in_file "run = 7" },
    { "FILE:2: raft.scenario: option duration: expected a duration such as"
      .. ' "150ms", "5s" or "2min", got the number 5',
      in_file "workload = {}, duration = 5" },
    { "FILE:2: raft.scenario: expected one of run, workload, schedule, got"
      .. " none", in_file "" },
    { "FILE:2: raft.scenario: expected one of run, workload, schedule, got"
      .. " run and workload",
      in_file "run = function() end, workload = {}" },
    { "FILE:2: raft.scenario: option workload: expected an object with the"
      .. " method 'client', got a table without it", in_file "workload = {}" },
    { "FILE:2: raft.scenario: option nemesis: expected a table, got the"
      .. ' string "partition"',
      in_file "workload = { client = print }, nemesis = 'partition'" },
    { "FILE:2: raft.scenario: option nemesis: expected an object with the"
      .. " method 'run', got a table without it",
      in_file "workload = { client = print }, nemesis = {}" },
    { 'FILE:2: sim_options: unknown option "los", did'
      .. ' you mean "loss"?',
      in_file "run = print, sim_options = { los = 3 }" },
    { "FILE:1: raft.scenario: expected a table of options, got nothing",
      'return require "raft".scenario()' },
    { "FILE: expected the file to return raft.scenario { … } or a machine,"
      .. " got nothing",
      "" },
    { 'FILE:2: raft.nemesis has no "partitoin", did you mean "partition"?',
      in_file "workload = {}, nemesis = raft.nemesis.partitoin {}" },
    { 'FILE:2: raft.workload has no "regster", did you mean "register"?',
      in_file "workload = raft.workload.regster {}" },
    { "FILE:1: raised a hand", "error 'raised a hand'" },
    { "FILE:2: " .. LONG, "local i = 0\nwhile true do i = i + 1 end" },
    { "FILE:2: raft.scenario: option duration: expected a duration such as"
      .. ' "150ms", "5s" or "2min", got the string "5"',
      in_file "workload = {}, duration = '5'" },
    { "FILE:2: raft.scenario: expected the option schedule beside 'of', got"
      .. " run", in_file "run = print, of = 'x.lua'" },
    { "FILE:2: raft.scenario: expected the option 'of' beside live, got none",
      in_file "schedule = {}, live = true" },
    { "FILE:2: raft.scenario: expected at most 15 members with spares, got 3"
      .. " and 13 spares",
      in_file "run = print, sim_options = { spares = 13 }" },
    { "FILE:2: raft.scenario: schedule[1]: drop: expected one of pre_vote,"
      .. " pre_vote_result, vote, vote_result, append, append_result, probe,"
      .. " message, dial, greeting, down, redial, connect, connected, request,"
      .. " reply, hang_up, disconnected, client, sync, write, change, apply,"
      .. " claim, process, run, got nothing",
      in_file "schedule = { { 'drop' } }" },
    { "FILE:2: raft.scenario: schedule[1]: crash: expected a member, 1 to 3,"
      .. " got the number 99", in_file
      "schedule = { { at = '1s', 'crash', 99 } }" },
    { "FILE:2: raft.scenario: schedule[1]: expected an action or a decision,"
      .. ' such as "crash" or "drop", got the string'
      .. ' "crahs"', in_file "schedule = { { at = '1s', 'crahs', 1 } }" },
    { "FILE:2: raft.scenario: schedule[2]: expected a row, got nothing",
      in_file "schedule = { { at = '1s', 'crash', 1 }, nil, 3 }" },
    { "FILE:2: raft.scenario: schedule: expected a list of rows, got the"
      .. ' string "crash" as a place in it',
      in_file "schedule = { crash = 1 }" },
    { "FILE:2: raft.scenario: schedule[1]: expected a row such as"
      .. ' { at = "1s", "crash", 1 }, got the number 3',
      in_file "schedule = { 3 }" },
    { "FILE:2: raft.scenario: schedule[1]: invoke: expected a client, 1 to 64,"
      .. " got the number 77", in_file
      "schedule = { { at = '1s', 'invoke', 77, 'write' } }" },
    { "FILE:2: raft.scenario: schedule[1]: partition: expected a member, 1 to"
      .. " 3, 0 for clients, or a list of them, got nothing", in_file
      "schedule = { { at = '1s', 'partition', { 1 }, nil, { nil, 2 } } }" },
    { "FILE:2: raft.scenario: option machine_options: value: a function cannot"
      .. " be encoded", in_file "run = print, machine_options = print" },
    { "FILE:2: option loss: expected an integer from 0, got the number -5",
      in_file "run = print, sim_options = { loss = -5 }" },
    { "FILE:2: option limits.snapshot_bytes: expected a size such as"
      .. ' "512KiB" or "64MiB", got the string "16KB"', in_file
      "run = print, sim_options = { limits = { snapshot_bytes = '16KB' } }" },
    { "FILE:1: coroutine.yield works only inside a coroutine that you made; to"
      .. " wait, use cluster:sleep", "coroutine.yield()" },
    { "FILE:1: a simulation cannot be started inside of another one; return"
      .. " the scenario without running it, or run this file with lua",
      "require('raft').scenario { run = function() end }:run()" },
    { "FILE:1: raised a table", "error(setmetatable({}, { __tostring = error"
      .. " }))" },
  } do
    it(row[1], function()
      assert.equal(row[1], refusal(row[2]))
    end)
  end

  it("says that a file names itself, as its base or as a module", function()
    local name = os.tmpname()
    local path, short = name .. ".lua", name:gsub("^.*/", "")
    for source, told in pairs {
      ["return require 'raft'.scenario { schedule = {}, of = '%s.lua' }"]
        = "raft.scenario: option of: expected at most 8 files that each name"
        .. " the next, got more: does ",
      ["require '%s'"] = "require: '",
    } do
      workshop.write(source:format(short), path)
      local loaded, message = scenario_file.load(path)
      if loaded then
        message = select(2, pcall(loaded.validate, loaded))
      end
      assert.equal(path .. ":1: " .. told, message:sub(1, #path + 4 + #told))
      assert.matches("itself", message)
    end
    os.remove(path)
    os.remove(name)
  end)

  it("is not reported for a recorded run with many rows", function()
    local path = workshop.write(in_file("schedule = {\n"
      .. ("{ at = '1s', 'invoke', 1, 'write', { 'set', 'x', 1 } },\n")
      :rep(32000) .. "}"))
    local loaded, message = scenario_file.load(path)
    os.remove(path)
    assert.is_not_nil(loaded, message)
  end)

  it("says where a file does not parse", function()
    assert.matches("^FILE:2: ", refusal "return\n{")
  end)

  it("names an unknown machine, limit or bug", function()
    for fields, told in pairs {
      ['machine = "nowhere"'] = "machine: expected a module name or the path of"
        .. " a Lua file, got 'nowhere'; looked for",
      ["sim_options = { limits = { x = 1 } }"]
      = "options.limits: there is no limit"
        .. ' "x"',
      ['bug = "x"'] = "option bug: ",
    } do
      local path = workshop.write(in_file("run = print, " .. fields))
      local loaded = assert(scenario_file.load(path))
      for _, method in ipairs { "run", "validate" } do
        local ok, message = pcall(loaded[method], loaded)
        assert.is_false(ok)
        assert.equal(path .. ":2: " .. told, message:sub(1, #path + 4 + #told))
      end
      os.remove(path)
    end
  end)
end)

-- Returns the source of a scenario with a workload and a nemesis. The fields of
-- 'given' hold faulty Lua code, which is inserted into that source.
local function in_parts(given)
  return ([[
local raft = require "raft"
local w, n = {}, {}
function w:client(c, process) local h = c:history()
  %s
  h:ok(h:invoke(process, "read", "x", nil, c:now()), 1, c:now()) end
function w:finish(c) %s end
function w:judge(h) %s return true end
function n:run(c)
  %s end
%s
return raft.scenario { workload = w, nemesis = n, duration = "300ms" }]])
    :format(given.client or "", given.finish or "", given.judge or "",
      given.nemesis or "", given.more or "")
end

describe("raft.scenario: a wrong workload, nemesis or judge #long", function()
  local LOOP = "while true do end"
  for _, row in ipairs {
    { "FILE:4: " .. LONG, { client = LOOP } },
    { "FILE:9: " .. LONG, { nemesis = LOOP } },
    { "FILE:6: " .. LONG, { finish = LOOP } },
    { "FILE:4: attempt to call", { client = "nope()" } },
    { "FILE:9: cluster:crash: expected a member, 1 to 3, got nothing",
      { nemesis = "c:crash(nil)" } },
    { 'FILE:9: cluster has no "kil", did you mean "kill"?',
      { nemesis = "c:kil(1)" } },
    { "FILE:6: raised a hand", { finish = "error 'raised a hand'" } },
    { "FILE:7: raised a hand", { judge = "error 'raised a hand'" } },
    { "FILE:7: raised a table", { judge = "error {}" } },
    { "FILE:7: attempt to index", { judge = "local t = nil; t.x = 1" } },
    { "FILE:10: in the model", { more = "w.model = { init = function() return"
      .. " 0 end, step = function() error 'in the model' end }" } },
    { 'FILE:11: raft.scenario: option workload: model: unknown model'
      .. ' "regster", did you mean "register"?', { more =
      "w.model = 'regster'" } },
    { "FILE:11: raft.scenario: option workload: model: expected the name of a"
      .. " model, such as register, the path of a Lua file, or a table, got the"
      .. " number 3",
      { more = "w.model = 3" } },
    { "FILE:11: raft.scenario: option workload: model: cannot open"
      .. " /nowhere/m.lua", { more = "w.model = '/nowhere/m.lua'" } },
    { "FILE:11: raft.scenario: option workload: model: option init:"
      .. " expected a function, got the number 3",
      { more = "w.model = { init = 3 }" } },
    { "FILE:11: raft.scenario: option workload: model: initial state: FILE:10:"
      .. " init: value: a function cannot be encoded", { more = "w.model = {"
      .. " init = function() return print end, step = print }" } },
    { "FILE:10: step: value: a function cannot be encoded", { more =
      "w.model = { init = function() return 0 end, step = function() return"
      .. " true, print end }" } },
    { "FILE:7: judge: expected true, or nil and a message, got nothing",
      { judge = "do return end" } },
    { "FILE:7: judge: expected true, or nil and a message, got the boolean"
      .. " false and no message", { judge = "do return false end" } },
    { 'FILE:4: history:invoke: expected one of get, put, read, write of model'
      .. ' register, got the string "reda"', { client = "h:invoke(7, 'reda')",
      more = "w.model = 'register'" } },
    { "FILE:7: coroutine.yield works only inside a coroutine that you made",
      { judge = "coroutine.yield()" } },
    { "FILE:11: history:check: operation 1 (process 1, read): value: a function"
      .. " cannot be encoded", { more = "w.model = 'register'",
      client = "do h:ok(h:invoke(process, 'read'), print) return end" } },
    { 'FILE:10: setup: no', { more = "function w:setup() error"
      .. " 'setup: no' end" } },
    { "FILE:10: nemesis.kill: option every: expected",
      { more = "n = raft.nemesis.kill { every = 5 }" } },
  } do
    it(row[1], function()
      local text = refusal(in_parts(row[2]))
      assert.equal(row[1], text:sub(1, #row[1]))
    end)
  end

  it("is not silent when there is nothing to judge", function()
    local path = workshop.write(in_parts { client = "do return end" })
    local loaded = assert(scenario_file.load(path))
    os.remove(path)
    local result = loaded:run { seed = 1 }
    assert.is_false(result.ok)
    assert.equal(path .. ":11: the clients wrote nothing to cluster:history(),"
      .. " so there was nothing to check", result.unknown)
  end)

  it("FILE:7: a judge with an endless loop #full", function()
    local text = refusal(in_parts { judge = LOOP })
    assert.equal("FILE:7: " .. LONG:gsub("than 1", "than 100"), text)
  end)
end)
