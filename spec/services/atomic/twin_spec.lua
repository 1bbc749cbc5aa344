-- SPDX-License-Identifier: MIT
--
-- Random programs give the same answers and states in plain Lua as in a machine
-- that also refuses commands, answers queries that write, restarts and is
-- upgraded.

local Rig = require "spec.services.rig"
local core = require "raft.core"
local helper = require "spec.support.helper"
local plain = require "spec.services.atomic.twin.plain"
local program = require "spec.services.atomic.twin.program"
local version = require "raft.internal.member.upgrade.version"
local workshop = require "spec.support.workshop"

local PROGRAMS, EVENTS = 10, 80

local function any_operation(random)
  return random:integer(1, program.OPERATIONS)
end

-- ---- events -----------------------------------------------------------------

-- 'steady' is a second member, which sees only commands and upgrades.

local function command(run, random)
  local number = any_operation(random)
  table.insert(run.trace, run.program.operations[number])
  local answer = run.twin.act(number)
  local got, problem = run.rig:run("act", number)
  assert.equal(answer, got, problem)
  if not answer then
    assert.matches(":%d+: .* a copy", problem)
  end
  assert.same({ got, problem }, { run.steady:run("act", number) })
end

local function refusal(run, random)
  table.insert(run.trace, "-- a refusal")
  assert.same({ nil, "no" },
    { run.rig:run("fail", any_operation(random), any_operation(random)) })
  run.steady.index = run.rig.index
end

local function query(run, random)
  table.insert(run.trace, "-- a query")
  assert(run.rig:ask("act", any_operation(random)))
end

local function restart(run)
  table.insert(run.trace, "-- a restart")
  local old = run.rig
  run.rig = Rig.of(assert(core.machine_open({ machine = "raft.kv" },
    old.machine:code(), run.version)))
  assert(run.rig:restore(old))
  old.machine:close()
  assert.equal(run.steady.machine:digest(), run.rig.machine:digest())
end

local function upgrade(run)
  table.insert(run.trace, "-- an upgrade")
  run.version = run.version + 1
  workshop.write(run.program.machine .. " -- " .. run.version, run.path)
  local code = assert(version.collect({ machine = run.path,
    variables = { ["*"] = "keep" } }, { code = run.rig.machine:code() }))
  for _, rig in ipairs { run.rig, run.steady } do
    assert(rig.machine:prepare { code = code, number = run.version,
      index = rig.index, time = rig.time, trial = true })
    assert(rig.machine:switch())
  end
end

local function pick_event(random)
  if random:one_in(30) then
    return upgrade
  elseif random:one_in(3) then
    return random:pick { refusal, refusal, query, restart, restart }
  end
  return command
end

-- ---- programs ---------------------------------------------------------------

local function play(run, random)
  workshop.write(run.program.machine, run.path)
  run.twin = plain.new(run.program)
  run.rig = Rig.of(assert(core.machine_open { machine = run.path }))
  run.steady = Rig.of(assert(core.machine_open { machine = run.path }))
  for _ = 1, EVENTS do
    pick_event(random)(run, random)
    assert.same({ run.twin.dump() }, { run.rig:ask "dump" })
  end
  run.rig.machine:close()
  run.steady.machine:close()
end

describe("a machine with rollback #slow", function()
  it("does what plain Lua does #long", function()
    local path, random = os.tmpname(), helper.random()
    finally(function() os.remove(path) end)
    for number = 1, helper.full and 10 * PROGRAMS or PROGRAMS do
      local run = { program = program.new(random), path = path, version = 1,
        trace = {} }
      local ok, problem = pcall(play, run, random)
      if not ok then
        error(("seed=%.0f, program %d fails after:\n%s\n%s"):format(helper.seed,
          number, table.concat(run.trace, "\n"),
          type(problem) == "table" and problem.message or problem), 0)
      end
    end
  end)
end)
