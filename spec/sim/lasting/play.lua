-- SPDX-License-Identifier: MIT
--
-- play.lua - the scenario of lasting faults: a healthy majority always serves,
-- however unequal its members are.
--
-- A seed draws a cluster (cluster.lua) and up to three situations
-- (situations.lua). While each lasts and the clients go on, judge.lua checks
-- liveness, and an operator makes requests (requests.lua). excuses.lua has the
-- cases in which they demand less.

local Run = require "spec.sim.lasting.run"
local cluster = require "spec.sim.lasting.cluster"
local faults = require "spec.sim.lasting.faults"
local judge = require "spec.sim.lasting.judge"
local requests = require "spec.sim.lasting.requests"
local situations = require "spec.sim.lasting.situations"

local play = {}

local SECOND = 1000000

---@class lasting.Outcome
---@field failure lasting.Failure?
---@field story string[]
---@field trace string[] its last lines, with the option keep_traces

-- One voter misses a large state, so that it needs a large snapshot.
local function fill_state(run)
  local client, late = run.sim:client(), run.pick(run.voters)
  if run.cluster.keys > 1 then
    run:say("%s is dead while the state grows", late)
    run.faults[late] = faults.DEAD
    faults.DEAD.begin(run, late)
  end
  for number = 1, run.cluster.keys do
    local key = number .. ("x"):rep(cluster.KEY_BYTES)
    client:wait(client:propose({ "set", key, number }, { timeout = "30s" }))
  end
end

local function prepare(run)
  run.sim:begin()
  run:wait(SECOND)
  fill_state(run)
  run:wait(SECOND)
  if run.cluster.swap_after_us then
    for id = run.next_spare, #run.all do
      run.sim.handle:set_self(run.sim:await_leader(), id, "learner")
      run:wait(SECOND)
    end
  end
end

-- Up to two brief situations come first and are not judged, so that the lasting
-- one meets members in the middle of an election or a catch-up.
local function begin_situation(run)
  local pick = run.pick
  for _ = 2, pick(3) do
    situations.next(run)
    run:wait(pick(pick { 2 * SECOND, 10 * SECOND }))
  end
  situations.next(run)
  if pick(2) == 1 then
    run:wait(pick(6 * SECOND))
    situations.restart_leader(run)
  end
end

local function scenario(run)
  prepare(run)
  for _ = 1, run.pick(3) do
    begin_situation(run)
    if not judge.situation(run) then
      return
    end
    if not (requests.any(run) and requests.any(run)) then
      return -- the next faults could hit a majority of the real voters
    end
    requests.snapshot(run)
    run:wait(2 * SECOND)
  end
end

local function as_failure(problem)
  if type(problem) == "table" then
    return problem
  end
  return { name = "error", text = debug.traceback(tostring(problem), 2) }
end

--- Runs one seed.
---@param seed integer
---@param options table? further options of the simulator, such as 'bug'
---@return lasting.Outcome
function play.seed(seed, options)
  local run = Run.new(seed, options)
  local outcome = { story = run.story }
  local ok, failure = xpcall(function ()
    scenario(run)
  end, as_failure)
  if ok then
    run:say("ok")
  else
    outcome.failure = failure
    run:say("FAILED: %s: %s", failure.name, failure.text)
  end
  outcome.trace = run.sim:conversation()
  run.sim:close()
  return outcome
end

return play
