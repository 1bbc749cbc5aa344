-- SPDX-License-Identifier: MIT
--
-- replay.lua - plays steps that may have references on a runner.

local Script = require "raft.fuzz.save.script"
local backend_state = require "raft.backend.state"
local tables = require "raft.support.tables"

local replay = {}

local STATE_BYTES_MAX = 65536 -- a larger state costs too much at each step
local ENCODED_PER_WORK, SEARCHED_PER_WORK = 100, 5 -- bytes; see run/work.lua

local function play(runner, step, script, handlers)
  local ok, answer = runner:play(step)
  if step.verb == "advance" then
    step.value = answer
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
---@return raft.fuzz.Played[]
---@return raft.fuzz.Script
function replay.run(runner, steps, handlers, reads_state)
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
    if not is_skipped then
      copy.value = value
      play(runner, copy, script, handlers)
      table.insert(played, copy)
    end
  end
  if runner.is_thorough then
    runner:finish(true)
  end
  return played, script
end

return replay
