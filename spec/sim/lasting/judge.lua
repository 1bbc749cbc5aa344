-- SPDX-License-Identifier: MIT
--
-- judge.lua - what must hold while a situation lasts and the load goes on. The
-- simulator checks safety by itself, after every event.

local excuses = require "spec.sim.lasting.excuses"
local faults = require "spec.sim.lasting.faults"
local ids = require "spec.sim.lasting.ids"

local judge = {}

local SECOND = 1000000
-- Both are far above what six clients and the limits of cluster.lua need.
local LOG_ENTRIES_MAX, PENDING_CALLS_MAX = 6000, 100

local function failed_calls(run)
  local result = run.sim:result()
  return result.refusals + result.unknowns
end

-- Watches for longer than a call's deadline, so that a call without an answer
-- fails meanwhile.
local function watch(run)
  local failed, terms = failed_calls(run), run:terms()
  local committed, us = run.sim:result().committed,
    run.cluster.patience_us + 8 * SECOND
  run:wait(us)
  return { failed = failed_calls(run) - failed, terms = run:terms() - terms,
    commits = run.sim:result().committed - committed,
    committed_before = committed, us = us }
end

-- Each client gets its answers, and the terms stop rising. The beginning of a
-- situation may disturb both, so a second look follows after the grace time.
-- Returns an index that was committed before the last look, or nil if a known
-- limit keeps the cluster from serving at all.
local function check_service(run)
  local seen = watch(run)
  if seen.failed > 0 or seen.terms > 1 then
    run:say("%s failed calls and %s new terms so far", seen.failed, seen.terms)
    run:wait(run.cluster.grace_us - seen.us)
    seen = watch(run)
  end
  if excuses.far_voter_outruns_a_slow_one(run, seen.terms, seen.commits) then
    run:say("no leader lasts, which is a known limit")
    return nil
  end
  run:demand(seen.failed == 0 or excuses.only_a_witness_could_forward(run)
    or excuses.slow_leader_stays(run) or excuses.leader_is_too_far(run),
    "calls", "%s calls have failed", seen.failed)
  run:demand(seen.terms <= 2 or excuses.a_member_flaps(run)
    or excuses.one_election_backed_off(run, seen.terms)
    or excuses.leader_is_too_far(run)
    or excuses.preferred_has_lost_again(run, seen.terms)
    or excuses.preferred_campaigns_too_late(run, seen.terms), "terms",
    "%s more terms have begun", seen.terms)
  return seen.committed_before
end

local function is_a_seat_due(run)
  local gone = ids.filter(run.voters, function (id)
    return run.faults[id] == faults.GONE and not excuses.is_witness(run, id)
  end)
  local ready = ids.filter(run:healthy(run.learners), function (id)
    return not excuses.is_witness(run, id)
      and not excuses.is_too_slow_for_a_seat(run, id)
  end)
  return #gone > 0 and #ready > 0
end

-- A spare takes the seat of a voter that is gone. This also tells the run who
-- the voters are now.
local function check_seats(run)
  local has_moved = run:wait(run.cluster.grace_us, function ()
    local status = run.sim:status(run.sim:leader() or 1)
    run.voters = status.voters or run.voters
    run.learners = status.learners or run.learners
    return not is_a_seat_due(run)
  end)
  run:demand(has_moved or excuses.a_member_flaps(run), "spare",
    "the voters are still %s", ids.text(run.voters))
end

-- A new leader may lack a link to the member, which is then healthy no more.
local function check_catch_up(run, id, goal)
  local status
  local has_ended = run:wait(run.cluster.grace_us, function ()
    status = run.sim:status(id)
    return (status.applied or 0) >= goal or not run:is_healthy(id)
      or status.code == "removed" and excuses.may_be_replaced(run, id)
  end)
  run:demand(has_ended, "catch_up", "%s is %s, and has %s of %s entries", id,
    status.code or status.state, status.applied, goal)
  local entries = (status.last or 0) - (status.log_base or 0)
  run:demand(entries < LOG_ENTRIES_MAX, "log", "%s keeps %s entries", id,
    entries)
end

-- Calls do not pile up, even at a faulty member.
local function check_queue(run, id)
  local status = run.sim:status(id)
  local reads, writes = status.pending_reads or 0, status.pending_proposals or 0
  run:demand(reads + writes < PENDING_CALLS_MAX, "queue",
    "%s holds %s reads and %s writes", id, reads, writes)
end

local function check_priority(run)
  local preferred = run.cluster.preferred
  if excuses.is_too_slow_to_take_over(run, preferred)
     or excuses.preferred_may_lose(run) then
    return
  end
  run:demand(run:wait(run.cluster.grace_us, function ()
    return run.sim:leader() == preferred
  end), "priority", "the preferred member %s does not lead", preferred)
end

--- Lets the present situation last, and raises a lasting.Failure unless the
--- cluster copes with it.
---@param run lasting.Run
---@return boolean serves false if a known limit has stopped the cluster
function judge.situation(run)
  local goal = check_service(run)
  if not goal then
    return false
  end
  if run.cluster.swap_after_us then
    check_seats(run)
  end
  for _, id in ipairs(run.all) do
    if run:is_healthy(id)
       and (ids.has(run.voters, id) or ids.has(run.learners, id)) then
      check_catch_up(run, id, goal)
    end
    check_queue(run, id)
  end
  if run.cluster.preferred then
    check_priority(run)
  end
  return true
end

return judge
