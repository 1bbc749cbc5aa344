-- SPDX-License-Identifier: MIT
--
-- trial.lua - tries recent commands and the pending timers on the present
-- state, after its conversion. A replay cannot find a forgotten migrate: there
-- the new code makes the records that it then reads.
--
-- For the same reason each command gets the state afresh. If that would take
-- too long, the commands with one name share a state, or else all do.
--
-- All invariants are checked on the converted state, at the end of a group of
-- commands, and after the timers. In between, costly ones are mostly skipped.
-- Very costly ones may be checked only on the converted state.

local core = require "raft.core"
local player = require "raft.upgrade.player"
local printable = require "raft.support.printable"
local version = require "raft.upgrade.version"

local trial = {}

local RESTORED_BYTES = 32 * 1024 * 1024 -- in all, besides the first restore
-- The least time between two ticks doubles from 1 ms, so they cover 12 days.
local TICKS = 30
trial.COSTLY_US = 10 * 1000 * 1000 -- for all forced checks of costly invariants

---@class raft.upgrade.Command
---@field index integer
---@field time integer
---@field random string
---@field bytes string? nil: it is a tick
---@field client string?

---@class raft.upgrade.Warning
---@field text string the error
---@field file string? the file that has raised it
---@field line integer? the line in that file
---@field traceback string? the calls that have led there
---@field count integer how often it was raised
---@field index integer? the latest entry whose command raises this error
---@field command any that command

---@class raft.upgrade.Trial
---@field machine raft.core.Machine
---@field pieces string[]? a snapshot of the state; nil: the machine takes none
---@field index integer of the last entry
---@field time integer
---@field counts table<string, integer> of the machine's notes, by key
---@field is_halted boolean?
---@field is_old boolean? it runs the old code, whose invariants do not matter
---@field forced integer how often costly invariants were checked out of turn
---@field on_entry fun() reports the progress

---@param command raft.upgrade.Command
---@return string
local function name_of(command)
  local list = version.decode(command.bytes)
  if list[1] == "line.try" and type(list[2]) == "table" then
    list = list[2]
  end
  return type(list[1]) == "string" and list[1] or ""
end

-- Groups the commands that share a state. The newest come first, since a
-- command more often makes a record for later ones than for earlier ones.
---@param commands raft.upgrade.Command[]
---@param pieces string[]?
---@return raft.upgrade.Command[][]
local function groups_of(commands, pieces)
  local alone, by_name, all, of_name, bytes = {}, {}, {}, {}, 0
  for i = #commands, 1, -1 do
    local command = commands[i]
    if command.bytes then
      local name = name_of(command)
      if not of_name[name] then
        of_name[name] = {}
        by_name[#by_name + 1] = of_name[name]
      end
      table.insert(of_name[name], command)
      alone[#alone + 1], all[#all + 1] = { command }, command
    end
  end
  for _, piece in ipairs(pieces or {}) do
    bytes = bytes + #piece
  end
  if pieces and #alone * bytes <= RESTORED_BYTES then
    return alone
  elseif pieces and #by_name * bytes <= RESTORED_BYTES then
    return by_name
  end
  return { all }
end

---@param one raft.upgrade.Player
---@param pieces string[]?
---@param commands raft.upgrade.Command[]
---@param on_progress fun(index: integer, last: integer)?
---@return raft.upgrade.Trial
local function begin(one, pieces, commands, on_progress)
  local time, done = commands[1] and commands[#commands].time or 0, 0
  local function on_entry() -- as if the commands ran in the order of the log
    done = done + 1
    if on_progress then
      on_progress((commands[done] or one).index, one.index)
    end
  end
  one.machine:watch()
  return { machine = one.machine, pieces = pieces, index = one.index + 2,
    time = math.max(time, core.wall()), counts = {}, forced = 0,
    on_entry = on_entry }
end

-- Lists the invariants that have overdrawn their budget of CPU time.
---@param machine raft.core.Machine
---@return { name: string, cpu_us: integer }[]
local function costly_invariants(machine)
  local list = {}
  for _, note in ipairs(machine:notes()) do
    if note.kind == "costly" then
      list[#list + 1] = { name = printable.line(note.text),
        cpu_us = note.cpu_us }
    end
  end
  return list
end

-- Returns whether there is time to check the costly invariants once more.
---@param self raft.upgrade.Trial
---@return boolean
local function may_force(self)
  local cpu_us = 0
  for _, invariant in ipairs(costly_invariants(self.machine)) do
    cpu_us = cpu_us + invariant.cpu_us
  end
  self.forced = self.forced + 1
  return self.forced * cpu_us <= trial.COSTLY_US
end

-- Applies an entry. Returns the Lua errors that it has raised, as notes of
-- testing/checks.lua whose counts are those of this entry.
---@param self raft.upgrade.Trial
---@param entry table
---@param checks_all boolean? costly invariants too
---@return table[] errors
---@return integer? next_tick
local function apply(self, entry, checks_all)
  if self.is_old then
    self.machine:check_invariants "none"
  else
    self.machine:check_invariants(
      checks_all and may_force(self) and "all" or "paced")
  end
  self.on_entry()
  self.index, self.time = self.index + 1, self.time + 1 + (entry.elapsed or 0)
  entry.index, entry.time = self.index, self.time
  local results, message = self.machine:apply { entry }
  if not results then
    self.is_halted = true
    return { { key = "halt", count = 1,
      text = "the machine stops: " .. message } }
  end
  local errors = {}
  for _, note in ipairs(self.machine:notes()) do
    local before = self.counts[note.key] or 0
    if note.kind == "error" and note.count > before then
      self.counts[note.key], note.count = note.count, note.count - before
      errors[#errors + 1] = note
    end
  end
  return errors, (results --[[@as table]]).next_tick
end

---@param self raft.upgrade.Trial
---@param invariants "paced"|"none"
local function reset(self, invariants)
  if self.pieces then
    self.machine:check_invariants(invariants)
    player.need(self.machine:restore(self.pieces))
  end
end

---@param self raft.upgrade.Trial
---@param groups raft.upgrade.Command[][]
---@param on_error fun(note: table, command: raft.upgrade.Command)
local function try_commands(self, groups, on_error)
  local is_checked = {} -- by name, since each command may be a group
  for i, group in ipairs(groups) do
    if i > 1 then
      reset(self, "none")
    end
    for at, command in ipairs(group) do
      local checks_all = at == #group and not is_checked[name_of(command)]
      if checks_all then
        is_checked[name_of(command)] = true
      end
      for _, note in ipairs((apply(self, { bytes = command.bytes,
        random = command.random, client = command.client }, checks_all))) do
        on_error(note, command)
      end
      if self.is_halted then
        return
      end
    end
  end
end

---@param self raft.upgrade.Trial
---@param on_error fun(note: table)
local function try_timers(self, on_error)
  local elapsed, least = 0, 1000
  for tick = 1, TICKS do
    local errors, next_tick = apply(self, { elapsed = elapsed }, tick == TICKS)
    for _, note in ipairs(errors) do
      on_error(note)
    end
    if self.is_halted then
      return
    elseif not next_tick then
      apply(self, { elapsed = 0 }, true) -- only for the invariants
      return
    end
    elapsed, least = math.max(next_tick, least), 2 * least
  end
end

-- Makes one warning of the errors at one line.
---@param errors { note: table, command: raft.upgrade.Command? }[]
---@param is_expected table<integer, true> by the index of a command
---@return raft.upgrade.Warning[]
local function warnings_of(errors, is_expected)
  local list, by_key = {}, {}
  for _, one in ipairs(errors) do
    local note, command = one.note, one.command
    if not (command and is_expected[command.index]) then
      if not by_key[note.key] then
        by_key[note.key] = { text = printable.line(note.text), count = 0,
          file = note.file and printable.line(note.file), line = note.line,
          traceback = note.traceback and printable.text(note.traceback),
          index = command and command.index,
          command = command and select(2, core.decode(command.bytes)) }
        list[#list + 1] = by_key[note.key]
      end
      by_key[note.key].count = by_key[note.key].count + note.count
    end
  end
  return list
end

--- Returns the Lua errors of the new code, the mistakes of its migrate, and its
--- first broken invariant. The error of a command is left out if the old code
--- has one there too: not every command can be repeated.
---@param new raft.upgrade.Player has the converted state, and is used up
---@param pieces string[]? a snapshot of that state
---@param commands raft.upgrade.Command[] the recent ones, oldest first
---@param open_old fun(): raft.upgrade.Player, string[]? returns the old code
--- with the present state, and its snapshot
---@param given table has 'on_step', and may have 'on_progress'
---@return raft.upgrade.Warning[]
---@return { name: string, cpu_us: integer }[]? costly_invariants
function trial.run(new, pieces, commands, open_old, given)
  local groups, errors, is_expected = groups_of(commands, pieces), {}, {}
  local function note_error(note, command)
    errors[#errors + 1] = { note = note, command = command }
  end
  local self = begin(new, pieces, commands, given.on_progress)
  -- No command is to be blamed for an invariant that the conversion has broken.
  -- The first paced check skips none.
  given.on_step "checking the invariants on the converted state"
  new.machine:check_invariants "paced"
  new.machine:examine()
  given.on_step "trying the commands on the converted state"
  try_commands(self, groups, note_error)
  local has_failed = errors[1] ~= nil
  if not self.is_halted then
    given.on_step "restoring the converted state, and trying its timers"
    reset(self, "paced") -- the new code must restore its own snapshot
    try_timers(self, note_error)
  end
  for _, note in ipairs(new.machine:notes()) do
    if note.kind == "migrate" then
      note.count = 1
      note_error(note)
    end
  end
  local broken = new.machine:broken()
  if broken then
    note_error { key = "invariant", count = 1, text = "invariant " .. broken }
  end
  local costly = costly_invariants(new.machine)
  new.machine:close()
  if has_failed then
    given.on_step "trying the commands with the old code"
    local old, old_pieces = open_old()
    local again = begin(old, old_pieces, commands, given.on_progress)
    again.is_old = true
    try_commands(again, groups, function(_, command)
      is_expected[command.index] = true
    end)
    old.machine:close()
  end
  return warnings_of(errors, is_expected), costly[1] and costly
end

return trial
