-- SPDX-License-Identifier: MIT
--
-- route.lua - derives the cells of a tour from the links that are in use.

local ordered = require "raft.ordered"

---@class RouteCell
---@field row string a part such as "worker", or a link such as "worker>store"
---@field fault string
---@field name string the row and the fault
---@field from string the part that is held
---@field to string[] the parts for which it waits
---@field victim string? the part whose processes are hit
---@field holds string[] one for each visit, see tour/strikes.lua
---@field visits Visit[]

local route = {}

--- Finds out who has connected to whom so far.
---@param tour Tour
---@return table<string, table<string, true>> callees by caller
---@return table<string, true> is_linked by part
function route.links(tour)
  local handle = tour.cluster.handle --[[@as AppCluster]]
  local apps, callees, is_linked = handle.plan.apps, {}, {}
  for _, call in ipairs(tour.hosts:calls()) do
    local from, to = apps[call[1]], apps[call[2]] or { name = "store" }
    if from and from ~= to then
      callees[from.name] = callees[from.name] or {}
      callees[from.name][to.name] = true
      is_linked[from.name], is_linked[to.name] = true, true
    end
  end
  return callees, is_linked
end

local function add_part(tour, cells, app, callees)
  local row, to = app.name, callees
  local function add(fault, victim, ...)
    if not tour.is_kept[victim] then
      table.insert(cells, { row = row, fault = fault, from = app.name, to = to,
        name = row .. " " .. fault, victim = victim, holds = { ... },
        visits = {} })
    end
  end
  add("stop", app.name, "after")
  add("kill", app.name, "after")
  if app.disk then
    add("crash", app.name, "after")
  end
  if app.count > 1 then
    add("pause", app.name, "alone")
  end
  for _, callee in ipairs(callees) do
    row, to = app.name .. ">" .. callee, { callee }
    add("stop", app.name, "cut")
    if callees[2] then
      add("kill", app.name, "cut")
    else -- a cut of its only link stops a worker before it has a job
      add("kill", app.name, "cut", "before")
    end
    add("reset", nil, "cut", "after")
    add("crash", callee, "cut", "after")
  end
end

--- Lists the cells that the option 'only' selects.
---@param tour Tour
---@return RouteCell[]
---@return table<string, true> choices all that 'only' may contain
function route.cells(tour)
  local callees, all, cells, choices = route.links(tour), {}, {}, {}
  for _, app in ipairs(tour.apps) do
    if callees[app.name] then
      add_part(tour, all, app, ordered.keys(callees[app.name]))
    end
  end
  for _, cell in ipairs(all) do
    local is_chosen = not tour.options.only
    for _, name in ipairs { cell.fault, cell.row, cell.name } do
      choices[name], is_chosen = true, is_chosen or tour.is_chosen[name]
    end
    if is_chosen then
      table.insert(cells, cell)
    end
  end
  return cells, choices
end

return route
