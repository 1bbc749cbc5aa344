-- SPDX-License-Identifier: MIT
--
-- story.lua - tells a failure of a service in its own terms: each call and
-- timer, with its answer and what it changed.
--
-- The entries are played twice on a machine without a member. The first pass
-- finds the rows. The second reads the state, only around the rows that are
-- shown.

local bare = require "raft.machine.bare"
local effects = require "raft.internal.member.state.story.effects"
local scenes = require "raft.internal.member.state.story.scenes"
local version = require "raft.internal.member.upgrade.version"
local words = require "raft.internal.member.state.story.words"

local story = {}

-- Each row reads the whole state, so a large state gets fewer rows.
local ROWS_MAX, ROWS_MIN, READ_BYTES = 30, 3, 3 * 1024 * 1024
local FAULTS_MAX = 5 -- between two rows of the guilty operation

---@class raft.story.Entry
---@field kind "command"|"tick"|"query"|"upgrade"
---@field index integer
---@field time integer
---@field random string?
---@field bytes string? the encoded command, query or code
---@field client string?
---@field elapsed integer? of a tick
---@field full true? it must not add to the state
---@field number integer? of an upgrade's version
---@field is_trial boolean? that upgrade has not taken effect
---@field title string? of that upgrade; default: its number
---@field now integer? the time since the start of a simulated run
---@field faults_before integer? how many of the run's faults precede it

---@class raft.story.Run
---@field machine table options for bare.open
---@field version raft.machine.BareVersion? with which the machine begins
---@field entries raft.story.Entry[]
---@field faults string[]?
---@field failure string? its text
---@field last_index integer? of the guilty entry, if that is known
---@field guilty string? a pattern for the value of the guilty operation
---@field note_key string? the story ends when the machine's watcher makes this
--- note about an invariant or a warning (watcher/checks.lua)

--- docs/reference/json.md describes the fields of both classes.
---@class raft.story.Row
---@field kind "command"|"query"|"timer"|"tick"|"upgrade"|"fault"
---@field call string?
---@field caller string?
---@field answer string?
---@field waits true?
---@field error string?
---@field code string?
---@field changes string[]?
---@field count integer
---@field index integer?
---@field time_us integer?
---@field span_us integer?

---@class raft.Story
---@field rows raft.story.Row[]
---@field omitted integer
---@field is_selected true? the rows are those of the guilty operation
---@field failure string
---@field key string?
---@field is_reproduced boolean?
---@field is_shrunk true?
---@field blames_service boolean?

local function look(machine)
  local bytes = machine:look(version.encode { steps = {}, follows = true,
    is_stable = true })
  return bytes and version.decode(bytes)
end

---@param list raft.story.Scene[]
local function add_changes(machine, entries, list, is_shown)
  local done, state = 0, nil
  local function advance(last)
    for at = done + 1, last do
      scenes.perform(machine, entries[at])
    end
    done = last
  end
  local function changes_of(scene)
    if not state or scene.first > done + 1 then
      advance(scene.first - 1)
      state = look(machine)
    end
    advance(scene.last)
    local before, deeds = state, { events = {} }
    state = look(machine)
    if not (before and state) then
      return { "(the state cannot be read)" }
    elseif scene.row.kind ~= "query" then
      deeds = scenes.deeds(machine, entries[scene.first].index)
    end
    return effects.of(before, state, deeds, scene.has_fired)
  end
  for _, scene in ipairs(list) do
    if is_shown[scene.row] and not scene.is_halted then
      scene.row.changes = changes_of(scene)
    end
  end
end

-- Returns the rows, and the faults that follow the guilty row.
local function rows_of(run, list, has_failed)
  local rows, faults, told = {}, run.faults or {}, 0
  local function add_faults(last)
    for at = told + 1, last do
      table.insert(rows, { kind = "fault", call = faults[at], count = 1 })
    end
    told = last
  end
  for _, scene in ipairs(list) do
    add_faults(scene.faults_before)
    table.insert(rows, scene.row)
  end
  add_faults(has_failed and told or #faults)
  return rows, table.concat(faults, ", ", told + 1)
end

local function most_rows(state)
  local rows = math.floor(READ_BYTES / (state and #state.bytes or 1))
  return math.max(math.min(rows, ROWS_MAX), ROWS_MIN)
end

-- Returns the first rows that name the guilty operation, and the faults between
-- them. A query's answer may list all operations, so it does not count.
local function guilty_rows(all, pattern, most)
  local rows, faults = {}, {}
  for _, row in ipairs(all) do
    local answer = row.kind ~= "query" and row.answer or ""
    if row.kind == "fault" then
      table.insert(faults, row)
    elseif #rows < most and ((row.call or "") .. " " .. answer):find(pattern)
    then
      for at = 1, rows[1] and math.min(#faults, FAULTS_MAX) or 0 do
        table.insert(rows, faults[at])
      end
      table.insert(rows, row)
      faults = {}
    end
  end
  return rows
end

-- Both passes have the limits of the run, which end a loop in a query or in a
-- snapshot as soon as they did there.
local function tell(machine, run)
  if not scenes.deeds(machine).is_service then
    return nil
  elseif run.note_key then
    machine:watch()
  end
  local list, has_failed, note = scenes.of(machine, run)
  local all, later_faults = rows_of(run, list, has_failed)
  if not all[1] then
    return nil
  end
  local most, is_shown = most_rows(look(machine)), {}
  local rows = run.guilty and guilty_rows(all, run.guilty, most) or {}
  local is_selected = rows[1] and true
  if not is_selected then
    for at = math.max(#all - most, 0) + 1, #all do
      table.insert(rows, all[at])
    end
  end
  for _, row in ipairs(rows) do
    is_shown[row] = true
  end
  bare.read(run.machine, run.version, function(other)
    add_changes(other, run.entries, list, is_shown)
    return true
  end)
  local failure = words.message(note and note.brief or run.failure)
  if later_faults ~= "" then
    failure = ("%s (later faults: %s)"):format(failure,
      words.message(later_faults))
  end
  return { rows = rows, omitted = #all - #rows, failure = failure,
    is_selected = is_selected, key = run.note_key,
    is_reproduced = run.note_key and note ~= nil }
end

--- Replays a run that has failed. It raises no error, which would hide that
--- failure.
---@param run raft.story.Run
---@return raft.Story? story nil: the machine is no service, or nothing happened
function story.tell(run)
  local ok, told = pcall(bare.read, run.machine, run.version, function(machine)
    return tell(machine, run)
  end)
  if ok then
    return told
  end
  return { rows = {}, omitted = 0, failure = ("%s (the calls cannot be shown:"
    .. " %s)"):format(words.message(run.failure), words.message(told)) }
end

return story
