-- SPDX-License-Identifier: MIT
--
-- situations.lua - draws situations. In each, a majority of the voters is
-- connected and works, although it may be far away or slow. The other members
-- have faults, which last or flap until the next situation.

local excuses = require "spec.sim.lasting.excuses"
local faults = require "spec.sim.lasting.faults"
local ids = require "spec.sim.lasting.ids"

local situations = {}

local MS = 1000
local CLIENTS = 0 -- as an end of a link
-- One way. The manual promises round trips of up to 400 ms without tuning.
local DISTANCES_MS = { 20, 75, 150, 195 }
local FLAPS_MS = { 0, 0, 0, 300, 2000, 8000 } -- 0: the fault stays

local function draw_speed(run, id)
  local pick, drawn = run.pick, run.cluster
  run.distance_ms[id], run.sync_ms[id] = 0, 0
  if pick(100) <= drawn.far_percent then
    run.distance_ms[id] = pick(DISTANCES_MS)
  end
  if pick(100) <= drawn.slow_percent then
    run.sync_ms[id] = pick { 30, 100, 300, 800, drawn.slowest_sync_ms }
  end
end

-- Members at the same distance share a site. The clients are at distance 0.
local function delay_links(run)
  for from = CLIENTS, #run.all do
    for to = CLIENTS, #run.all do
      local one, other = run.distance_ms[from] or 0, run.distance_ms[to] or 0
      if one ~= other then
        run.sim:slow_link(from, to, math.max(one, other) * MS)
      end
    end
  end
end

-- Ends all faults. Most members keep their distance and their disk.
local function heal(run)
  local sim = run.sim
  run.earlier_faults, run.faults = run.faults, {}
  run.cuts, run.is_hidden, run.has_slow_links, run.flaps = {}, {}, {}, {}
  sim:heal()
  for _, id in ipairs(run.all) do
    if not run.sync_ms[id] or run.pick(8) == 1 then
      draw_speed(run, id)
    end
    sim:resume(id)
    sim:stall(id)
    sim:fill(id)
    sim:slow(id, run.sync_ms[id] * MS)
    sim:start(id)
    if run.pick(2) == 1 then -- so that its clients choose a member again
      sim:reset(CLIENTS, id)
    end
  end
  delay_links(run)
end

-- Tells whether a fault of this member would cost the majority a vote. If the
-- leader gives seats to spares, any member may be a voter soon.
local function costs_a_vote(run, id)
  return not run.faults[id]
    and (run.cluster.swap_after_us ~= nil or ids.has(run.voters, id))
end

-- Faults add up, except that the end of a flap could undo the other one.
local function can_add(run, id, fault)
  local present = run.faults[id]
  return not present or present ~= fault and #run.flaps == 0
end

local function add(run, id, fault, flap_ms)
  run.faults[id] = fault
  if flap_ms > 0 and fault.undo
     and not excuses.fails_calls_when_it_begins(fault) then
    run:say("  %s %s, on and off for up to %s ms", id, fault.name, flap_ms)
    table.insert(run.flaps,
      { id = id, fault = fault, longest_us = flap_ms * MS, due_us = 0 })
  else
    run:say("  %s %s", id, fault.name)
    fault.begin(run, id)
  end
end

--- Ends the present situation, and begins another. Faults prefer the leader,
--- and members that may still be recovering from an earlier fault.
---@param run lasting.Run
function situations.next(run)
  local pick = run.pick
  local recovering = ids.filter(run.all, function (id)
    return run.faults[id] or run.earlier_faults[id]
  end)
  heal(run)
  run:say("voters %s, learners %s, leader %s; ms away %s, ms per sync %s",
    ids.text(run.voters), ids.text(run.learners), run.sim:leader(),
    ids.text(run.distance_ms), ids.text(run.sync_ms))
  local spare_votes = math.floor((#run.voters - 1) / 2)
  for _ = 1, pick(spare_votes + 3) - 1 do
    local id = pick { run.sim:leader() or 1, pick(recovering) or 1,
      pick(recovering) or 1, pick(run.all) }
    local fault = pick(faults.ALL)
    local flap_ms = pick(FLAPS_MS)
    local cost = costs_a_vote(run, id) and 1 or 0
    if cost <= spare_votes and can_add(run, id, fault) then
      spare_votes = spare_votes - cost
      add(run, id, fault, flap_ms)
    end
  end
end

--- Restarts a leader without a fault, since a majority that serves must also be
--- able to hold an election.
---@param run lasting.Run
function situations.restart_leader(run)
  local leader = run.sim:leader()
  if leader and not run.faults[leader] then
    run:say("leader %s restarts", leader)
    run.sim:crash(leader)
    run.sim:start(leader)
  end
end

return situations
