-- SPDX-License-Identifier: MIT
--
-- Simulations must reach every coverage point ("mark") of
-- core/sim/trace/coverage.h. They must also make every legal role transition
-- for each of its causes, and no other transition.

local helper = require "spec.support.helper"
local sim = require "raft.sim"

-- For each profile: { the most seeds in a test, seeds in the search }.
local SEEDS = { everything = { 24, 100 }, tight = { 6, 30 },
                bulk = { 4, 30 }, contested = { 10, 30 }, members = { 10, 30 },
                priorities = { 10, 30 }, rots = { 20, 40 }, idle = { 20, 60 },
                copies = { 3, 30 } }

-- Marks that the profile "everything" need not reach. Another profile must.
local BY_OTHERS = {
  apply_stall = true, peer_stalled = true, session_evicted = true,
  session_expired = true, overloaded = true,
  sync_stall = true, session_unused = true,
  window_bytes = true,
  stall_transfer = true, awaited = true, idle = true, idle_orphan = true,
}

-- Marks of deleted mechanisms. They stay in the results, with the count 0.
local RETIRED = { snapshot_transfer = true }

-- Each transition is "old role, new role, cause". A member either steps down or
-- advances one stage of an election (raft_become_… in core/raft/role.c).
local MOVES = {
  "follower follower HIGHER_TERM", "follower follower LEADER_HEARD",
  "follower follower ELECTION_TIMEOUT", -- a learner forgets a silent leader
  "follower pre_candidate ELECTION_TIMEOUT", "follower candidate TRANSFER",
  "pre_candidate candidate PRE_VOTES",
  "pre_candidate follower HIGHER_TERM",
  "pre_candidate follower LEADER_HEARD", "pre_candidate follower LOST_VOTE",
  "candidate leader VOTES", "candidate follower HIGHER_TERM",
  "candidate follower LEADER_HEARD", "candidate follower LOST_VOTE",
  "candidate pre_candidate ELECTION_TIMEOUT",
  "leader follower HIGHER_TERM", "leader follower QUORUM_LOST",
}

-- These transitions are legal, but too rare to be required.
local SELDOM = {
  ["leader follower REMOVED"] = true, ["leader follower TRANSFER"] = true,
  ["leader follower STALLED"] = true, ["leader follower DIVERGED"] = true,
  ["leader follower ASKED"] = true,
  ["pre_candidate candidate TRANSFER"] = true,
  ["candidate candidate TRANSFER"] = true,
  ["pre_candidate pre_candidate ELECTION_TIMEOUT"] = true,
  ["follower follower REMOVED"] = true,
  ["pre_candidate follower GRANTED"] = true,
  ["pre_candidate follower REMOVED"] = true,
  ["candidate follower REMOVED"] = true,
}

local function add(sums, counts)
  for name, count in pairs(counts) do
    sums[name] = (sums[name] or 0) + count
  end
end

local function missing(marks, is_excused)
  local list = {}
  for name, count in pairs(marks) do
    if count == 0 and not is_excused[name] and not RETIRED[name] then
      list[#list + 1] = name
    end
  end
  table.sort(list)
  return table.concat(list, ", ")
end

local function has_all_moves(moves)
  for _, move in ipairs(MOVES) do
    if (moves[move] or 0) == 0 then
      return false
    end
  end
  return true
end

-- Runs seeds of the profiles in turn. Outside the search, it stops after the
-- first round in which is_done() holds.
local function run(names, sums, is_done)
  for round = 1, SEEDS.everything[2] do
    local seed = helper.seed + round - 1
    for _, name in ipairs(names) do
      if round <= SEEDS[name][helper.full and 2 or 1] then
        local result = sim.run(sim.mix(sim.profiles[name], { seed = seed }))
        assert(result.ok, result.violation and ("%s, seed %d: %s: %s"):format(
          name, seed, result.violation.name, result.violation.text))
        add(sums.marks, result.marks)
        add(sums.moves, result.moves)
      end
    end
    if not helper.full and is_done() then
      return
    end
  end
end

describe("sim: coverage marks #long", function ()
  local sums = { marks = {}, moves = {} }

  it("are reached by the profile 'everything', with listed exceptions",
      function ()
    run({ "everything" }, sums, function ()
      return missing(sums.marks, BY_OTHERS) == ""
    end)
    assert.equal("", missing(sums.marks, BY_OTHERS))
  end)

  it("are all reached by the general profiles", function ()
    run({ "tight", "bulk", "contested", "members", "priorities", "rots", "idle",
      "copies" }, sums, function ()
      return missing(sums.marks, {}) == "" and has_all_moves(sums.moves)
    end)
    assert.equal("", missing(sums.marks, {}))
  end)

  it("include exactly the legal role transitions and causes", function ()
    local known = {}
    for _, move in ipairs(MOVES) do
      assert.is_true((sums.moves[move] or 0) > 0, "never: " .. move)
      known[move] = true
    end
    for move, count in pairs(sums.moves) do
      assert.is_true(known[move] or SELDOM[move] or false,
        ("%s, %d times"):format(move, count))
    end
  end)

  it("do not affect the hash, and are absent from an empty run", function ()
    local result = sim.run { seed = 1, duration_us = 1000000 }
    for _, name in ipairs { "hint_used", "truncated", "duplicate",
        "disk_full", "rot_refused", "sync_stall", "overloaded",
        "snapshot_transfer" } do
      assert.equal(0, result.marks[name], name)
    end
    assert.equal(1, result.moves["candidate leader VOTES"])
  end)
end)
