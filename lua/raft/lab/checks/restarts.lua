-- SPDX-License-Identifier: MIT
--
-- restarts.lua - checks that a member keeps its promises across a restart.
--
-- A message is a promise from the moment it leaves: a granted vote promises the
-- term and the vote, an acknowledgement the term and the entries, and an append
-- the leader's term, its own vote and the copies that it has counted. An answer
-- to a client promises those copies too.

local on = {}

local function promise(member, term, vote)
  local kept = member.kept
  if term > (kept.term or 0) then
    kept.term, kept.vote = term, nil
  end
  if term == kept.term then
    kept.vote = vote or kept.vote
  end
end

-- A candidate that has lost its term may campaign in it again, and count the
-- votes of the first time. These were granted for the log that it had then.
local function check_request(run, member, message)
  local key = "asked " .. message.term
  local first = member.kept[key] or { term = message.last_term,
    index = message.last_index }
  member.kept[key] = first
  if message.last_term < first.term
     or message.last_term == first.term and message.last_index < first.index
  then
    run:report("log_survives_restart", member, "asks for votes in term %d"
      .. " again, but has lost entry %d, with which it has asked before",
      message.term, first.index)
  end
end

local function check_snapshot(run, member, message)
  local entry = member.log[message.last_index]
  if entry and entry.term ~= message.last_term then
    run:report("describe_snapshot", member, "sends a snapshot with last_index ="
      .. " %d and last_term = %d, but that entry has term %d",
      message.last_index, message.last_term, entry.term)
  end
end

function on.reply(_, member)
  local kept = member.kept
  kept.index = math.max(kept.index or 0,
    math.min(member.commit, member.own.counted or 0))
end

function on.send(run, member, event)
  local message, kept = event.message, member.kept
  if message.type == "vote" then
    check_request(run, member, message)
  elseif message.type == "snapshot" then
    check_snapshot(run, member, message)
  elseif message.type == "vote_result" and message.granted then
    promise(member, message.term, event.to)
  elseif message.type == "append_result" and message.success
         and message.match > 0 then
    promise(member, message.term)
    kept.index = math.max(kept.index or 0, message.match)
  elseif message.type == "append" then
    promise(member, message.term, member.id)
    kept.index = math.max(kept.index or 0,
      math.min(message.commit, member.own.counted or 0))
  end
end

-- Remembers which term comes before each entry, and returns the first entry
-- that follows another term than it did before.
local function first_misplaced(run, member)
  local parents, log = run.kept.parents or {}, member.log
  run.kept.parents = parents
  for index = math.max(member.changed or math.huge, 2), #log do
    local key, parent = index .. " " .. log[index].term, log[index - 1].term
    parents[key] = parents[key] or parent
    if parents[key] ~= parent then
      return index
    end
  end
end

local function check_start(run, member, misplaced)
  local kept, changed = member.kept, member.changed
  if member.term < (kept.term or 0) then
    run:report("term_survives_restart", member, "restarts in term %d, although"
      .. " it has %s in term %d", member.term, kept.vote == member.id and "led"
        or kept.vote and "voted" or "acknowledged entries", kept.term)
  elseif member.term == kept.term and kept.vote and member.vote ~= kept.vote
  then
    run:report("vote_survives_restart", member, "restarts with vote = %s,"
      .. " although it has voted for member %d in term %d",
      tostring(member.vote), kept.vote, kept.term)
  elseif changed and changed <= (kept.index or 0) then
    run:report("log_survives_restart", member, "restarts without its entry %d,"
      .. " although it has vouched for the entries up to %d", changed,
      kept.index)
  elseif misplaced then
    run:report("log_survives_restart", member, "restarts with an entry %d of"
      .. " term %d that does not belong after its entry %d", misplaced,
      member.log[misplaced].term, misplaced - 1)
  end
end

function on.turn(run, member, event)
  local kept = member.kept
  local misplaced = member.changed and first_misplaced(run, member)
  if event.input == "start" then
    check_start(run, member, misplaced)
  end
  if member.changed and kept.index then -- a later leader has released it
    kept.index = math.min(kept.index, member.changed - 1)
  end
end

return { stage = 6, on = on }
