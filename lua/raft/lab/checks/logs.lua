-- SPDX-License-Identifier: MIT
--
-- logs.lua - checks the rules of replication. A follower's log is compared with
-- the log of the leader of its term.

local on = {}

-- Returns the entry that a member had at an index before its latest turn.
local function old_entry(member, index)
  return member.removed[index]
    or index <= member.before.last and member.log[index] or nil
end

-- Returns how the log before the turn differs from an append's previous entry,
-- or nil if it has that entry.
local function mismatch(member, message)
  local index = message.prev_index
  local old = old_entry(member, index)
  if index <= member.before.base or old and old.term == message.prev_term then
    return nil
  end
  return ("an append with prev_index = %d and prev_term = %d, although %s")
    :format(index, message.prev_term,
      old and ("its own entry %d has term %d"):format(index, old.term)
      or ("its log ends at index %d"):format(member.before.last))
end

local function check_leader(run, member)
  for index = member.before.last + 1, #member.log do
    if member.log[index].term ~= member.term then
      run:report("append_commands", member, "leads term %d, but appends entry"
        .. " %d with term %d", member.term, index, member.log[index].term)
    end
  end
end

local function check_follower(run, member, message, led)
  local first, log = member.changed, member.log
  if run.is_same(member.removed[first], led[first]) then
    return run:report("truncate_only_conflicts", member, "removes or replaces"
      .. " entry %d, which its leader has too, at the %s from member %d", first,
      message.type, member.input.from)
  elseif not log[first] then
    return
  end
  local is_append = message.type == "append"
  local unchecked = is_append and mismatch(member, message)
  if unchecked then
    return run:report("check_previous_entry", member, "accepts %s", unchecked)
  end
  if is_append and first - 1 > math.max(message.prev_index, member.base)
     and not run.is_same(log[first - 1], led[first - 1]) then
    return run:report("remove_conflicts", member, "stores entry %d, but keeps"
      .. " its old entry %d of term %d before it", first, first - 1,
      log[first - 1].term)
  end
  for index = first, #log do
    if run.is_same(log[index], led[index]) then -- luacheck: ignore
    elseif index <= member.before.last and not member.removed[index] then
      return run:report("remove_conflicts", member, "replaces entry %d, but"
        .. " keeps its old entry %d of term %d", first, index, log[index].term)
    else
      return run:report("append_new_entries", member, "stores an entry at index"
        .. " %d that its leader does not have there%s", index, is_append
        and ("; the append has prev_index = %d and %d entries"):format(
          message.prev_index, #message.entries) or "")
    end
  end
end

function on.turn(run, member, event)
  local message, leader = event.message, run.leaders[member.term]
  if member.base > #member.log or member.base > member.commit
     and event.input ~= "start" and member.base > member.before.base then
    run:report("snapshot_only_committed", member, "has a snapshot up to index"
      .. " %d, but commit = %d", member.base, member.commit)
  elseif not member.changed or event.input == "start" then
    return
  elseif member.role == "leader" or member.before.role == "leader"
         and member.before.term == member.term then
    check_leader(run, member)
  elseif leader and message
         and (message.type == "append" or message.type == "snapshot") then
    check_follower(run, member, message, leader.log)
  else
    run:report("only_leader_appends", member, "changes its log at index %d as a"
      .. " %s, without an append from a leader", member.changed, member.role)
  end
end

local function check_append(run, member, message, to)
  local log, previous = run.leaders[message.term].log, message.prev_index
  local term = log[previous] and log[previous].term
  if previous ~= 0 and term ~= message.prev_term then
    return run:report("send_own_log", member, "sends member %d an append with"
      .. " prev_index = %d and prev_term = %d, but %s", to, previous,
      message.prev_term, term and "that entry has term " .. term
        or "its log has the indexes 1 to " .. #log)
  elseif run.stage >= 5 and message.commit > member.commit then
    return run:report("send_own_log", member, "sends commit = %d, but has"
      .. " commit = %d", message.commit, member.commit)
  end
  for i, entry in ipairs(message.entries) do
    if not run.is_same(log[previous + i],
        { term = entry.term, print = run.print(entry.command) }) then
      return run:report("send_own_log", member, "sends member %d an append with"
        .. " prev_index = %d, whose entries[%d] is not entry %d of its log", to,
        previous, i, previous + i)
    end
  end
end

-- Explains an acknowledgement of an entry that the follower does not share with
-- its leader.
local function report_match(run, member, match)
  local append = member.message
  append = append and append.type == "append" and append
  local covered = append and append.prev_index + #append.entries
  local unchecked = append and mismatch(member, append)
  if unchecked then
    run:report("check_previous_entry", member, "accepts %s", unchecked)
  elseif not append or match > covered then
    run:report("acknowledge_only_matches", member, "answers with match = %d%s,"
      .. " but does not share that entry with its leader", match,
      append and " to an append that ends at index " .. covered or "")
  elseif member.log[match] and run.stage >= 4 then
    run:report("remove_conflicts", member, "acknowledges entry %d, but keeps"
      .. " its own entry of term %d there", match, member.log[match].term)
  else
    run:report("append_new_entries", member, "acknowledges entry %d, but has"
      .. " not stored it; its log ends at index %d", match, #member.log)
  end
end

function on.send(run, member, event)
  local message = event.message
  local leader = run.leaders[message.term or false]
  if message.type == "append" then
    check_append(run, member, message, event.to)
  elseif message.type == "append_result" and message.success and leader
         and message.match > 0 and not run.is_same(member.log[message.match],
           leader.log[message.match]) then
    report_match(run, member, message.match)
  end
end

return { stage = 3, on = on }
