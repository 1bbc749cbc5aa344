-- SPDX-License-Identifier: MIT
--
-- faults.lua - what can be wrong with a member for as long as a situation
-- lasts. situations.lua ends all of these faults before it draws the next.

local ids = require "spec.sim.lasting.ids"

local MS, SECOND = 1000, 1000000
local CLIENTS = 0 -- as an end of a link

---@class lasting.Fault
---@field name string
---@field begin fun(run: lasting.Run, id: integer)
---@field undo fun(run: lasting.Run, id: integer)? with it, the fault can flap

local function others(run, id)
  return ids.without(run.all, id)
end

local function note_cut(run, from, to)
  run.cuts[from] = run.cuts[from] or {}
  run.cuts[from][to] = true
end

-- Cuts about 'percent' of a member's links: "out", "in" or "both" ways.
local function cut(run, id, percent, way)
  for _, other in ipairs(others(run, id)) do
    if run.pick(100) <= percent then
      if way ~= "in" then
        run.sim:cut(id, other)
      end
      if way ~= "out" then
        run.sim:cut(other, id)
      end
      note_cut(run, id, other)
      note_cut(run, other, id)
    end
  end
end

local faults = {}

---@type lasting.Fault
faults.DEAD = { name = "is dead",
  begin = function (run, id) run.sim:crash(id) end,
  undo = function (run, id) run.sim:start(id) end }

---@type lasting.Fault
faults.GONE = { name = "is cut off from members and clients",
  begin = function (run, id)
    run.sim:partition(id, ids.with(others(run, id), CLIENTS))
  end }

---@type lasting.Fault
faults.SLOW_LINKS = { name = "has very slow links",
  begin = function (run, id)
    for _, other in ipairs(others(run, id)) do
      run.sim:slow_link(id, other, run.pick(1500) * MS)
      run.sim:slow_link(other, id, run.pick(1500) * MS)
    end
    run.has_slow_links[id] = true
  end }

---@type lasting.Fault
faults.HUNG_MACHINE = { name = "has a hung machine",
  begin = function (run, id) run.sim:stall(id, "on") end,
  undo = function (run, id) run.sim:stall(id) end }

---@type lasting.Fault
faults.FULL = { name = "has a full disk",
  begin = function (run, id) run.sim:fill(id, 0) end,
  undo = function (run, id) run.sim:fill(id) end }

---@type lasting.Fault[]
faults.ALL = {
  faults.DEAD,
  { name = "is paused",
    begin = function (run, id) run.sim:pause(id) end,
    undo = function (run, id) run.sim:resume(id) end },
  { name = "is cut off from the members",
    begin = function (run, id) run.sim:partition(id, others(run, id)) end,
    undo = function (run, id) run.sim:join(id, others(run, id)) end },
  faults.HUNG_MACHINE,
  { name = "has a hung disk",
    begin = function (run, id) run.sim:slow(id, 20 * SECOND) end },
  faults.FULL,
  faults.GONE,
  { name = "is deaf",
    begin = function (run, id) cut(run, id, 100, "in") end },
  { name = "is mute",
    begin = function (run, id) cut(run, id, 100, "out") end },
  { name = "has some cut links",
    begin = function (run, id) cut(run, id, 50, "both") end },
  { name = "has some one-way links",
    begin = function (run, id)
      cut(run, id, 30, "out")
      cut(run, id, 30, "in")
    end },
  faults.SLOW_LINKS,
  { name = "is cut off from the clients of a balancer",
    begin = function (run, id)
      if run.cluster.balancer > 0 then
        run.sim:partition(id, CLIENTS)
        run.is_hidden[id] = true
      end
    end },
}

return faults
