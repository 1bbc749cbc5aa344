-- SPDX-License-Identifier: MIT
--
-- replay.lua - plays shrunk or saved steps on a runner.
--
-- An argument of such a step may refer to an earlier answer or to the state, so
-- it is looked up just before the step (save/script.lua). The played steps come
-- back with their values, answers and states, from which the shrinker finds the
-- references for its next attempt.

local Script = require "raft.internal.fuzz.save.script"
local backend_state = require "raft.internal.harness.backend.state"
local durations = require "raft.internal.fuzz.save.durations"
local memory = require "raft.internal.fuzz.generate.memory"
local tables = require "raft.internal.support.tables"
local timers = require "raft.internal.fuzz.save.timers"

local replay = {}

local STATE_BYTES_MAX = 65536 -- a larger state costs too much at each step
local ENCODED_PER_WORK, SEARCHED_PER_WORK = 100, 5 -- bytes; see run/work.lua

local function await_timers(runner, step, script)
  local handle = runner.handle
  timers.await(script, step.fired, function()
    return handle:notes(), handle:view "state",
      not runner.failure and runner.tick_at and runner:until_tick() or nil
  end, function(us) runner:play(tables.copy(step, { value = us })) end)
end

local function play_saved(runner, step)
  local value, ok, answer = durations.send(step, step.value, function(sent)
    return runner:play(tables.copy(step, { value = sent }))
  end)
  step.value = value
  return ok, answer
end

local function play(runner, step, script, handlers, is_saved)
  local had_timer = runner.tick_at
  local ok, answer
  if is_saved and (step.verb == "propose" or step.verb == "query") then
    ok, answer = play_saved(runner, step)
  else
    ok, answer = runner:play(step)
  end
  if step.verb == "advance" then
    if step.fired then
      await_timers(runner, step, script)
    end
    step.value = answer
    step.timers = runner.is_thorough and timers.fired(runner.handle:notes(),
      had_timer and not runner.tick_at) or nil
  elseif step.verb ~= "probe" then
    step.is_ok, step.answer = ok and answer ~= false, answer
    script:note(handlers, step, step.value, ok, answer)
  end
  step.entries = #runner.log
end

--- Plays steps on a runner that was reset, up to a failure.
---@param runner raft.fuzz.Runner
---@param steps raft.fuzz.Played[]
---@param handlers raft.fuzz.Handlers
---@param reads_state boolean? otherwise a reference to the state finds nothing
---@param commands raft.fuzz.Commands? a new generator, to make its calls again
---@return raft.fuzz.Played[]
---@return raft.fuzz.Script
function replay.run(runner, steps, handlers, reads_state, commands)
  local script, played = Script.new(), {}
  for _, step in ipairs(steps) do
    if runner.failure then
      break
    end
    local copy, bytes = tables.copy(step), nil
    if reads_state then
      bytes = runner.handle:view "state"
      runner.work = runner.work + #(bytes or "") / ENCODED_PER_WORK
      reads_state = bytes and #bytes <= STATE_BYTES_MAX
    end
    function copy.state()
      if bytes and #bytes <= STATE_BYTES_MAX then
        runner.work = runner.work + #bytes / SEARCHED_PER_WORK
        return Script.with_records(backend_state.decode(bytes))
      end
    end
    local value, is_skipped = script:resolve(step, copy.state)
    if commands and step.bits then
      value = memory.redraw(commands, step)
      is_skipped = value == nil
    end
    if not is_skipped then
      copy.value = handlers:with_units(value,
        step.verb == "query" and "query" or "command")
      play(runner, copy, script, handlers, steps == runner.options.steps)
      if commands then
        memory.note(commands, copy)
      end
      table.insert(played, copy)
    end
  end
  if runner.is_thorough then
    runner:finish(true)
  end
  return played, script
end

return replay
