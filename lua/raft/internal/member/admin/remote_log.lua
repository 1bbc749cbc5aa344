-- SPDX-License-Identifier: MIT
--
-- remote_log.lua - copies a snapshot and the entries after it from a member on
-- another computer, for the dry run of an upgrade and for luaraft state.
--
-- The copy can be used in place of a raft.inspect.Directory, but has only the
-- fields that are needed to replay the log. Errors are raised as a
-- raft.log_replay.Failure.

local core = require "raft.core"
local input = require "raft.internal.support.input"
local output = require "raft.internal.support.output"
local log_replay = require "raft.internal.member.log_replay"
local version = require "raft.internal.member.upgrade.version"

local remote_log = {}

local need = log_replay.need

local ANSWER_US = 60 * 1000 * 1000
local PAUSE_US = 20 * 1000
-- An offset beyond the end of any snapshot. A read at this offset tells the
-- member to close the snapshot file.
local PAST_THE_END = math.floor(2 ^ 50)

---@class raft.admin.RemoteLog: raft.inspect.Directory
---@field connection raft.admin.Connection
---@field parts { first: integer, last: integer, path: string }[] files with
--- entries, in the order of the log
---@field on_copy fun(piece: string)? gets each piece of a snapshot
local Log = {}
Log.__index = Log

-- Sends a request, and retries while the member answers "overloaded".
---@param self { connection: raft.admin.Connection }
---@param method string
---@param params table
---@return any answer nil: the member does not have the snapshot or entry
local function ask(self, method, params)
  local ends = core.now() + ANSWER_US
  while true do
    local ok, answer, code = self.connection:ask(method, params, ANSWER_US)
    if ok or code == "not_found" then
      return ok and answer
    end
    need(code == "overloaded" and core.now() < ends, answer, code)
    core.poll({}, {}, PAUSE_US)
  end
end

---@param answer any the result of ask
---@return any answer
local function still_there(answer)
  return need(answer, "the member has removed a part of its log during the"
    .. " copy: try again", "busy")
end

---@param path string
---@param chunks string[]|fun(): string?
local function write(path, chunks)
  local ok, message = output.write(path, "own", chunks)
  need(ok, message, "io")
end

-- Copies the newest snapshot at or before the index 'highest', provided that
-- the member still has the entries that follow the snapshot.
---@param self raft.admin.RemoteLog
---@param highest integer
---@return integer? index the snapshot's index; 0 if there is no snapshot but
--- the log begins at entry 1; nil if entries are missing
local function copy_snapshot(self, highest)
  local opened, offset = ask(self, "open_snapshot", { highest }), 0
  if not opened then
    return ask(self, "read_log", { 1 }) and 0
  elseif opened.index < self.log.base
     and not ask(self, "read_log", { opened.index + 1 }) then
    ask(self, "backup_read", { opened.index, PAST_THE_END })
    return nil
  end
  write(("%s/snapshot-%016.0f"):format(self.dir, opened.index), function()
    local part = still_there(ask(self, "backup_read", { opened.index, offset }))
    offset = offset + #part
    if self.on_copy then
      self.on_copy(part)
    end
    return part ~= "" and part or nil
  end)
  table.insert(self.snapshots, 1, opened)
  return opened.index
end

-- Copies the entries between the index 'base' (exclusive) and the oldest entry
-- that has already been copied. The first call copies up to self.log.last.
---@param self raft.admin.RemoteLog
---@param base integer
---@return integer commands how many commands were copied
local function copy_entries(self, base)
  local first, position, commands = base + 1, 1, 0
  while first <= self.log.base do
    local entries = still_there(ask(self, "read_log", { first }))
    local part = { first = first,
      last = math.min(first + #entries - 1, self.log.base),
      path = ("%s/entries-%.0f"):format(self.dir, first) }
    for i = 1, part.last - first + 1 do
      local entry = core.survey_entry(entries[i])
      need(entry.intact, ("entry %.0f does not match its checksum"):format(
        first + i - 1), "corrupt")
      if entry.kind == "command" then
        commands = commands + 1
      end
    end
    write(part.path, { version.encode(entries) })
    table.insert(self.parts, position, part)
    first, position = part.last + 1, position + 1
  end
  self.log.base = base
  return commands
end

--- Calls fn(record) for the copied entries in a range of indexes.
---@param range { from: integer, to: integer }
---@param fn fun(record: table)
---@return true
function Log:each(range, fn)
  for _, part in ipairs(self.parts) do
    local from = math.max(part.first, range.from)
    local to = math.min(part.last, range.to)
    if from <= to then
      local entries = version.decode(assert(input.read(part.path)))
      for index = from, to do
        fn(core.survey_entry(entries[index - part.first + 1]))
      end
    end
  end
  return true
end

--- Returns the indexes of the member's snapshots after which its log lacks no
--- entry, like log_replay.starts.
---@param status table the member's status
---@return integer[]
function Log:starts(status)
  local starts, index = {}, status.snapshot_index
  -- After a restart, the files reach further back than log_base.
  local function reaches(start)
    return start >= status.log_base or ask(self, "read_log", { start + 1 })
  end
  while index > 0 and reaches(index) do
    table.insert(starts, 1, index)
    local earlier = ask(self, "open_snapshot", { index - 1 })
    if not earlier then
      break
    end
    index = earlier.index
    ask(self, "backup_read", { index, PAST_THE_END })
  end
  if reaches(0) then
    table.insert(starts, 1, 0)
  end
  return starts
end

--- Returns the last entry whose time is before 'time_us', by bisection.
---@param time_us number
---@param low integer the lowest result
---@return integer index
function Log:last_before(time_us, low)
  local high = self.log.last
  while low < high do
    local middle = math.ceil((low + high) / 2)
    local entries = still_there(ask(self, "read_log", { middle }))
    if core.survey_entry(entries[1]).time < time_us then
      low = middle
    else
      high = middle - 1
    end
  end
  return low
end

--- Extends the copy back to the member's next older snapshot, if it can.
function Log:copy_earlier()
  local start = self.log.base > 0 and copy_snapshot(self, self.log.base - 1)
  if start then
    copy_entries(self, start)
  end
end

--- Copies one of those snapshots, and the entries after it.
---@param start integer
function Log:copy_from(start)
  if start > 0 then
    still_there(copy_snapshot(self, start) == start)
  end
  copy_entries(self, start)
end

--- Begins a copy, which ends at the last entry that the member has applied.
---@param connection raft.admin.Connection
---@param dir string an empty directory for the files
---@param status table the member's status
---@return raft.admin.RemoteLog
function remote_log.open(connection, dir, status)
  local last = math.max(math.min(status.applied, status.stable),
    status.snapshot_index)
  return setmetatable({ connection = connection, dir = dir,
    snapshots = {}, parts = {}, survey = need(core.survey(dir)),
    log = { cluster = status.cluster_id, base = last, last = last } }, Log)
end

--- Copies the member's newest snapshot and the entries after it into 'dir'.
--- If these have too few commands, the copy begins at the previous snapshot.
---@param connection raft.admin.Connection
---@param dir string an empty directory for the files
---@param commands integer how many of the latest commands are wanted
---@return raft.admin.RemoteLog
function remote_log.copy(connection, dir, commands)
  local self = remote_log.open(connection, dir,
    ask({ connection = connection }, "status", {}))
  local newest = still_there(copy_snapshot(self, self.log.last))
  if copy_entries(self, newest) < commands then
    self:copy_earlier()
  end
  return self
end

return remote_log
