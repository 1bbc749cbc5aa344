-- SPDX-License-Identifier: MIT
--
-- source.lua - the snapshots and entries of a cluster, a directory or a backup,
-- and what is known about them. Nothing is written outside a temporary
-- directory.
--
-- A failure raises a raft.log_replay.Failure.

local backup = require "raft.backup"
local connection = require "raft.internal.member.admin.connection"
local core = require "raft.core"
local file_tree = require "raft.internal.support.file_tree"
local inspect = require "raft.inspect"
local output = require "raft.internal.support.output"
local log_replay = require "raft.internal.member.log_replay"
local progress = require "raft.internal.support.progress"
local remote_log = require "raft.internal.member.admin.remote_log"
local request = require "raft.internal.member.admin.request"

local source = {}

local need = log_replay.need

local ANSWER_US = 5 * 1000 * 1000
local CONFIRM_US = 2 * 1000 * 1000 -- for a leader to confirm, and for a sync
local PAUSE_US = 10 * 1000
local PART_BYTES = 1024 * 1024

---@class raft.state.Source
---@field directory raft.inspect.Directory
---@field copy_from fun(start: integer)? fetches the files that a replay needs
---@field scratch_dir string? temporary
---@field connection raft.admin.Connection?
---@field member integer
---@field starts integer[] ascending indexes of the snapshots from which the log
--- is whole; 0 stands for the state before entry 1
---@field present integer the entry to show if none is asked for
---@field last integer the last entry that is there
---@field committed integer entries up to this one are known to be committed
---@field is_stale boolean? the member runs, but no leader has confirmed that it
--- has every command that was acknowledged
---@field differs_from integer? the member runs, and its replay has differed
--- from this entry on

---@param self raft.state.Source
---@return string
local function make_dir(self)
  local dir, message = file_tree.temporary()
  self.scratch_dir = need(dir, message, "io")
  return self.scratch_dir
end

-- Returns the status of a member once its disk has every command that was
-- acknowledged before this call, or else after a short time.
---@param self raft.state.Source gets 'is_stale' and 'differs_from'
---@param ask raft.admin.Ask
---@return table? status
---@return string? message
---@return string? code
local function current_status(self, ask)
  local is_confirmed = ask("check_read", { false, "follower" }, CONFIRM_US)
  local ends, commit_index = core.now() + CONFIRM_US, nil
  while true do
    local ok, status, code = ask("status", {}, ANSWER_US)
    if not ok then
      return nil, status, code
    end
    commit_index = commit_index or status.applied
    if status.stable >= commit_index or core.now() > ends then
      self.is_stale = not is_confirmed or status.stable < commit_index
      self.differs_from = status.replay_differs_from
      return status
    end
    core.poll({}, {}, PAUSE_US)
  end
end

-- ---- a cluster --------------------------------------------------------------

-- Connects to the wanted member. That is the leader by default, but a
-- cluster without a leader has a state too.
local function find_member(o)
  local conn, message, code = request.find { to = o.to, tls = o.tls,
    member = o.member }
  if code == "not_leader" then
    for _, address in ipairs(o.to) do
      local any = connection.new(address, o.tls)
      local ok, now = any:ask("members", {}, CONFIRM_US)
      if ok then
        any.id = now.id
        return any
      end
    end
  end
  return need(conn, message, code)
end

local function open_cluster(self, o)
  self.connection = find_member(o)
  local status = need(current_status(self, function(...)
    return self.connection:ask(...)
  end))
  local log = remote_log.open(self.connection, make_dir(self), status)
  log.on_copy = progress.counter(o.on_step, "copied")
  self.directory, self.member, self.starts = log, status.id, log:starts(status)
  self.present, self.last = log.log.last, log.log.last
  self.committed = self.last -- a member sends only what it has applied
  function self.copy_from(start)
    log:copy_from(start)
  end
end

-- ---- a directory ------------------------------------------------------------

-- Nobody can replace the entries of the only voter.
local function is_only_voter(log)
  for _, member in ipairs(log.members or {}) do
    if member.id ~= log.member and (member.voter or member.outgoing) then
      return false
    end
  end
  return log.members ~= nil
end

-- A member that installs the leader's snapshot stores that file first, and
-- empties its log afterwards. Until then the log may hold any entries.
local function continues(directory, snapshot)
  local is_same = snapshot.index == directory.log.base
  if not is_same then
    need(directory:each({ from = snapshot.index, to = snapshot.index,
      raw = true }, function(entry)
      is_same = entry.term == snapshot.term
    end))
  end
  return is_same
end

local function open_directory(self, o)
  -- The status comes first: what is committed then is in the files later on.
  local status = current_status(self, function(...)
    return request.at(o.dir:find("/", 1, true) and o.dir or "./" .. o.dir, nil,
      ...)
  end)
  local ok, directory, code = inspect.open(o.dir)
  need(ok, directory, code)
  ---@cast directory raft.inspect.Directory
  local log, problem = directory.log, directory.problems[1]
  self.directory, self.member = directory, log.member
  if problem then
    need(nil, o.dir .. ": " .. problem.message, problem.code)
  end
  local newest = directory.snapshots[#directory.snapshots]
  self.starts, self.last = log_replay.starts(directory), log.last
  if newest and not continues(directory, newest) then
    self.starts, self.last = { newest.index }, newest.index
  end
  self.committed, self.present = newest and newest.index or 0, self.last
  if status then
    local function known(index)
      return math.max(math.min(index, status.stable, self.last), self.committed)
    end
    self.committed, self.present = known(status.commit), known(status.applied)
  elseif is_only_voter(log) and not directory.holder then
    self.committed = self.last
  end
end

-- ---- a backup ---------------------------------------------------------------

local function copy_file(file, path, on_copy)
  local from, problem = io.stdin, nil
  if file ~= "-" then
    from = need(io.open(file, "rb"),
      file .. ": expected a backup, found no such file", "not_found")
  end
  local ok, message = output.write(path, "own", function()
    local part
    part, problem = from:read(PART_BYTES)
    on_copy(part or "")
    return part
  end)
  if from ~= io.stdin then
    from:close()
  end
  need(not problem or nil, ("%s: %s"):format(file, tostring(problem)), "io")
  need(ok, message, "io")
end

-- A backup is a snapshot file, so a copy under that name makes a directory.
local function open_backup(self, o)
  local dir = make_dir(self)
  local path = dir .. "/backup"
  copy_file(o.backup, path, progress.counter(o.on_step, "copied"))
  local ok, info, code = backup.verify(path)
  if not ok then
    ---@cast info string
    need(nil, info:sub(1, #path) == path and o.backup .. info:sub(#path + 1)
      or info, code)
  end
  need(os.rename(path, ("%s/snapshot-%016.0f"):format(dir, info.index)),
    "cannot rename " .. path, "io")
  self.directory = { survey = need(core.survey(dir)),
    log = { cluster = info.cluster } }
  self.member, self.starts = info.member, { info.index }
  self.present, self.last, self.committed = info.index, info.index, info.index
end

--- Fills 'self'. The caller must call source.close, also after a failure.
---@param self table
---@param o raft.state.Options checked
function source.open(self, o)
  if o.to then
    open_cluster(self, o)
  elseif o.dir then
    open_directory(self, o)
  else
    open_backup(self, o)
  end
  need(self.starts[1], "no snapshot reaches the log", "corrupt")
end

--- Returns the last entry whose time is before 'time_us', but at least the
--- oldest start.
---@param self raft.state.Source
---@param time_us number
---@return integer index
function source.last_before(self, time_us)
  local directory, index = self.directory, self.starts[1]
  if self.copy_from then
    ---@cast directory raft.admin.RemoteLog
    return directory:last_before(time_us, index)
  elseif index < self.present then
    log_replay.each(directory, index, self.present, function(entry)
      if entry.time < time_us then
        index = entry.index
      end
    end)
  end
  return index
end

---@param self raft.state.Source
function source.close(self)
  if self.directory and self.directory.survey then
    self.directory.survey:close()
  end
  if self.connection then
    self.connection:close()
  end
  if self.scratch_dir then
    file_tree.remove(self.scratch_dir)
  end
end

return source
