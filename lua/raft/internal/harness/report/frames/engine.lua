-- SPDX-License-Identifier: MIT
--
-- engine.lua - says what a member of luaraft did in one step, and why.
--
-- Each describer takes the event and the member before and after it. It returns
-- a sentence, or nil if it does not apply, and whether the step is routine.

local member = require "raft.internal.harness.report.frames.member"
local words = require "raft.internal.harness.report.frames.words"

local engine = {}

local term_at = member.term_at

-- ---- elections --------------------------------------------------------------

local function why_behind(event, before)
  local asked, local_term = event.content, term_at(before, before.last)
  if not (asked and local_term) then
    return "the candidate's log is behind its own"
  elseif asked.last_term ~= local_term then
    return ("its log ends in term %d, the candidate's in term %d")
      :format(local_term, asked.last_term)
  end
  return ("both logs end in term %d, but its own at index %d and the"
    .. " candidate's at %d"):format(local_term, before.last, asked.last)
end

local function why_refused(event, before, reason)
  if reason == "the candidate's log is behind" then
    return why_behind(event, before)
  elseif reason == "already voted for another member" then
    return before.vote > 0 and ("it has voted for %d in term %d"):format(
      before.vote, before.term)
      or ("term %d has a leader already"):format(before.term)
  elseif reason == "the leader is alive" then
    return before.role == "leader" and "it is the leader itself"
      or ("it has just heard from leader %d"):format(before.leader)
  elseif reason == "the candidate's term is old" then
    return ("it is in term %d already"):format(before.term)
  end
  return reason
end

local function of_vote(event, before, after)
  local fields = (event.records["raft.vote"] or {}).fields
  local is_trial = event.received and event.received.kind == "pre_vote"
  if not fields then
    return nil
  elseif not fields.granted then
    return ("%d refuses %d its %s: %s"):format(after.id, fields["for"],
      is_trial and "pre-vote" or "vote",
      why_refused(event, before, fields.reason))
  elseif is_trial then
    return ("%d would vote for %d: it hears no leader, and the log of %d is"
      .. " not behind its own"):format(after.id, fields["for"], fields["for"])
  end
  return ("%d votes for %d in term %d: it has voted for no other, and the log"
    .. " of %d is not behind its own"):format(after.id, fields["for"],
    after.term, fields["for"])
end

local function votes_of(event, before)
  local received = event.received
  return words.list((received and received.ok
    and member.with_vote(before, received.from)
    or before).votes)
end

local function why_follower(event, reason)
  if reason == "received a higher term" and event.received then
    return ("a message from %d has the higher term %d"):format(
      event.received.from, event.received.term)
  elseif reason == "found the leader of this term" and event.received then
    return ("%d leads term %d"):format(event.received.from, event.received.term)
  end
  return reason
end

local function of_role(event, before, after)
  local fields = (event.records["raft.role"] or {}).fields
  if not fields or before.role == "" then
    return nil
  elseif after.role == "pre_candidate" then
    return ("The election timer of %d runs out without word from a leader, so"
      .. " it asks who would vote for it (pre-vote)"):format(after.id)
  elseif after.role == "candidate" then
    return ("%d becomes a candidate in term %d and votes for itself: %s")
      :format(after.id, after.term, before.role == "pre_candidate"
        and votes_of(event, before) .. " would vote for it, a majority"
        or fields.reason)
  elseif after.role == "leader" then
    return ("%d becomes the leader of term %d: it has the votes of %s, a"
      .. " majority"):format(after.id, after.term, before.role == "candidate"
        and votes_of(event, before) or after.id)
  elseif before.role ~= "follower" then
    return ("%d %s: %s"):format(after.id, before.role == "leader"
      and "steps down" or "gives up its election",
      why_follower(event, fields.reason))
  end
end

local function of_vote_result(event, before, after)
  local received = event.received
  if not (received and received.kind:find "vote_result$") then
    return nil
  end
  local noun = received.kind == "vote_result" and "vote" or "pre-vote"
  if #after.votes > #before.votes then
    return ("%d has the %ss of %s, which is no majority yet"):format(after.id,
      noun, words.list(after.votes))
  elseif not received.ok and after.role:find "candidate$" then
    return ("%d does not get the %s of %d"):format(after.id, noun,
      received.from)
  end
  return ("%d no longer needs the %s of %d"):format(after.id, noun,
    received.from), after.term == before.term
end

-- ---- followers --------------------------------------------------------------

local function why_rejected(received, asked, before)
  local local_term = term_at(before, asked.previous)
  if received.term < before.term then
    return ("it is from term %d, and %d is in term %d"):format(received.term,
      before.id, before.term)
  elseif asked.previous > before.last then
    return ("it must follow entry %d, but the log of %d ends at %d"):format(
      asked.previous, before.id, before.last)
  elseif local_term and local_term ~= asked.previous_term then
    return ("its own entry %d is of term %d, the leader's of term %d"):format(
      asked.previous, local_term, asked.previous_term)
  end
end

local function of_append(event, before, after)
  local received, asked = event.received, event.content
  if not (received and asked and asked.previous) then
    return nil
  end
  local removed = member.first_removed(before, after)
  local why = why_rejected(received, asked, before)
  if removed then
    return ("%d discards %s: its entry %d is of term %d, but that of leader %d"
      .. " is of term %d"):format(after.id, words.entries(removed, before.last),
      removed, term_at(before, removed) or 0, received.from,
      term_at(after, removed) or received.term)
  elseif after.last > before.last then
    return ("%d appends %s from leader %d: their logs agree up to index %d")
      :format(after.id, words.entries(before.last + 1, after.last),
        received.from, before.last)
  elseif why then
    return ("%d rejects the %s of %d: %s"):format(after.id, received.kind,
      received.from, why)
  elseif after.commit > before.commit then
    return ("%d learns from leader %d that the log is committed up to index %d")
      :format(after.id, received.from, after.commit)
  elseif after.leader ~= before.leader then
    return ("%d learns that %d leads term %d"):format(after.id, received.from,
      after.term)
  elseif received.entries then
    return ("%d has these entries from %d already"):format(after.id,
      received.from), after.term == before.term
  end
  return ("%d hears from leader %d and restarts its election timer"):format(
    after.id, received.from), true
end

-- ---- leaders ----------------------------------------------------------------

local function peer_of(leader, id)
  for _, peer in ipairs(leader.peers) do
    if peer.id == id then
      return peer
    end
  end
  return { next = 0, match = 0 }
end

-- Lists the voters of which a leader knows that they have stored an entry.
local function holders(leader, index, voters)
  local ids = {}
  for _, id in ipairs(voters or leader.voters) do
    ids[#ids + 1] = (id == leader.id and leader.durable
      or peer_of(leader, id).match) >= index and id or nil
  end
  return ids
end

local function is_voter(leader, id)
  for _, voters in ipairs { leader.voters, leader.outgoing } do
    for _, voter in ipairs(voters) do
      if voter == id then
        return true
      end
    end
  end
  return false
end

-- A commit may append the next configuration, so the voters are those before.
local function of_commit(_, before, after)
  if after.role ~= "leader" or after.commit <= before.commit then
    return nil
  end
  local new = words.list(holders(after, after.commit, before.voters))
  local who = #before.outgoing == 0 and ("a majority (%s) has"):format(new)
    or ("majorities of the old voters (%s) and of the new ones (%s) have")
      :format(words.list(holders(after, after.commit, before.outgoing)), new)
  return ("%d commits %s: %s stored entry %d, of term %d"):format(after.id,
    words.entries(before.commit + 1, after.commit), who, after.commit,
    term_at(after, after.commit) or after.term)
end

local function of_append_result(event, before, after)
  local received = event.received
  if not (received and received.kind == "append_result") then
    return nil
  elseif after.role ~= "leader" or received.term < after.term then
    return ("%d ignores the answer of %d: it does not lead term %d any more")
      :format(after.id, received.from, received.term), received.quiet
  end
  local peer = peer_of(after, received.from)
  local index, ids = peer.match, holders(after, peer.match)
  if not received.ok then
    return ("%d learns that the log of %d does not match, and goes back to"
      .. " find where they agree"):format(after.id, received.from)
  elseif index == peer_of(before, received.from).match
         or index <= math.max(after.commit, 1) then -- all begin with entry 1
    return ("%d hears that %d has stored the log up to index %d"):format(
      after.id, received.from, index), true
  elseif not is_voter(after, received.from) then
    return ("%d hears that %d has stored entry %d, but %d is no voter"):format(
      after.id, received.from, index, received.from)
  elseif #ids * 2 > #after.voters and term_at(after, index) ~= after.term then
    return ("%d does not commit entry %d, although a majority (%s) has stored"
      .. " it: it is of term %d, not of the leader's term %d"):format(after.id,
      index, words.list(ids), term_at(after, index) or 0, after.term)
  elseif term_at(after, index) ~= after.term then
    return ("%d hears that %d has stored entry %d, but it counts copies only"
      .. " for entries of its own term %d"):format(after.id, received.from,
      index, after.term)
  end
  return ("%d hears that %d has stored entry %d; it is not committed before a"
    .. " majority%s has"):format(after.id, received.from, index,
    #after.outgoing > 0 and " of the old and of the new voters" or "")
end

local function of_new_entries(event, before, after)
  local entry = event.frame.entries and event.frame.entries[1]
  if not entry or after.last <= before.last then
    return nil
  elseif entry.kind == "configuration" then
    return ("%d appends entry %d, which makes %s the voters%s"):format(after.id,
      entry.index, words.list(after.voters), #after.outgoing > 0
        and " together with the old ones (joint consensus)" or "")
  end
  return ("%d appends %s as entry %d of term %d"):format(after.id,
    entry.kind == "command" and "“" .. entry.text .. "”"
      or ("a %s entry"):format(entry.text), entry.index, entry.term),
    entry.kind == "tick"
end

-- ---- disks, snapshots and the rest ------------------------------------------

local function of_process(event, before, after)
  local stop, install = event.records["sim.stop"], event.records["raft.install"]
  if stop then
    return ("%d stops: %s"):format(after.id, stop.fields.code)
  elseif event.records["replica.opened"] then
    return ("%d is a follower in term %d; its log ends at index %d%s"):format(
      after.id, after.term, after.last, after.vote > 0
        and (", and it remembers its vote for %d"):format(after.vote) or "")
  elseif install then
    return ("%d installs a snapshot up to index %d from %d, whose log no longer"
      .. " has these entries"):format(after.id, install.fields.index,
      install.fields.from)
  elseif after.base > before.base then
    return ("%d removes its log up to index %d, which a snapshot replaces")
      :format(after.id, after.base)
  elseif event.records["replica.link_down"] and before.timer and after.timer
         and after.timer[2] < before.timer[2] then
    return ("%d shortens its election timer: the leader's host refuses"
      .. " connections, so the leader is gone"):format(after.id)
  end
end

local SENDS = {
  pre_vote = "The election timer of %d runs out again, so it asks %s once more",
  vote = "%d has synced its term and its own vote, and asks %s for votes",
  vote_result = "%d has synced its term and vote, and only now answers %s",
  append_result = "%d has synced its log, and only now answers %s",
  append = "%d sends entries to %s",
  heartbeat = "%d sends heartbeats to %s",
  timeout_now = "%d tells %s to start an election at once",
  snapshot = "%d sends its snapshot to %s, because its log lacks older entries",
  read = "%d asks leader %s up to which index it must apply before a read",
  read_result = "%d tells %s up to which index it must apply before a read",
}

local function of_sent(event, _, after)
  local first, ids, is_listed = nil, {}, {}
  for _, sent in ipairs(event.frame.sent or {}) do
    first = (not first or first.quiet and not sent.quiet) and sent
      or first
  end
  for _, sent in ipairs(event.frame.sent or {}) do
    if sent.kind == first.kind and not is_listed[sent.to] then
      ids[#ids + 1], is_listed[sent.to] = sent.to, true
    end
  end
  if first and SENDS[first.kind] then
    return SENDS[first.kind]:format(after.id, words.list(ids)), first.quiet
  end
end

local function of_progress(_, before, after)
  if after.term > before.term then
    return ("%d enters term %d"):format(after.id, after.term)
  elseif after.applied > before.applied then
    return ("%d applies %s to its machine"):format(after.id,
      words.entries(before.applied + 1, after.applied)), true
  elseif after.durable > before.durable then
    return ("%d has synced its log up to index %d"):format(after.id,
      after.durable), true
  end
end

-- The first that applies is used.
local DESCRIBERS = { of_process, of_vote, of_role, of_append, of_commit,
  of_new_entries, of_vote_result, of_append_result, of_sent, of_progress }

--- Describes what a member did.
---@param event FrameEvent
---@param before FrameMember
---@param after FrameMember
---@return string? sentence
---@return boolean? is_quiet
function engine.describe(event, before, after)
  for _, describer in ipairs(DESCRIBERS) do
    local text, is_quiet = describer(event, before, after)
    if text then
      return text, is_quiet
    end
  end
end

return engine
