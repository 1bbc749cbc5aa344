-- SPDX-License-Identifier: MIT
--
-- replay.lua - applies the commands that lint/drive.lua ran (the "first run")
-- again, to new instances of the machine and to instances restored from a
-- snapshot.
--
-- The results and states must match those that lint/drive.lua recorded. Each
-- test returns true, or nil after it has set drive.finding.

local core = require "raft.core"
local explain = require "raft.lint.explain"

local replay = {}

local QUESTIONS = 100 -- random queries to run on a restored machine
local REPEATS = 40 -- how often the test for growth repeats one command
-- How many commands are applied between taking a snapshot and reading its
-- bytes, to test that they do not change the snapshot.
local SNAPSHOT_LATE = 5

-- ---- replays ----------------------------------------------------------------

-- Applies the entries from first to last in batches, and compares the results
-- with those recorded in the first run (lint/drive.lua).
local function apply_again(drive, handle, first, last, batch_size,
                           instance_name)
  for at = first, last, batch_size do
    local entries = {}
    for index = at, math.min(at + batch_size - 1, last) do
      entries[#entries + 1] = drive.entries[index]
    end
    local results, message = handle:apply(entries)
    if not results then
      return drive:found("halts", instance_name .. ": " .. message, at)
    end
    for i, result in ipairs(results) do
      local index = at + i - 1
      if not drive:compare_result(index, result, instance_name) then
        return nil
      end
    end
  end
  return true
end

-- Returns a new instance that has applied the entries up to 'last'.
local function original_at(drive, last)
  local handle = assert(drive:open())
  for index = 1, last do
    handle:apply { drive.entries[index] }
  end
  return handle
end
replay.original_at = original_at

-- Compares a machine's state hash with the hash that the first run recorded
-- after the entry 'index'. If they differ, the report points to the method
-- 'suspect': "apply" or "snapshot".
local function compare_state(drive, handle, index, instance_name, suspect)
  local state = drive:state_of(handle, index)
  if state == nil then
    return nil
  elseif state ~= drive.states[index] then
    return drive:found("diverges", instance_name .. " has another state than"
      .. " the original"
      .. explain.states(handle, original_at(drive, index), suspect), index)
  end
  return true
end

--- Applies all commands again to a new instance, in batches.
---@param drive raft.lint.Drive
---@return true? ok
function replay.test_replay(drive)
  local handle = assert(drive:open())
  local last = #drive.entries
  return apply_again(drive, handle, 1, last, 7, "a replay")
    and compare_state(drive, handle, last, "a replay", "apply")
end

-- Reads the snapshot that a machine instance has taken, as a list of strings.
local function pieces_of(drive, handle, index)
  local pieces = {}
  while true do
    local piece, message = handle:pull()
    if not piece then
      return drive:found("snapshot", "a snapshot fails: " .. message, index)
    elseif piece == "" then
      return pieces
    end
    pieces[#pieces + 1] = piece
  end
end

-- Starts a snapshot of a new instance that has applied the entries up to index
-- 'middle', but applies more commands before reading the snapshot's bytes.
-- Those commands must not affect the snapshot.
---@return string[]? pieces
---@return true? has_none the machine has no snapshots
local function take_snapshot(drive, middle)
  local handle = assert(drive:open())
  if not apply_again(drive, handle, 1, middle, 16, "a replay") then
    return nil
  end
  local ok, message, code = handle:snapshot()
  if not ok then
    if code == "no_method" then
      return nil, true
    end
    return drive:found("snapshot", "a snapshot fails: " .. message, middle)
  end
  local later = math.min(middle + SNAPSHOT_LATE, #drive.entries)
  if later > middle and not apply_again(drive, handle, middle + 1, later, 1,
                                   "a machine after its snapshot") then
    return nil
  end
  return pieces_of(drive, handle, middle)
end

-- Restores the snapshot of index 'middle' into an instance, and applies the
-- later entries. Compares each state with that of the first run.
local function restore(drive, handle, pieces, middle, instance_name)
  local ok, message = handle:restore(pieces)
  if not ok then
    return drive:found("snapshot", instance_name .. " fails: " .. message,
      middle)
  elseif not drive:check_invariants(handle, middle) then
    return nil
  end
  for index = middle, #drive.entries do
    if index > middle
       and not apply_again(drive, handle, index, index, 1, instance_name) then
      drive.finding.text = drive.finding.text
        .. explain.states(handle, original_at(drive, index), "snapshot")
      return nil
    elseif not compare_state(drive, handle, index, instance_name, "snapshot")
    then
      return nil
    end
  end
  return true
end

local function steps_of(handle, entry)
  local before = handle:status().steps
  handle:apply { entry }
  return handle:status().steps - before
end

-- This finds a cache wherever it is, also in a field that snapshot() omits.
local function compare_steps(drive, pieces, middle)
  local original, restored = original_at(drive, middle), assert(drive:open())
  assert(restored:restore(pieces))
  for index = middle + 1, #drive.entries do
    local entry = drive.entries[index]
    local warm, cold = steps_of(original, entry), steps_of(restored, entry)
    if warm ~= cold then
      drive.watchers:note { { kind = "cache", key = "cache", count = 0,
        index = index, call = drive.show(entry.command), text = ("a command"
          .. " takes %.0f steps, but %.0f after a restart; keep caches in the"
          .. " state that snapshots have"):format(warm, cold) } }
      break
    end
  end
  return true
end

--- Restores a snapshot into a new instance, and into an instance that has
-- already applied commands.
---@param drive raft.lint.Drive
---@return true? ok
function replay.test_snapshots(drive)
  local middle = math.floor(#drive.entries / 2)
  if middle < 1 then
    return true
  end
  local pieces, has_none = take_snapshot(drive, middle)
  if not pieces then
    drive.takes_none = has_none
    return has_none
  end
  local new, used = assert(drive:open()), assert(drive:open())
  drive.watchers:add(new)
  return restore(drive, new, pieces, middle, "a restored machine")
    and apply_again(drive, used, 1, math.floor(middle / 2) + 1, 5, "a replay")
    and restore(drive, used, pieces, middle, "a used machine, restored,")
    and (not drive.is_atomic or compare_steps(drive, pieces, middle))
end

-- ---- checking queries -------------------------------------------------------

-- Returns queries made from each string and function name in the machine's
-- source, plus random queries. Each is a 'value', and the name of its 'client'.
local function questions_of(commands)
  local questions = {}
  for _, word in ipairs(commands.vocabulary.words) do
    questions[#questions + 1] = { value = { word }, client = commands:caller() }
    questions[#questions + 1] = { value = word, client = commands:caller() }
  end
  for _ = 1, QUESTIONS do
    local value = commands:question()
    questions[#questions + 1] = { value = value, client = commands:caller() }
  end
  return questions
end

-- Runs a query and encodes the answer for comparison. All errors compare equal.
local function answer_to(handle, question)
  local status, value = handle:query(question.value,
    { client = question.client })
  return status == "ok" and select(2, core.encode(value))
end

-- Returns whether new instances that replay the log up to 'index' all give
-- 'answer' to the query 'question'. Without a sandbox, an answer may
-- legitimately vary between members, for example with the iteration order of
-- pairs. So a different answer after a restore counts as a problem only if
-- instances that were not restored all agree.
local function is_steady(drive, index, question, answer)
  for _ = 1, drive.options.sandbox and 0 or 12 do
    local other = original_at(drive, index)
    local is_equal = answer_to(other, question) == answer
    table.remove(drive.handles):close()
    if not is_equal then
      return false
    end
  end
  return true
end

local function ask_restored(drive, questions, index)
  local original, restored = original_at(drive, index), assert(drive:open())
  local pieces = take_snapshot(drive, index)
  if not pieces then
    return nil
  end
  local ok, message = restored:restore(pieces)
  if not ok then
    return drive:found("snapshot", "a restored machine fails: " .. message,
      index)
  end
  for _, question in ipairs(questions) do
    local answer = answer_to(original, question)
    if answer_to(restored, question) ~= answer
       and is_steady(drive, index, question, answer) then
      return drive:found("diverges", "a restored machine answers the question "
        .. drive.show(question.value) .. " differently"
        .. explain.states(restored, original, "snapshot"), index)
    end
  end
  return true
end

--- Runs the same queries on an instance that has applied the commands, and on
-- an instance restored from a snapshot. This finds state that snapshot() omits
-- but that no command result reveals.
---@param drive raft.lint.Drive
---@param commands raft.lint.Commands
---@return true? ok
function replay.test_questions(drive, commands)
  local last = #drive.entries
  if drive.takes_none or last < 2 then
    return true
  end
  local questions = questions_of(commands)
  local good, bad = 0, math.floor(last / 2)
  if ask_restored(drive, questions, bad) then
    good, bad = bad, last
    if ask_restored(drive, questions, last) then
      return true
    end
  end
  while bad - good > 1 do -- bisects to the first command that differs
    local middle = math.floor((good + bad) / 2)
    if ask_restored(drive, questions, middle) then
      good = middle
    else
      bad = middle
    end
  end
  return nil
end

-- ---- checking the growth of the state ---------------------------------------

-- Returns the size of a new snapshot in bytes.
local function snapshot_size(drive, handle)
  local size = 0
  local ok, message = handle:snapshot()
  local pieces = ok and pieces_of(drive, handle)
  if not pieces then
    return drive:found("snapshot", "a snapshot fails: " .. tostring(message))
  end
  for _, piece in ipairs(pieces) do
    size = size + #piece
  end
  return size
end

-- Repeats one command; returns the snapshot's average growth per repetition in
-- bytes, or nil after a failure.
local function growth(drive, handle, index)
  local before = snapshot_size(drive, handle)
  local at = #drive.entries
  for i = 1, REPEATS do
    local entry = drive.entries[index]
    drive.last_index = (drive.last_index or at) + 1
    local results, message = handle:apply { {
      index = drive.last_index, time = 1800000000000000 + drive.last_index,
      random = ("%016x"):format(i), command = entry.command,
      client = entry.client } }
    if not results then
      return drive:found("halts", message, index)
    end
  end
  local after = before and snapshot_size(drive, handle)
  return after and (after - before) / REPEATS
end

--- Repeats each of about a dozen sample commands, and reports a problem if
-- every one of them keeps enlarging the snapshot. Such a machine would
-- eventually exhaust its memory.
---@param drive raft.lint.Drive
---@return true? ok
function replay.test_growth(drive)
  if drive.takes_none or #drive.entries == 0 then
    return true
  end
  local handle = assert(drive:open())
  local least, step = nil, math.max(1, math.floor(#drive.entries / 12))
  for index = 1, #drive.entries, step do
    local bytes = growth(drive, handle, index)
    if not bytes then
      return nil
    end
    least = math.min(least or bytes, bytes)
  end
  if least >= 1 then
    return drive:found("grows", ("the state grows with every command, by %d"
      .. " bytes or more, also when it is only repeated")
      :format(math.floor(least)))
  end
  return true
end

return replay
