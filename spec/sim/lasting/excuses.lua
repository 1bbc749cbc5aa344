-- SPDX-License-Identifier: MIT
--
-- excuses.lua - every case in which the scenario demands less than usual. A
-- passed seed says nothing about these cases, so keep each rule narrow.

local faults = require "spec.sim.lasting.faults"
local ids = require "spec.sim.lasting.ids"

local excuses = {}

local SYNC_STALL_MS = 1000 -- the default of the limit sync_stall
local TRANSFER_SYNC_MAX_MS = 450

-- ---- known limits of luaraft ----------------------------------------------

--- A witness does not forward. So calls fail if the clients reach neither the
--- leader nor a healthy server that has a link to it.
---@param run lasting.Run
---@return boolean
function excuses.only_a_witness_could_forward(run)
  local healthy = run:healthy(run.voters)
  return run.is_hidden[run.sim:leader()] == true
    and #healthy == 1 and healthy[1] == run.cluster.witness
end

--- A leader may stay while its machine keeps hanging for less than apply_stall,
--- and calls then fail.
---@param run lasting.Run
---@return boolean
function excuses.slow_leader_stays(run)
  for _, flap in ipairs(run.flaps) do
    if flap.id == run.sim:leader() and flap.fault == faults.HUNG_MACHINE then
      return true
    end
  end
  return false
end

--- Timeouts allow for round trips of up to 800 ms. A leader beyond that may
--- stay, and a preferred member beyond that may keep starting elections.
---@param run lasting.Run
---@return boolean
function excuses.leader_is_too_far(run)
  return run.has_slow_links[run.sim:leader()] == true
    or run.has_slow_links[run.cluster.preferred] == true
end

--- A voter with very slow links can win elections, but steps down before the
--- first answer arrives. If its only possible rival takes seconds to store its
--- own vote, that repeats without end, and nothing is committed.
---@param run lasting.Run
---@param terms integer how many have begun while the judge watched
---@param commits integer how many entries were committed meanwhile
---@return boolean
function excuses.far_voter_outruns_a_slow_one(run, terms, commits)
  local far = ids.filter(run.voters, function (id)
    return run.has_slow_links[id]
  end)
  if #far == 0 or terms <= 2 or commits > 0 then
    return false
  end
  local healthy = run:healthy(run.voters)
  local fast = ids.filter(healthy, function (id)
    return run.sync_ms[id] < SYNC_STALL_MS
  end)
  return #fast < #healthy and 2 * #fast <= #run.voters
end

--- A leader may answer disk_full before it hands over. So calls would fail each
--- time that a disk fills, and this fault never flaps.
---@param fault lasting.Fault
---@return boolean
function excuses.fails_calls_when_it_begins(fault)
  return fault == faults.FULL
end

--- A member whose syncs take over a second replaces no voter.
---@param run lasting.Run
---@param id integer
---@return boolean
function excuses.is_too_slow_for_a_seat(run, id)
  return run.sync_ms[id] >= SYNC_STALL_MS
end

--- Writes wait during a transfer, so it does not wait for a very slow disk.
---@param run lasting.Run
---@param id integer
---@return boolean
function excuses.is_too_slow_to_take_over(run, id)
  return run.sync_ms[id] > TRANSFER_SYNC_MAX_MS
end

--- The first elections allow only for the fastest majority. So the target of a
--- transfer can lose if a faulty voter leaves no majority without a slow disk.
---@param run lasting.Run
---@return boolean
function excuses.target_needs_a_slow_vote(run)
  local healthy = run:healthy(run.voters)
  local fast = ids.filter(healthy, function (id)
    return not excuses.is_too_slow_to_take_over(run, id)
  end)
  return #healthy < #run.voters and 2 * #fast <= #run.voters
end

--- A leader with slow syncs may hand over at any time. If every majority needs
--- a slow vote, the vote timeout then has to double a few times.
---@param run lasting.Run
---@param terms integer how many have begun while the judge watched
---@return boolean
function excuses.one_election_backed_off(run, terms)
  return terms <= 6 and excuses.target_needs_a_slow_vote(run)
end

--- The leader keeps only retained_entries for a member that gets a snapshot. So
--- a slow member may need one snapshot after another.
---@param run lasting.Run
---@param id integer? the new member
---@param installs integer snapshots that were installed during the request
---@return boolean
function excuses.is_outrun_by_compaction(run, id, installs)
  return id ~= nil and run.sync_ms[id] >= SYNC_STALL_MS and installs >= 3
end

--- A preferred member that keeps rebooting causes elections. So does any other
--- flapping member that wins one, and each election can end a request or the
--- wait for a spare.
---@param run lasting.Run
---@return boolean
function excuses.a_member_flaps(run)
  return #run.flaps > 0
end

--- A faulty preferred member that reaches a majority tries again every 40 s. If
--- it loses, a third term may pass before a server leads, as when a witness
--- wins the second.
---@param run lasting.Run
---@param terms integer how many have begun while the judge watched
---@return boolean
function excuses.preferred_has_lost_again(run, terms)
  return run.faults[run.cluster.preferred] ~= nil and terms <= 3
end

--- A transfer to a preferred member with a very slow disk may end before its
--- election, which then deposes the leader and fails. A third term follows if
--- the winner has a low priority. One comes first if the preferred member has
--- led until a sync stalled. All this can happen twice while the judge watches,
--- since a new leader tries again sooner, or tries another slow member.
---@param run lasting.Run
---@param terms integer how many have begun while the judge watched
---@return boolean
function excuses.preferred_campaigns_too_late(run, terms)
  local preferred = run.cluster.preferred
  return preferred ~= nil and terms <= 6
    and excuses.is_too_slow_to_take_over(run, preferred)
end

--- A witness has no machine. So it leads only until a server has caught up, and
--- replaces no server.
---@param run lasting.Run
---@param id integer
---@return boolean
function excuses.is_witness(run, id)
  return id == run.cluster.witness
end

--- A witness cannot check new code, so an upgrade needs a majority without it.
---@param run lasting.Run
---@return boolean
function excuses.too_few_check_code(run)
  local servers = ids.without(run:healthy(run.voters), run.cluster.witness)
  return 2 * #servers <= #run.voters
end

-- ---- what no cluster could promise ----------------------------------------

--- A faulty member may lead for as long as it serves the clients, but it may be
--- unable to reach the member that a request concerns.
---@param run lasting.Run
---@param leader integer?
---@return boolean
function excuses.leader_is_faulty(run, leader)
  return run.faults[leader] ~= nil
end

--- A faulty member may cause elections of its own during a transfer, or lack
--- the link over which the target needs its vote.
---@param run lasting.Run
---@return boolean
function excuses.a_member_is_faulty(run)
  return next(run.faults) ~= nil
end

--- The preferred member need not lead if it has no vote, or while a voter is
--- faulty, since it may then reach no majority.
---@param run lasting.Run
---@return boolean
function excuses.preferred_may_lose(run)
  return not ids.has(run.voters, run.cluster.preferred)
    or #run:healthy(run.voters) < #run.voters
end

--- If the leader gives seats to spares, the target of a transfer can lose its
--- vote after the operator has chosen it.
---@param run lasting.Run
---@param code string? the answer to the request
---@return boolean
function excuses.target_lost_its_seat(run, code)
  return run.cluster.swap_after_us ~= nil and code == "invalid"
end

--- A leader cannot tell a cut link from a member that is gone, so it may give
--- that member's seat to a spare.
---@param run lasting.Run
---@param id integer
---@return boolean
function excuses.may_be_replaced(run, id)
  return run.cluster.swap_after_us ~= nil and next(run.cuts[id] or {}) ~= nil
end

return excuses
