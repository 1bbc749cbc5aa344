-- SPDX-License-Identifier: MIT
--
-- checks.lua - prints a broken invariant, or why the state cannot be saved,
-- after a typed command. Members never check invariants and rarely save, so
-- this keeps a copy of the machine, and applies the leader's new entries to it.
--
-- What it prints does not change the exit code, even under --strict.

local core = require "raft.core"
local log_replay = require "raft.internal.member.log_replay"
local printable = require "raft.internal.support.printable"
local replay = require "raft.internal.member.state.replay"
local source = require "raft.internal.member.state.source"

local checks = {}

local BYTES_MAX = 16 * 1024 * 1024 -- of the machine's memory, or its snapshot
local QUICK_BYTES = 4 * 1024 * 1024 -- saving takes about 10 ms
local SNAPSHOT_GROWTH = 8 -- when it is restored
local SECONDS_MAX = 0.5 -- of CPU time
local TOO_COSTLY = {}
local UNSTORABLE = "the state cannot be saved: %s\n(backups and upgrades now"
  .. " fail: fix the file, and type :reset)"

-- Raises TOO_COSTLY beyond BYTES_MAX, or after the CPU time 'ends'.
local function limit(bytes, ends)
  if bytes > BYTES_MAX or os.clock() > ends then
    error(TOO_COSTLY)
  end
end

-- Restores the copy from a snapshot, before the first unchecked entry if the
-- log still has that.
local function start_copy(session, dir, ends)
  local copy = { source = {}, remarks = {} }
  local options = { dir = dir,
    on_load = function(bytes) limit(bytes * SNAPSHOT_GROWTH, ends) end }
  session.copy = copy
  source.open(copy.source, options)
  replay.start(copy, options, math.max(session.checked, copy.source.starts[1]),
    copy.source.present)
end

-- Returns the leader's last applied entry, once that can be read from its disk.
local function last_applied(session, leader)
  local last
  return log_replay.need(session.members:await(function()
    local status = log_replay.need(leader:status(),
      "the leader does not respond")
    last = last or status.applied
    return status.stable >= last and last
  end), "the leader's log cannot be read")
end

-- Returns the first complaint about the entries that are not checked yet.
local function find_broken(session, leader)
  local ends, last = os.clock() + SECONDS_MAX, last_applied(session, leader)
  if not session.copy then
    start_copy(session, leader.dir, ends)
  end
  local replayer = assert(session.copy.replayer)
  replayer.machine:forget() -- the complaint of the last call
  while replayer.index < last do
    local entries = leader:operate("read_log", { replayer.index + 1 })
    for _, bytes in ipairs(log_replay.need(entries,
      "the log cannot be read")) do
      if replayer.index >= session.checked and session.handlers.has_invariants
      then
        replayer.machine:watch(true)
      end
      replayer:apply(core.survey_entry(bytes))
      limit(replayer.machine:status().bytes, ends)
    end
  end
  session.checked = math.max(session.checked, replayer.index)
  return replayer.machine:broken()
end

-- Takes a snapshot of the copy. Of several failures in a row, only the first is
-- printed, since later commands merely move the value.
local function check_saving(session)
  local ends = os.clock() + SECONDS_MAX
  local ok, failure = pcall(log_replay.save, session.copy.replayer.machine,
    function(bytes) limit(bytes, ends) end)
  if not ok and not log_replay.is_failure(failure) then
    error(failure, 0)
  elseif not ok and not session.is_unstorable then
    ---@cast failure raft.log_replay.Failure
    session.terminal:say(UNSTORABLE, printable.line(failure.message))
  end
  session.is_unstorable = not ok
  limit(0, ends)
end

local function check(session, leader, is_idle)
  local broken = find_broken(session, leader)
  if broken then
    session.terminal:say("invariant: %s", printable.line(broken))
  end
  if is_idle or session.copy.replayer.machine:status().bytes <= QUICK_BYTES then
    check_saving(session)
  else
    session.is_saving_due = true
  end
end

--- Discards the copy of the machine. The next check makes a new one.
---@param session raft.dev.Session
function checks.close(session)
  if session.copy then
    replay.close(session.copy)
    source.close(session.copy.source)
    session.copy = nil
  end
end

--- Checks the entries since the last call. If the log cannot be read just now,
--- the next call checks them. A large state is saved only once no line waits,
--- so that a script does not pay for that at each of its lines.
---@param session raft.dev.Session
---@param is_idle boolean? no line waits
function checks.run(session, is_idle)
  session.is_saving_due = false
  local leader = session.checked and session.members:leader()
  if not leader then
    return
  end
  local had_copy = session.copy ~= nil
  local ok, result = pcall(check, session, leader, is_idle)
  if not ok then
    checks.close(session)
  end
  if result == TOO_COSTLY then
    session.checked = nil
    session.terminal:say("snapshots and invariants are no longer checked here,"
      .. " since that takes too long; use luaraft snapshot and luaraft state"
      .. " --check")
  elseif not ok and not log_replay.is_failure(result) then
    error(result, 0)
  elseif not ok and had_copy then -- a snapshot may have replaced its next entry
    checks.run(session, is_idle)
  end
end

return checks
