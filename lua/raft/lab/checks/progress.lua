-- SPDX-License-Identifier: MIT
--
-- progress.lua - looks for the reason why a cluster does not recover after the
-- faults have ended.

local on = {}

-- The course asks for election timeouts of at least 150 ms and heartbeats at
-- least every 50 ms. This time lies between the two.
local SOON_US = 100000
local LONG_US = 2000000 -- more than any election timeout
local REJECTIONS_MAX = 10

local function check_campaign(run, member)
  local before, own, kept = member.before, member.own, run.kept
  local leader = run.leaders[before.term]
  leader = leader and run.members[leader.id]
  if before.role == "leader" then
    run:report("only_silence_starts_election", member, "leads term %d, and"
      .. " starts an election", before.term)
  elseif own.heard_at and run.now - own.heard_at < SOON_US then
    run:report("only_silence_starts_election", member, "starts an election %d"
      .. " ms after an append from its leader",
      math.floor((run.now - own.heard_at) / 1000))
  elseif leader and leader.role == "leader" and leader.term == before.term
         and run.now - (leader.own["sent " .. member.id] or 0) > SOON_US then
    run:report("leader_sends_heartbeats", leader, "leads term %d, but has sent"
      .. " member %d no append for more than 100 ms", leader.term, member.id)
  elseif kept.campaign_at == run.now then
    run:report("random_timeouts", member, "starts the election of term %d in"
      .. " the same microsecond as member %d", member.term, kept.candidate)
  end
  kept.campaign_at, kept.candidate = run.now, member.id
end

local function check_candidate(run, member)
  local votes = member.own.votes or {}
  local has_won, who = run.is_majority(run:voters(member.log, #member.log),
    function(id) return votes[id] end)
  if not has_won then
    return
  end
  run:report("majority_wins", member, "has the vote of %s in term %d, which"
    .. " is a majority, but stays a candidate", who, member.term)
  local kept = member.kept
  if kept.majority_term ~= member.term then -- Script:elect reads this count
    kept.majority_term, kept.majorities = member.term,
      (kept.majorities or 0) + 1
  end
end

local function note_answer(run, member, message, from)
  local key = "rejections " .. from
  local count = message.success and 0 or (member.own[key] or 0) + 1
  member.own[key] = count
  if count > REJECTIONS_MAX and member.own["previous " .. from] then
    local previous = member.own["previous " .. from]
    run:report(previous <= member.base and member.base > 0 and "send_snapshot"
      or "retry_rejected", member, "sends member %d appends with prev_index ="
      .. " %d again and again, and each is rejected", from, previous)
  end
end

function on.turn(run, member, event)
  local message, own = event.message, member.own
  local is_current = message and message.term == member.term
  own.asked_at = event.request and run.now or own.asked_at
  own.active_at = own.active_at or run.now
  if member.term > member.before.term or not own.term_at then
    own.term_at = run.now
  end
  if member.term > member.before.term and member.vote == member.id
     and event.input ~= "start" then
    own.active_at = run.now
    check_campaign(run, member)
  end
  if member.role == "candidate" then
    check_candidate(run, member)
  elseif is_current and message.type == "append" then
    own.heard_at = run.now
  elseif is_current and message.type == "append_result" then
    note_answer(run, member, message, event.from)
  end
  if message and message.type == "vote" and message.term >= member.term
     and (not member.vote or message.term > member.term)
     and own[message.term .. " " .. event.from].is_fresh
     and member.role ~= "leader" and run.now - (own.heard_at or 0) > LONG_US
  then
    run:report("grant_first_vote", member, "has not voted in term %d, but does"
      .. " not vote for member %d", message.term, event.from)
  end
end

function on.send(run, member, event)
  local message, own = event.message, member.own
  if message.type ~= "vote_result" or message.granted then
    own.active_at = run.now -- a refused vote restarts no election timeout
  end
  if message.type == "append" or message.type == "snapshot" then
    local key = "previous " .. event.to
    if own[key] ~= message.prev_index then
      own["rejections " .. event.to] = 0
    end
    own["sent " .. event.to], own[key] = run.now, message.prev_index
  end
end

-- ---- at the end of the run --------------------------------------------------

local function check_followers(run, leader, voters)
  for _, id in ipairs(voters) do
    local member, last = run.members[id], #leader.log
    if last > 0 and not run.is_same(member.log[last], leader.log[last]) then
      return run:report(#member.log < leader.base and "send_snapshot"
        or "send_missing_entries", member, "never gets entry %d from its"
        .. " leader, member %d", last, leader.id)
    elseif member.commit < leader.commit then
      return run:report("learn_commit", member, "stays at commit = %d, while"
        .. " its leader has commit = %d", member.commit, leader.commit)
    end
  end
end

local function check_leader(run, leader)
  local last, acks = #leader.log, leader.own.acks or {}
  local voters = run:voters(leader.log, last)
  local is_replicated, who = run.is_majority(voters, function(id)
    return id == leader.id or (acks[id] or 0) >= last
  end)
  if is_replicated and leader.commit < last
     and leader.log[last].term == leader.term then
    run:report("commit_when_replicated", leader, "stays at commit = %d,"
      .. " although entry %d of its term is on %s", leader.commit, last, who)
  elseif leader.commit == last and last > 0 and run.kept.calls
         and run.now - (run.kept.answered_at or 0) > LONG_US
         and run.now - (leader.own.asked_at or 0) < 2 * LONG_US then
    run:report("answer_clients", leader, "has committed all its entries, but"
      .. " does not answer the client")
  end
  check_followers(run, leader, voters)
end

function on.progress(run)
  local leader, idle
  for _, member in ipairs(run.members) do
    if member.role == "leader" and member.term >= (leader or member).term then
      leader = member
    elseif member.role == "candidate" then
      check_candidate(run, member)
    end
  end
  for _, id in ipairs(run.options.voters or run.everyone) do
    local member = run.members[id]
    if (member.own.active_at or 0) < run.now - LONG_US then
      idle = idle or member
    end
  end
  if not leader and idle then
    run:report("timeout_starts_election", idle, "is a %s without a leader, and"
      .. " has asked for no vote for more than 2 s", idle.role)
  elseif leader and run.now - leader.own.term_at > LONG_US then
    check_leader(run, leader)
  end
end

return { stage = 1, on = on }
