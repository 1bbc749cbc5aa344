-- SPDX-License-Identifier: MIT
--
-- invariants.lua - prints a broken invariant after a typed command. Members
-- never check invariants, so this replays the leader's log, as 'state' does.

local player = require "raft.upgrade.player"
local printable = require "raft.support.printable"
local replay = require "raft.state.replay"
local source = require "raft.state.source"

local invariants = {}

local BYTES_MAX = 16 * 1024 * 1024 -- of the machine's memory
local SNAPSHOT_GROWTH = 8 -- when it is restored
local SECONDS_MAX = 0.5 -- of CPU time
local TOO_COSTLY = {}

-- Returns the first complaint about the entries that are not checked yet.
local function find_broken(session, run, dir)
  local ends = os.clock() + SECONDS_MAX
  local function limit(bytes)
    if bytes > BYTES_MAX or os.clock() > ends then
      error(TOO_COSTLY)
    end
  end
  local options = { dir = dir,
    on_load = function(bytes) limit(bytes * SNAPSHOT_GROWTH) end }
  source.open(run.source, options)
  local from = math.max(session.checked, run.source.starts[1])
  local last = run.source.present
  replay.start(run, options, from, last)
  local function before_entry()
    limit(run.player.machine:status().bytes)
    if run.player.index >= from then
      run.player.machine:watch(true)
    end
  end
  before_entry()
  replay.advance(run, last, before_entry)
  session.checked = last
  return run.player.machine:broken()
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
  local run = { source = {}, remarks = {} }
  local ok, result = pcall(find_broken, session, run, leader.dir)
  replay.close(run)
  source.close(run.source)
  if ok and result then
    session.terminal:say("invariant: %s", printable.line(result))
  elseif result == TOO_COSTLY then
    session.checked = nil
    session.terminal:say("invariants are no longer checked here, since that"
      .. " takes too long; use luaraft state --check")
  elseif not ok and not player.is_failure(result) then
    error(result, 0)
  end
end

return invariants
