-- SPDX-License-Identifier: MIT
--
-- states.lua - compares the state of the replay across a restore, and with the
-- members. As in the simulator, the state is what digest() or snapshot()
-- returns, so a cache that they leave out may differ. Only the answers to
-- queries show that they leave out more than a cache.

local core = require "raft.core"
local explain = require "raft.internal.fuzz.compare.explain"
local log_replay = require "raft.internal.member.log_replay"
local version = require "raft.internal.member.upgrade.version"

local states = {}

---@class AuditDifference
---@field name string the simulator's name for the same check
---@field text string
---@field time integer? of the entry before the restore

local function sample(machine)
  return { digest = machine:digest(), state = machine:view "state" }
end

-- Says where two samples differ, if they do.
local function place_of(first, second)
  if not first.digest or not second.digest or first.digest == second.digest then
    return nil
  end
  local place
  if first.state and second.state then
    place = core.machine_difference(first.state, second.state)
  end
  return place or "the hashes differ"
end

-- No client has asked in this state, so the watcher must not see it. All errors
-- compare equal.
local function answer_to(replayer, query)
  replayer.machine:unwatch()
  local status, answer = replayer.machine:query(query.value,
    { index = replayer.index, time = query.time, client = query.client })
  replayer.machine:watch()
  return log_replay.need(status, answer) == "ok" and version.encode(answer)
end

-- Returns a function that says which answer has changed since, if any. A query
-- that changes its own answer proves nothing.
local function keep_answers(replayer, queries)
  local answers, steady = {}, {}
  for i, query in ipairs(queries) do
    answers[i] = answer_to(replayer, query)
  end
  for i, query in ipairs(queries) do
    steady[i] = answer_to(replayer, query) == answers[i]
  end
  local fields = queries[1] and replayer.machine:view "fields"
  return function()
    for i, query in ipairs(queries) do
      if steady[i] and answer_to(replayer, query) ~= answers[i] then
        local new_fields = replayer.machine:view "fields"
        local place = new_fields and fields
          and core.machine_difference(new_fields, fields)
        return ("the query %s has another answer%s"):format(
          explain.show(query.value), place and "; " .. place or "")
      end
    end
  end
end

--- Restores the machine of the replay from its own snapshot.
---@param replayer raft.log_replay.Replayer
---@param queries AuditQuery[] whose answers must stay
---@return AuditDifference?
function states.restore(replayer, queries)
  local machine = replayer.machine
  local changed_answer = keep_answers(replayer, queries)
  local ok, pieces = pcall(log_replay.save, machine)
  if not ok or not pieces then
    return nil -- the watcher has warned
  end
  local before = sample(machine)
  log_replay.need(machine:restore(pieces))
  local place = place_of(sample(machine), before) or changed_answer()
  if not place then
    return nil
  end
  return { name = "restored_state", text = ("after entry %.0f the restored"
    .. " state differs from that of which a snapshot was taken: %s"):format(
    replayer.index, place) }
end

-- Applies the entries that one of the logs has, up to the index 'last'.
local function advance(copy, logs, last)
  for _, log in ipairs(logs) do
    local to = math.min(log.last, last)
    if log.directory.log.base <= copy.index and copy.index < to then
      log_replay.each(log.directory, copy.index, to, function(entry)
        copy:apply(entry)
      end)
    end
  end
end

-- A file that a fault has damaged, or a member has removed, proves nothing.
local function compare_member(replayer, log, logs, options)
  local index = 0
  for _, start in ipairs(log_replay.starts(log.directory)) do
    if start <= replayer.index then
      index = start
    end
  end
  if index == 0 then
    return nil
  end
  local is_open, copy = pcall(log_replay.new, log.directory, index, options)
  if not is_open then
    return nil
  end
  local place
  if copy.stored and pcall(advance, copy, logs, replayer.index)
     and copy.index == replayer.index then
    place = place_of(sample(copy.machine), sample(replayer.machine))
  end
  copy.machine:close()
  if not place then
    return nil
  end
  return { name = "states_equal", text = ("after entry %.0f the state of member"
    .. " %d, from its snapshot of entry %.0f, differs from a replay of the log:"
    .. " %s"):format(copy.index, log.id, index, place) }
end

-- A query that fills a cache in the state has a warning of its own.
local function has_writing_query(machine)
  for _, note in ipairs(machine:notes() or {}) do
    if note.kind == "writes" then
      return true
    end
  end
  return false
end

--- Compares the replay with each member's newest snapshot plus the later
--- entries. Both are then at the same index, even if timers still fire.
---@param replayer raft.log_replay.Replayer
---@param logs { id: integer, last: integer, directory: table }[] oldest first
---@param options table for bare.open
---@return AuditDifference?
function states.compare_members(replayer, logs, options)
  if has_writing_query(replayer.machine) then
    return nil
  end
  for _, log in ipairs(logs) do
    local difference = compare_member(replayer, log, logs, options)
    if difference then
      return difference
    end
  end
  return nil
end

return states
