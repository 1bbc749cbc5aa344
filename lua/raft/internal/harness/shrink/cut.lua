-- SPDX-License-Identifier: MIT
--
-- cut.lua - the reductions that the shrinker tries on a failing schedule: fewer
-- rows, default options, shorter times, smaller values. The reductions that
-- remove members and clients are in members.lua.
--
-- A reduction is a function that takes a schedule and returns a smaller copy.
-- Functions such as plainer_options return a list of reductions. Other
-- reductions may shrink the schedule after such a list was made. A reduction
-- that no longer applies then returns nil.

local ordered = require "raft.ordered"
local rows = require "raft.internal.harness.shrink.rows"
local tables = require "raft.internal.support.tables"

local unpack = rawget(table, "unpack") or rawget(_G, "unpack")

local shrink_cut = {}

-- ---- modified copies of a schedule ----------------------------------------

--- Copies a schedule and its options. The rows are shared, since rows are
--- never changed in place.
---@param schedule Schedule
---@return Schedule
function shrink_cut.copy(schedule)
  local copy = tables.copy(schedule)
  copy.sim_options = tables.deep_copy(schedule.sim_options)
  return copy
end

-- Copies a schedule and replaces each row by the result of 'change'; nil
-- removes the row.
function shrink_cut.map_rows(schedule, change)
  local copy, list, count = shrink_cut.copy(schedule), {}, 0
  for at, row in ipairs(schedule.schedule) do
    local made = change(row, at)
    if made then
      count = count + 1
      list[count] = made
    end
  end
  copy.schedule = list
  return copy
end

--- Copies a schedule without some rows.
---@param schedule Schedule
---@param is_dropped fun(row: table, at: integer): boolean
---@return Schedule
function shrink_cut.without(schedule, is_dropped)
  return shrink_cut.map_rows(schedule, function (row, at)
    return not is_dropped(row, at) and row or nil
  end)
end

--- Returns a copy of a schedule that keeps its actions (crashes, requests), but
--- chooses message losses and delays anew when it runs.
---@param candidate Schedule
---@return Schedule
function shrink_cut.redrawn(candidate)
  local other = shrink_cut.without(candidate, rows.is_decision)
  other.redraw = true
  return other
end

--- Copies a schedule with only the actions of a time window, and shifts their
--- times so that the window begins at time 0. Random decisions, such as lost
--- messages, have no time and are all kept.
---@param schedule Schedule
---@param from integer microseconds
---@param length integer microseconds
---@return Schedule
function shrink_cut.window(schedule, from, length)
  local copy = shrink_cut.map_rows(schedule, function (row)
    if not row.at then
      return row
    elseif row.at < from or row.at > from + length then
      return nil
    end
    local moved = tables.copy(row)
    moved.at, moved.after = row.at - from, nil
    return moved
  end)
  copy.sim_options.duration_us = length
  return copy
end

-- ---- simplifying options --------------------------------------------------

local KEPT = { duration_us = true, settle_us = true, clients = true,
               spares = true }

--- Returns functions that each simplify a schedule in one way: they set the
--- seed to 1, remove unused spare members, or reset one option or limit to its
--- default.
---@param schedule Schedule
---@return function[]
function shrink_cut.plainer_options(schedule)
  local list = { function (best)
    local copy = shrink_cut.copy(best)
    copy.seed = 1
    return best.seed ~= 1 and copy or nil
  end, function (best)
    local copy, spares = shrink_cut.copy(best), rows.spares_of(best)
    copy.sim_options.spares = spares > 0 and spares or nil
    return spares < (best.sim_options.spares or 0) and copy or nil
  end }
  for _, name in ipairs(ordered.keys(schedule.sim_options)) do
    list[#list + 1] = not KEPT[name] and function (best)
      local copy = shrink_cut.copy(best)
      copy.sim_options[name] = nil
      return best.sim_options[name] ~= nil and copy or nil
    end or nil
  end
  for _, name in ipairs(ordered.keys(schedule.sim_options.limits or {})) do
    list[#list + 1] = function (best)
      local copy = shrink_cut.copy(best)
      if copy.sim_options.limits then
        copy.sim_options.limits[name] = nil
        return copy
      end
    end
  end
  return list
end

local HALVINGS = 5
local SMALLEST = { { "snapshot_bytes", 128 }, { "segment_bytes", 2048 } }

--- Returns functions that lower a schedule's snapshot threshold and segment
--- size, so that fewer commands trigger a snapshot or fill a segment.
---@return function[]
function shrink_cut.sooner_snapshots()
  local list = {}
  for i = 1, HALVINGS * #SMALLEST do
    local name, least = unpack(SMALLEST[i % #SMALLEST + 1])
    list[i] = function (best)
      local bytes = (best.sim_options.limits or {})[name]
      if not bytes or bytes < 2 * least then
        return nil
      end
      local copy = shrink_cut.copy(best)
      copy.sim_options.limits[name] = math.floor(bytes / 2)
      return copy
    end
  end
  return list
end

-- ---- shortening times -----------------------------------------------------

-- Returns a copy of a schedule in which row number 'at' happens at 'time', and
-- all later actions move by the same amount. Returns nil unless 'time' is
-- earlier than the row's current time.
local function move(schedule, at, time)
  local from = schedule.schedule[at].at
  if time >= from then
    return nil
  end
  local copy = shrink_cut.map_rows(schedule, function (row, number)
    if not row.at or number < at then
      return row
    end
    local moved = tables.deep_copy(row)
    moved.at, moved.after = row.at - (from - time), nil
    return moved
  end)
  copy.sim_options.duration_us = schedule.sim_options.duration_us
    - (from - time)
  return copy
end

local function floor_to(time, unit)
  return time - time % unit
end

--- Returns functions that each move one action of a schedule earlier. They
--- remove the pause before the action, shorten that pause, or round the time
--- down.
---@param schedule Schedule
---@return function[]
function shrink_cut.shorter_times(schedule)
  local list = {}
  for at, row in ipairs(schedule.schedule) do
    if row.at then
      for _, time_of in ipairs {
        function (before, _) return before end,
        function (before, now) return before + floor_to((now - before) / 4,
          1000) end,
        function (before, now) return before + floor_to((now - before) / 2,
          1000) end,
        function (before, now) return before + floor_to((now - before) / 4 * 3,
          1000) end,
        function (before, now) return math.max(before,
          floor_to(now, 10000)) end,
        function (before, now) return math.max(before,
          floor_to(now, 1000)) end,
      } do
        list[#list + 1] = function (best)
          local own, before = best.schedule[at], best.schedule[at - 1]
          if not own or not own.at then
            return nil
          end
          return move(best, at, math.floor(time_of(before and before.at or 0,
            own.at)))
        end
      end
    end
  end
  return list
end

-- ---- shrinking values -----------------------------------------------------

local function set_row(schedule, at, change)
  local row = schedule.schedule[at]
  local copy = row and tables.deep_copy(row)
  if not copy or not change(copy) then
    return nil
  end
  return shrink_cut.map_rows(schedule, function (old, number)
    return number == at and copy or old
  end)
end

local function halve(row)
  if row.by and row.by > 1 then
    row.by = row.by > 2000 and floor_to(math.floor(row.by / 2), 1000)
      or math.floor(row.by / 2)
    return true
  end
end

local function round(row)
  if row.by and row.by % 1000 ~= 0 and row.by > 1000 then
    row.by = floor_to(row.by, 1000) + 1000
    return true
  end
end

-- Removes the padding "xxxx" from a command { "set", "k3", 17, "xxxx" }. Rows
-- with an 'op' field come from a workload that checks the results, so their
-- commands are not changed.
local function unpad(row)
  if row[1] == "invoke" and not row.op and type(row[4]) == "table"
     and #row[4] > 3 then
    row[4] = { row[4][1], row[4][2], row[4][3] }
    return true
  end
end

--- Returns functions that shorten a schedule's delays and remove the padding of
--- commands.
---@param schedule Schedule
---@return function[]
function shrink_cut.smaller_values(schedule)
  local list = {}
  for at = 1, #schedule.schedule do
    for _, change in ipairs { unpad, halve, halve, halve, round } do
      list[#list + 1] = function (best)
        return set_row(best, at, change)
      end
    end
  end
  return list
end

return shrink_cut
