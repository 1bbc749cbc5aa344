-- SPDX-License-Identifier: MIT
--
-- plan.lua - derives the cells of a tour from the links that are in use.

local ordered = require "raft.ordered"

---@class PlanCell
---@field row string a part such as "worker", or a link such as "worker>store"
---@field fault string
---@field name string the row and the fault
---@field app App the part whose jobs are interrupted
---@field to string[] the parts for which it waits; empty: it calls nobody
---@field victim string? the part whose processes are hit
---@field sweeps string[] the kinds of steps of each, see chaos/relay/steps.lua
---@field has_after boolean? the last attempt comes just after an effect
---@field is_unplanned boolean? only the option 'only' can select it
---@field attempts Attempt[]
---@field is_front boolean? the calls of clients wait for the part
---@field is_blocked boolean? a pause has waited in vain for the others
---@field is_cut_short boolean? its job has more steps than were tested

local plan = {}

-- SIGTERM lets a process continue, so a request and its answer are one moment.
-- A pause holds back no request, which a timeout in the kernel might cancel.
local REQUESTS, ANSWERS = "request delivery", "answer delivery"
local ALL = "request answer delivery"
-- A callee that has just answered may not have stored what it has promised.
local PASSED = "passed"

--- Returns the name of the part that has a process, or "store".
---@param tour Tour
---@param id integer
---@return string
function plan.name_of(tour, id)
  local app = (tour.cluster.handle --[[@as AppCluster]]).plan.apps[id]
  return app and app.name or "store"
end

--- Finds out who has connected to whom so far.
---@param tour Tour
---@return table<string, table<string, true>> callees by caller
function plan.links(tour)
  local callees = {}
  for _, call in ipairs(tour.hosts:calls()) do
    local from, to = plan.name_of(tour, call[1]), plan.name_of(tour, call[2])
    if from ~= "store" and from ~= to then
      callees[from] = callees[from] or {}
      callees[from][to] = true
    end
  end
  return callees
end

local function add_part(tour, cells, app, callees)
  local row, to, is_unplanned = app.name, {}, false
  local function add(fault, victim, sweeps, has_after)
    if not tour.is_kept[victim] then
      table.insert(cells, { row = row, fault = fault, app = app, to = to,
        name = row .. " " .. fault, victim = victim, sweeps = sweeps,
        has_after = has_after, is_unplanned = is_unplanned, attempts = {} })
    end
  end
  for _, callee in ipairs(callees) do
    if not tour.is_for_reads[app.name .. ">" .. callee] then
      table.insert(to, callee)
    end
  end
  local is_leaf = not to[1] -- the steps of its callers show when it works
  add("stop", app.name, is_leaf and { ANSWERS } or {}, true)
  add("kill", app.name, is_leaf and { PASSED, ANSWERS } or {}, true)
  if app.disk then
    add("crash", app.name, is_leaf and { PASSED } or {}, true)
  end
  if app.count > 1 then
    add("pause", app.name, { ANSWERS })
  end
  for _, callee in ipairs(callees) do
    row, to = app.name .. ">" .. callee, { callee }
    is_unplanned = tour.is_for_reads[row]
    add("stop", app.name, { REQUESTS })
    add("kill", app.name, { ANSWERS, "request" })
    add("reset", nil, { ALL }, true)
    add("crash", callee, callee == "store" and { ALL } or { ANSWERS, PASSED },
      true)
  end
end

--- Lists the cells that the option 'only' selects.
---@param tour Tour
---@return PlanCell[]
---@return table<string, true> choices all that 'only' may contain
function plan.cells(tour)
  local callees, all, cells, choices = plan.links(tour), {}, {}, {}
  for _, app in ipairs(tour.apps) do
    add_part(tour, all, app, ordered.keys(callees[app.name] or {}))
  end
  for _, cell in ipairs(all) do
    for _, name in ipairs { cell.fault, cell.row, cell.name } do
      choices[name] = true
    end
    if tour.is_chosen[cell.row] or tour.is_chosen[cell.name]
       or not cell.is_unplanned
          and (tour.is_chosen[cell.fault] or not tour.options.only) then
      table.insert(cells, cell)
    end
  end
  return cells, choices
end

return plan
