-- SPDX-License-Identifier: MIT
--
-- Automation never does worse than none. Each story runs twice: with hand-overs
-- for slowness and with seats for spares, and without. property.lua compares
-- the runs, from a minute after the last fault.

local helper = require "spec.support.helper"
local property = require "spec.sim.automation.property"
local stories = require "spec.sim.automation.stories"
local tables = require "raft.internal.support.tables"

-- Between them, these stories have witnesses, spares, leases, priorities,
-- costly queries, a task and both requests of the operator.
local QUICK_SEEDS = { 2, 7, 16, 17, 19, 23, 24 }

-- Fails if one of the stories is lost. Returns in how many of them a slow
-- leader handed over, a seat moved, and a request of the operator succeeded.
local function check(seeds)
  local counts = { hand_overs = 0, seats = 0, requests = 0 }
  for _, seed in ipairs(seeds) do
    local story = stories.generate(seed)
    local verdict = property.judge(story)
    if verdict.broken then
      error(property.report(story, verdict), 0)
    end
    for name, count in pairs(counts) do
      counts[name] = count + math.min(verdict.on[name], 1)
    end
  end
  return counts
end

local function assert_at_least(least, counts)
  for name, count in pairs(counts) do
    assert(count >= least, ("only %d stories have %s"):format(count, name))
  end
end

describe("sim: automation does no worse than none", function ()
  it("in a few stories #long", function ()
    assert_at_least(2, check(QUICK_SEEDS))
  end)

  it("in many stories #search", function ()
    local seeds = {}
    for seed in helper.seeds(200) do
      table.insert(seeds, seed)
    end
    assert_at_least(10, check(seeds))
  end)
end)

-- Returns a story of three voters, of which member 1 leads beside the clients.
local function story_with(changes)
  return tables.update({ seed = 1, voters = 3, sites = { 0, 0, 0 }, clients = 0,
    witnesses = {}, leader = 1, write_every = 200, replace_after = 3600 },
    changes)
end

local GLITCH = story_with { sites = { 0, 0, 15 }, witnesses = { 2 }, steps = {
  { kind = "disk", member = 1, ms = 300, at = 0, lasts = 5 } } }

-- Each of these stories was once lost.
local FOUND = {
  { "a glitch moves the leadership to a distant member", GLITCH },
  { "a member with a slow disk lends its seat", story_with {
    sites = { 0, 1, 2, 0 }, swap_after = 10, steps = {
      { kind = "disk", member = 3, ms = 300, at = 0, lasts = 1,
        for_good = true },
      { kind = "down", member = 3, at = 2, lasts = 5 } } } },
  { "the operator chooses the member that has borrowed the leadership",
    tables.copy(GLITCH, { steps = { GLITCH.steps[1],
      { kind = "transfer", member = 3, at = 6, lasts = 1 } } }) },
  { "a seat is lent, and then a witness fails for good", story_with {
    sites = { 0, 1, 2, 0 }, witnesses = { 3 }, swap_after = 2, steps = {
      { kind = "down", member = 2, at = 0, lasts = 5 },
      { kind = "down", member = 3, at = 8, lasts = 1, for_good = true } } } },
}

describe("sim: automation does no worse than none #long", function ()
  for _, row in ipairs(FOUND) do
    it("if " .. row[1], function ()
      local verdict = property.judge(row[2])
      assert.is_nil(verdict.text)
      assert.is_true(verdict.on.hand_overs + verdict.on.seats > 0)
    end)
  end

  it("if the operator's choice answers costly queries", function ()
    local verdict = property.judge(story_with { write_every = 100, steps = {
      { kind = "transfer", member = 2, at = 0, lasts = 1 },
      { kind = "queries", read = "linear", ms = 60, at = 8, lasts = 20 } } })
    assert.is_nil(verdict.text)
    assert.equal(1, verdict.on.requests)
  end)
end)

describe("sim: the comparison with no automation #long", function ()
  -- With this limit, lent leadership returns only after the measurement.
  local NO_RETURN = { limits = { transfer_interval = "100s" } }
  local LATE_GLITCH = tables.copy(GLITCH.steps[1], { at = 100 })

  it("finds writes that stay slower", function ()
    local story = tables.copy(GLITCH, { steps = { LATE_GLITCH } })
    assert.equal("writes", property.judge(story, NO_RETURN).broken)
  end)

  it("finds each other broken promise", function ()
    local off = property.judge(GLITCH).off
    assert.is_nil(property.compare(GLITCH, off, off))
    for name, harm in pairs {
      calls = { failed = off.failed + 1 },
      voters = { votes = { [0] = 2 } },
      site = { votes = { [0] = 3 } },
      undone = { undone = 1 },
      flapping = { late_elections = 1 },
    } do
      local on = tables.copy(off, harm)
      assert.equal(name, (property.compare(GLITCH, on, off)))
    end
  end)

  it("reports a lost story in words, without needless steps", function ()
    local story = tables.copy(GLITCH, { steps = { LATE_GLITCH,
      { kind = "task", ms = 20, at = 0, lasts = 2 } } })
    local report = property.report(story, { broken = "writes" }, NO_RETURN)
    assert.matches("seed 1, shrunk: with the automation, writes take", report)
    assert.matches("voter 1 at 0, witness voter 2 at 0, voter 3 at 15", report)
    assert.matches("syncs of member 1 take 300 ms longer, until 105 s", report)
    assert.matches("On: [%d.]+ s: member 3 leads by a transfer", report)
    assert.not_matches("task", report)
  end)
end)
