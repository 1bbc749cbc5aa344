-- SPDX-License-Identifier: MIT
--
-- set.lua - decides without a search whether the history of one set is
-- linearizable. The time is linear in the history, but for sorting the reads.
--
-- A set only grows. So its reads, sorted by size, must each contain the one
-- before, and an element is added between the last read that lacks it and the
-- first that has it. That fixes the order up to swaps that change nothing. Each
-- operation then gets the earliest moment that this order and its call allow.
-- The history is linearizable if no operation has returned before its moment.

local tables = require "raft.internal.support.tables"

local check_set = {}

local ID = 4 -- bytes of an element's id, see models.new_ids

-- Returns the reads, sorted by size, and the steps that add each element.
local function steps_of(part)
  local reads, adds, ids = {}, {}, {}
  local steps, events = part:steps()
  for _, event in ipairs(events) do
    local step = steps[event] -- nil for a return
    if step and step.action == "read" then
      reads[#reads + 1] = step
    elseif step and adds[step.bytes] then
      table.insert(adds[step.bytes], step)
    elseif step then
      adds[step.bytes], ids[#ids + 1] = { step }, step.bytes
    end
  end
  table.sort(reads, function (a, b)
    return #a.bytes < #b.bytes or #a.bytes == #b.bytes and a.call < b.call
  end)
  return reads, adds, ids
end

local function each_id(bytes)
  local at = 1 - ID
  return function ()
    at = at + ID
    return at <= #bytes and bytes:sub(at, at + ID - 1) or nil
  end
end

local function set_of(bytes)
  local set = {}
  for id in each_id(bytes) do
    set[id] = true
  end
  return set
end

-- ---- the verdict -----------------------------------------------------------

-- In the functions below, 'floor' is the latest call among the operations that
-- are ordered so far: { moment, proof }. 'proof' has the steps that
-- show why that call comes before whatever follows.

local function joined(steps, ...)
  return tables.append({ ... }, steps)
end

-- Returns the proof if one of an element's 'adds' has returned too early.
local function early_add(adds, floor)
  for _, add in ipairs(adds) do
    if add.finish < floor.moment then
      return joined(floor.proof, add)
    end
  end
end

-- Lists the ids that the set 'bytes' has beyond the set 'before'. Returns nil
-- if it lacks one. Both are sorted, so equal stretches are skipped as a whole.
local function beyond(bytes, before)
  local new, at, from, size = {}, 1, 1, ID
  while at <= #bytes do
    local stretch = bytes:sub(at, at + size - 1)
    if stretch == before:sub(from, from + size - 1) then
      at, from, size = at + #stretch, from + #stretch, 2 * size
    elseif size > ID then
      size = ID
    else
      new[#new + 1], at = stretch, at + ID
    end
  end
  return from > #before and new or nil
end

-- Orders the additions of the elements 'new', which 'read' is the first to
-- have. Returns the new floor, or nil and a proof.
local function add_new(read, new, adds, floor)
  local next_floor = floor
  for _, id in ipairs(new) do
    local proof = adds[id] and early_add(adds[id], floor)
    if proof or not adds[id] then
      return nil, proof or { read }
    elseif adds[id][1].call > next_floor.moment then
      next_floor = { moment = adds[id][1].call, adds = adds[id] }
    end
  end
  next_floor.proof = next_floor.proof or joined(next_floor.adds, read)
  return next_floor
end

-- Returns steps that no order explains, or nil if there is an order.
local function contradiction(reads, adds, ids, initial)
  local last
  local floor = { moment = 0, proof = {} } ---@type table
  local group_floor = floor -- equal reads may come in any order
  for _, read in ipairs(reads) do
    local before = last and last.bytes or initial
    if read.bytes ~= before then
      local new = beyond(read.bytes, before)
      if not new then
        return { read, last }
      end
      local raised, proof = add_new(read, new, adds, floor)
      if not raised then
        return proof
      end
      floor, group_floor = raised, raised
    end
    if read.finish < group_floor.moment then
      return joined(group_floor.proof, read)
    elseif read.call > floor.moment then
      floor = { moment = read.call, proof = { read } }
    end
    last = read
  end
  local present = set_of(last and last.bytes or initial)
  for _, id in ipairs(ids) do
    local proof = not present[id] and early_add(adds[id], floor)
    if proof then
      return proof
    end
  end
end

-- ---- the explanation -------------------------------------------------------

-- Lists the elements that the read which began last lacks, although they were
-- acknowledged or read before it began, and those that nobody has added.
local function differences(reads, adds, ids, initial)
  local final, lost, unexpected = reads[1], {}, {}
  for _, read in ipairs(reads) do
    final = read.call > final.call and read or final
  end
  local has, known, listed = set_of(final.bytes), set_of(initial), {}
  local function note(list, id)
    list[#list + 1] = not listed[id] and id or nil
    listed[id] = true
  end
  for _, id in ipairs(ids) do
    if not has[id]
       and early_add(adds[id], { moment = final.call, proof = {} }) then
      note(lost, id)
    end
  end
  for _, read in ipairs(reads) do
    for id in each_id(read.bytes) do
      if not (adds[id] or known[id]) then
        note(unexpected, id)
      elseif not has[id] and read.finish < final.call then
        note(lost, id)
      end
    end
  end
  return lost, unexpected
end

--- Decides the history of one set.
---@param part Part the operations on one key
---@param setting { initial: string, ids: table }
---@return integer[]? positions of operations that no order explains; nil: the
--- history is linearizable
---@return { lost: any[]?, unexpected: any[]? }? elements
function check_set.decide(part, setting)
  local reads, adds, ids = steps_of(part)
  local proof = contradiction(reads, adds, ids, setting.initial)
  if not proof then
    return nil
  end
  local positions, is_listed = {}, {}
  for _, step in ipairs(proof) do
    positions[#positions + 1] = not is_listed[step] and step.position or nil
    is_listed[step] = true
  end
  local lost, unexpected = differences(reads, adds, ids, setting.initial)
  local function values_of(list)
    for i, id in ipairs(list) do
      list[i] = setting.ids.values[id]
    end
    return #list > 0 and list or nil
  end
  return positions,
    { lost = values_of(lost), unexpected = values_of(unexpected) }
end

return check_set
