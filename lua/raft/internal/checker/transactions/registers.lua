-- SPDX-License-Identifier: MIT
--
-- registers.lua - does for registers what reads.lua does for lists: finds who
-- read each version, and the anomalies that are no cycles.

local NIL = require("raft.core").null
local is_final = require("raft.internal.checker.promises.objects").is_final
local levels = require "raft.internal.checker.transactions.levels"
local note = require("raft.internal.checker.transactions.reads").note
local ordered = require "raft.ordered"

---@class Version the last value that a transaction wrote to a key
---@field key ListKey
---@field value any
---@field writer integer the id of that transaction; 0 for the initial value
---@field readers integer[]
---@field updater integer? the reader that then wrote the key
---@field at integer for schedule.lua: its position among those of the key
---@field is_queued boolean? for schedule.lua
---@field sibling Version? for schedule.lua: another of the same writer

--- For the initial value, a register is like a list that was only read while it
--- was empty. That puts the readers of the initial value before all writers.
---@class RegisterOrder: KeyOrder
---@field value any the initial value
---@field versions Version[] without the initial one
---@field by_value table<any, Version>
---@field last_read Version? what the read at 'last_call' has shown

local registers = {}

local NONE = {}

-- Notes a read of a key that the transaction has not written yet. Returns the
-- name of an anomaly.
local function check_read(order, txn, value, rank)
  local writer, version = order.key.writer[value], order.by_value[value]
  if writer == txn then
    return "internal"
  elseif not version and not writer then
    return "unwritten-element"
  elseif not version then
    return writer.outcome == "fail" and "G1a" or "G1b"
  end
  local before = order.version
  if version.readers == NONE then
    version.readers = { txn.id }
  elseif version ~= before then
    table.insert(version.readers, txn.id)
  end
  if writer and not writer.is_committed and rank > levels.UNCOMMITTED then
    writer.is_committed, writer.seen_by = true, txn.id
  end
  order.version, order.reads = version, order.reads + 1
  order.last_read, order.last_call = version, txn.call
  if is_final(txn.process) then
    order.finals[txn.process] = { txn = txn, version = version }
  end
  if before and before ~= version then
    return "fuzzy-read"
  end
end

local function check_steps(findings, all, orders, txn, rank)
  for i = 1, #txn.steps do
    local step = txn.steps[i]
    local order, value, name, other = orders[step[2]], step[3] or NIL, nil, nil
    if order.txn ~= txn then
      order.txn, order.written, order.version = txn, false, false
    end
    local version = order.version
    if step[1] == "w" then
      if version and version.updater and version.updater ~= txn.id then
        name, other = "lost-update", all.txns[version.updater]
      elseif version then
        version.updater = txn.id
      end
      order.written = value
    elseif not order.written then
      name, other = check_read(order, txn, value, rank), order.key.writer[value]
    elseif order.written ~= value then
      name = "internal"
    end
    if name then
      note(findings, name, { txn = txn, key = order.key, element = value,
        other = other })
    end
  end
end

local function has_ended(txn, moment)
  return txn.outcome == "ok" and txn.finish < moment
end

-- A final read must not show a version that is known to be overwritten. Time
-- does not prove that, because most levels may reorder two writes.
local function check_finals(findings, all, order)
  for _, read in ordered.pairs(order.finals) do
    for _, later in ipairs(order.versions) do
      local writer = all.txns[later.writer]
      if (read.version.writer == 0 or read.version.updater == writer.id)
         and has_ended(writer, read.txn.call) then
        note(findings, "lost-write", { txn = read.txn, key = order.key,
          element = later.value, other = writer })
      end
    end
  end
end

local function order_of(key, initial)
  local versions, by_value = {}, { [initial] = { writer = 0, readers = NONE } }
  for _, value in ipairs(key.appends) do
    local writer = key.writer[value]
    if writer.outcome ~= "fail" and not key.is_intermediate[value] then
      local version = { key = key, value = value, writer = writer.id,
        readers = NONE, at = 0 }
      versions[#versions + 1], by_value[value] = version, version
    end
  end
  return { key = key, elements = NONE, seen = NONE, reads = 0, last_call = 0,
    finals = {}, value = initial, versions = versions, by_value = by_value }
end

--- Examines all reads, and sets is_committed in each transaction.
---@param all Collected
---@param rank integer of the level
---@return table<any, RegisterOrder> orders by the name of the key
---@return table<string, AnomalyFinding> found by the name of the anomaly
function registers.examine(all, rank)
  local orders, findings = {}, {}
  for _, key in ipairs(all.keys) do
    orders[key.name] = order_of(key, all.history.initial or NIL)
  end
  for _, txn in ipairs(all.txns) do
    txn.is_committed = txn.outcome == "ok"
  end
  for _, txn in ipairs(all.txns) do
    if txn.outcome == "ok" then
      check_steps(findings, all, orders, txn, rank)
    end
  end
  for _, key in ipairs(all.keys) do
    check_finals(findings, all, orders[key.name])
  end
  return orders, findings
end

--- Counts the acknowledged writes that lie in time between the last read of
--- their key and the write that it shows.
---@param orders table<any, RegisterOrder>
---@return integer
function registers.count_missing(orders)
  local count = 0
  for _, order in pairs(orders) do
    local writers = order.key.writer
    local shown = order.last_read and writers[order.last_read.value]
    for _, version in ipairs(order.versions) do
      local later = writers[version.value]
      if (not shown or has_ended(shown, later.call))
         and has_ended(later, order.last_call) then
        count = count + 1
      end
    end
  end
  return count
end

return registers
