-- SPDX-License-Identifier: MIT
--
-- replay.lua - runs a copy of the machine through the entries of a source.
--
-- Rule: code runs outside the sandbox only if the caller has named its file and
--       switched the sandbox off.
-- Rule: a machine with files of its own gets no snapshot and no entry unless
--       those files are empty, since otherwise they may be a member's.
--
-- A failure raises a raft.log_replay.Failure.

local bare = require "raft.machine.bare"
local core = require "raft.core"
local log_replay = require "raft.internal.member.log_replay"
local printable = require "raft.internal.support.printable"
local progress = require "raft.internal.support.progress"
local text = require "raft.internal.member.state.text"
local version = require "raft.internal.member.upgrade.version"

local replay = {}

local need = log_replay.need

---@class raft.state.Replay
---@field source raft.state.Source
---@field replayer raft.log_replay.Replayer?
---@field time_us integer? of the last applied entry
---@field remarks string[]

local function each_entry(source, after, last, fn)
  if after < last then
    need(source.directory:each({ from = after + 1, to = last, raw = true }, fn))
  end
end

---@return raft.log_replay.Stored[] versions those active from 'start' to 'last'
---@return raft.log_replay.Stored? first the machine's first version, if the
--- replay begins before its entry
local function find_versions(self, start, last)
  local _, _, current, proposed =
    log_replay.snapshot(self.source.directory, start)
  local versions, first, has_commands = { current }, nil, start > 0
  each_entry(self.source, start, current and last or self.source.last,
    function(entry)
      if proposed and log_replay.is_switch(entry) and entry.index <= last then
        table.insert(versions,
          log_replay.stored(proposed.index, proposed.payload))
      elseif entry.kind == "version" and not versions[1] then
        first = log_replay.stored(entry.index, entry.payload)
        versions[1] = first
      elseif entry.kind == "command" and not versions[1] then
        has_commands = true
      end
      proposed = entry.kind == "version" and entry or nil
    end)
  if first and has_commands then
    table.insert(self.remarks, ("the log has the machine's code only from entry"
      .. " %.0f on; if other code applied earlier entries, what is shown may"
      .. " differ from what the members had"):format(first.index))
  end
  return versions, first
end

-- Checks the two rules for a version, or for the caller's file if 'stored' is
-- nil. An upgrade would take over files that are migrated already, so this has
-- to happen for all versions before the replay.
local function check_version(stored, options)
  if stored then
    local code = version.decode(stored.code)
    if code.sandbox then
      return
    end
    need(options.machine and not options.sandbox or nil, ("version %.0f, %s,"
      .. " runs without the sandbox, so the log lacks its code: to run it here,"
      .. " give --machine FILE --no-sandbox. If it has files of its own, name"
      .. " new ones with --machine-options"):format(stored.number, code.name),
      "machine")
  else
    need(options.machine, "the log has no version of the machine's code: give"
      .. " --machine FILE, with the options that the members have", "machine")
  end
  local held = need(bare.read(options, stored, function(machine)
    return machine:status().held_index
  end))
  need(held == 0 or nil, "the machine has opened files that hold a state, which"
    .. " may be a member's: name new files with --machine-options, or run this"
    .. " where those files are not", "exists")
end

-- Reading a snapshot leaves copies of it as garbage.
local function free_copies(bytes)
  if bytes >= progress.LONG_BYTES then
    collectgarbage()
  end
end

local function start_at(self, o, start, last)
  local source = self.source
  if source.copy_from then
    source.copy_from(start)
  end
  local options = { machine = o.machine, options = o.machine_options,
    sandbox = o.sandbox ~= false, memory = o.memory, unversioned = true }
  local file = source.directory.held
  if not file or file.index ~= start then
    file = start > 0 and source.directory.survey:snapshot(start) or {}
  end
  local bytes = file.size or 0
  if o.on_load then
    o.on_load(bytes)
  end
  local versions, first = find_versions(self, start, last)
  free_copies(bytes)
  for i = 1, math.max(#versions, 1) do
    check_version(versions[i], options)
  end
  self.replayer = log_replay.new(source.directory, start, options, first,
    function()
    source.directory.held, file.contents = nil, nil
    free_copies(bytes)
  end)
  self.time_us = file.time
  free_copies(bytes)
  local vm = self.replayer.machine:status().vm
  if versions[1] and versions[#versions].vm ~= vm and last > start then
    table.insert(self.remarks, ("the code ran on %s and is replayed on %s,"
      .. " where values may differ"):format(versions[#versions].vm, vm))
  end
end

--- Restores the newest usable snapshot that is not after the entry 'index'. The
-- caller must call replay.close, also after a failure.
---@param self raft.state.Replay
---@param o raft.state.Options checked
---@param index integer
---@param last integer the last entry that will be applied
function replay.start(self, o, index, last)
  local starts = self.source.starts
  for i = #starts, 1, -1 do
    if starts[i] <= index then
      local ok, raised = pcall(start_at, self, o, starts[i], last)
      ---@cast raised raft.log_replay.Failure
      if ok then
        return
      elseif i == 1
        or not (log_replay.is_failure(raised) and raised.unusable) then
        error(raised, 0)
      end
      table.insert(self.remarks, ("the snapshot of entry %.0f is left out: %s")
        :format(starts[i], raised.message))
    end
  end
end

-- Raises the error that applying an entry has raised, with the entry's index.
local function raise_at(index, raised)
  if log_replay.is_failure(raised) and raised.code ~= "busy" then
    raised.message = ("entry %.0f stops the machine: %s; --at %.0f shows the"
      .. " state before it"):format(index, raised.message, index - 1)
  end
  error(raised, 0)
end

--- Applies the entries up to 'last'.
---@param self raft.state.Replay
---@param last integer
---@param after_each fun(entry: table, result: table?, client: string?)? gets a
--- raw entry and the results of LogReplay:apply
function replay.advance(self, last, after_each)
  local replayer = assert(self.replayer)
  each_entry(self.source, replayer.index, last, function(entry)
    local ok, result, client = pcall(replayer.apply, replayer, entry)
    if not ok then
      raise_at(entry.index, result)
    end
    self.time_us = entry.time
    if after_each then
      after_each(entry, result, client)
    end
  end)
  need(replayer.index == last or nil, ("expected entry %.0f, which the member"
    .. " has just removed: try again"):format(replayer.index + 1), "busy")
end

--- Asks look.lua about the state after the last applied entry.
---@param self raft.state.Replay
---@param query string an encoded raft.state.Query
---@return raft.state.Answer
function replay.look(self, query)
  local bytes, message, code = self.replayer.machine:look(query)
  if not bytes then
    need(nil, ("%s, while the state at entry %.0f was read"):format(message,
      self.replayer.index), code)
  end
  return version.decode(bytes)
end

--- Calls each invariant, with limits of its own.
---@param self raft.state.Replay
---@param on_step fun(format: string, ...: any)?
---@return raft.state.Invariant[]
---@return integer broken how many do not hold
function replay.check(self, on_step)
  local list, broken = self.replayer:invariants(self.time_us, on_step), 0
  need(list[1], ("expected a machine that calls service.invariant, but the code"
    .. " at entry %.0f has no invariant"):format(self.replayer.index),
    "not_found")
  for _, one in ipairs(list) do
    if one.is_of_step then
      table.insert(self.remarks, ('"%s" is a rule about a step, and no step'
        .. " was checked"):format(printable.line(one.name)))
    end
    one.is_of_step, one.is_unchecked = nil, nil
    if not one.holds then
      one.message, broken = printable.line(one.message), broken + 1
    end
  end
  return list, broken
end

--- Returns the value of an answer, or nil if its path does not exist.
---@param answer { bytes: string? }
---@return any
function replay.value_of(answer)
  if not answer.bytes then
    return nil
  end
  local ok, value, code = core.decode(answer.bytes)
  need(ok, value, code)
  if value == nil then
    return core.null
  end
  return value
end

--- Prints a value page by page, so that it need not fit into memory twice.
---@param self raft.state.Replay
---@param o raft.state.Options checked, with 'print'
---@param first raft.state.Answer has the first page
---@return integer cut how many tables were cut
function replay.print(self, o, first)
  local cut = first.cut or 0
  local function rest(number)
    local answer = replay.look(self, version.encode { rest = number })
    cut = cut + answer.cut
    return replay.value_of(answer)
  end
  local write = o.shown == "records" and text.print_lines or text.print
  write({ out = assert(o.print), rest = rest }, replay.value_of(first))
  return cut
end

---@param self raft.state.Replay
function replay.close(self)
  if self.replayer then
    self.replayer.machine:close()
  end
end

return replay
