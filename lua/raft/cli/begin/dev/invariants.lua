-- SPDX-License-Identifier: MIT
--
-- invariants.lua - prints a broken invariant after a typed command. Members
-- never check invariants, so this keeps a copy of the machine, and applies the
-- leader's new entries to it.

local core = require "raft.core"
local player = require "raft.upgrade.player"
local printable = require "raft.support.printable"
local replay = require "raft.state.replay"
local source = require "raft.state.source"

local invariants = {}

local BYTES_MAX = 16 * 1024 * 1024 -- of the machine's memory
local SNAPSHOT_GROWTH = 8 -- when it is restored
local SECONDS_MAX = 0.5 -- of CPU time
local TOO_COSTLY = {}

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
  return player.need(session.members:await(function()
    local status = player.need(leader:status(), "the leader does not respond")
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
  local playing = assert(session.copy.player)
  playing.machine:forget() -- the complaint of the last call
  while playing.index < last do
    local entries = leader:operate("read_log", { playing.index + 1 })
    for _, bytes in ipairs(player.need(entries, "the log cannot be read")) do
      if playing.index >= session.checked then
        playing.machine:watch(true)
      end
      playing:apply(core.survey_entry(bytes))
      limit(playing.machine:status().bytes, ends)
    end
  end
  session.checked = math.max(session.checked, playing.index)
  return playing.machine:broken()
end

--- Discards the copy of the machine. The next check makes a new one.
---@param session raft.dev.Session
function invariants.close(session)
  if session.copy then
    replay.close(session.copy)
    source.close(session.copy.source)
    session.copy = nil
  end
end

--- Checks the entries since the last call. If the log cannot be read just now,
--- the next call checks them.
---@param session raft.dev.Session
function invariants.check(session)
  local leader = session.checked and session.handlers.has_invariants
    and session.members:leader()
  if not leader then
    return
  end
  local had_copy = session.copy ~= nil
  local ok, result = pcall(find_broken, session, leader)
  if not ok then
    invariants.close(session)
  end
  if ok and result then
    session.terminal:say("invariant: %s", printable.line(result))
  elseif result == TOO_COSTLY then
    session.checked = nil
    session.terminal:say("invariants are no longer checked here, since that"
      .. " takes too long; use luaraft state --check")
  elseif not ok and not player.is_failure(result) then
    error(result, 0)
  elseif not ok and had_copy then -- a snapshot may have replaced its next entry
    invariants.check(session)
  end
end

return invariants
