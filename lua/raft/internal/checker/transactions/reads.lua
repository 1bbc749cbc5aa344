-- SPDX-License-Identifier: MIT
--
-- reads.lua - derives the order of each key's elements from the reads, and
-- finds the anomalies that are no cycles.

local collect = require "raft.internal.checker.transactions.collect"
local is_final = require("raft.internal.checker.promises.objects").is_final
local levels = require "raft.internal.checker.transactions.levels"

---@class KeyOrder what the reads show of a key
---@field key ListKey
---@field elements any[] the committed elements that were read, in order
---@field seen_by Transaction[] the first that read each of these
---@field is_forked boolean two reads disagree, so no order is known
---@field readers Transaction[] those that read before they appended to the key
---@field counts integer[] how many of the elements each of these has read
---@field updater table<any, Transaction> by version: the one that read the
--- version and then appended. A version is named by its last element
---@field seen table<any, integer> by element: the last read that had it
---@field reads integer numbers the reads
---@field last_call integer the position at which the last read began
---@field finals table<string, Transaction> by final reader: its last read
---@field is_lost table<any, boolean> by element
---@field txn Transaction? the last one that was examined
---@field appends any[] its appends so far
---@field version any the version that it has read first

---@class AnomalyFinding the first example of an anomaly that is no cycle
---@field txn Transaction shows it
---@field key ListKey
---@field element any
---@field other Transaction?
---@field other_element any
---@field count integer how often the anomaly was found

local reads = {}

local NONE = {} -- no elements; also the version of the empty list

--- Counts an anomaly, and keeps its first example.
---@param findings table<string, AnomalyFinding>
---@param name string
---@param finding table an AnomalyFinding without its count
local function note(findings, name, finding)
  if not findings[name] then
    findings[name], finding.count = finding, 0
  end
  findings[name].count = findings[name].count + 1
end

reads.note = note

-- Notes an anomaly that one element of a read shows.
local function note_element(findings, name, txn, key, element)
  note(findings, name, { txn = txn, key = key, element = element,
    other = key.writer[element] })
end

-- Compares a read with the order so far, and extends the order. Returns how
-- many committed elements the read has.
local function merge(findings, order, txn, list, rank)
  local key, elements, seen = order.key, order.elements, order.seen
  local serial, count = order.reads + 1, 0
  order.reads, order.last_call = serial, txn.call
  for i = 1, #list do
    local element = list[i]
    local writer = key.writer[element]
    if not writer then
      note_element(findings, "unwritten-element", txn, key, element)
    elseif seen[element] == serial then
      note_element(findings, "duplicate-elements", txn, key, element)
    elseif writer.outcome == "fail" then
      note_element(findings, "G1a", txn, key, element)
    elseif writer.outcome == "ok" or rank > levels.UNCOMMITTED then
      -- Where reads may be dirty, they do not prove that the writer committed.
      writer.is_committed, count = true, count + 1
      if elements[count] == nil then
        elements[count], order.seen_by[count] = element, txn
      elseif elements[count] ~= element then
        order.is_forked = true
        note(findings, "incompatible-order", { txn = txn, key = key,
          element = element, other = order.seen_by[count],
          other_element = elements[count] })
      end
      local previous = key.previous[element]
      if previous and seen[previous] ~= serial then
        note_element(findings, "torn-appends", txn, key, element)
      end
    end
    seen[element] = serial
  end
  return count
end

local function is_missing(order, element, call)
  local writer = order.key.writer[element]
  return writer.outcome == "ok" and writer.finish < call
    and order.seen[element] ~= order.reads
end

-- Below strict serializability any read may be stale, so that no cycle shows a
-- lost append. But a final read, made when all is quiet, must be complete. If
-- it is repeated while a replica catches up, only the last one counts.
local function check_final(findings, order, txn)
  for _, element in ipairs(order.key.appends) do
    if is_missing(order, element, txn.call) and not order.is_lost[element] then
      order.is_lost[element] = true
      note_element(findings, "lost-append", txn, order.key, element)
    end
  end
end

-- A read ends with the transaction's own appends so far, and has no others of
-- them. Returns the version before those, or nil if the read is not like that.
local function version_of(key, txn, list, appends)
  local length = #list - #appends
  for i = 1, #appends do
    if list[length + i] ~= appends[i] then
      return nil
    end
  end
  for i = 1, length do
    if key.writer[list[i]] == txn then
      return nil
    end
  end
  return list[length] or NONE
end

local function check_read(findings, order, txn, list, rank)
  local key = order.key
  local count = merge(findings, order, txn, list, rank)
  if order.finals[txn.process] == txn then
    check_final(findings, order, txn)
  end
  local version = version_of(key, txn, list, order.appends)
  if not version then
    note(findings, "internal", { txn = txn, key = key })
    return
  elseif key.is_intermediate[version] then
    note_element(findings, "G1b", txn, key, version)
  elseif order.appends == NONE then
    table.insert(order.readers, txn)
    table.insert(order.counts, count)
  end
  order.version = order.version or version
  if order.version ~= version then
    note(findings, "fuzzy-read", { txn = txn, key = key })
  end
end

local function check_append(findings, order, txn, element)
  local version = order.version
  if order.appends ~= NONE then
    table.insert(order.appends, element)
    return
  elseif version then
    if order.updater[version] then
      note(findings, "lost-update", { txn = txn, key = order.key,
        other = order.updater[version] })
    end
    order.updater[version] = txn
  end
  order.appends = { element }
end

local function check_transaction(findings, orders, txn, rank)
  for _, step in ipairs(txn.steps) do
    local order = orders[step[2]]
    if order.txn ~= txn then
      order.txn, order.appends, order.version = txn, NONE, nil
    end
    if step[1] == "append" then
      check_append(findings, order, txn, step[3])
    else
      check_read(findings, order, txn, collect.list_of(step), rank)
    end
  end
end

local function note_final(orders, txn)
  for _, step in ipairs(txn.steps) do
    if step[1] == "r" then
      orders[step[2]].finals[txn.process] = txn
    end
  end
end

--- Examines all reads, and sets 'is_committed' of each transaction.
---@param all Collected
---@param rank integer
---@return table<any, KeyOrder> orders by the name of the key
---@return table<string, AnomalyFinding> found also what the rank allows
function reads.examine(all, rank)
  local orders, findings = {}, {}
  for _, key in ipairs(all.keys) do
    orders[key.name] = { key = key, elements = {}, seen_by = {}, readers = {},
      counts = {}, updater = {}, seen = {}, reads = 0, last_call = 0,
      finals = {}, is_lost = {}, is_forked = false, appends = NONE }
  end
  for _, txn in ipairs(all.txns) do
    txn.is_committed = txn.outcome == "ok"
    if txn.is_committed and is_final(txn.process) then
      note_final(orders, txn)
    end
  end
  for _, txn in ipairs(all.txns) do
    if txn.outcome == "ok" then
      check_transaction(findings, orders, txn, rank)
    end
  end
  return orders, findings
end

--- Counts the appends that the last read of their key lacks, although they had
--- been acknowledged before it began.
---@param orders table<any, KeyOrder>
---@return integer
function reads.count_missing(orders)
  local count = 0
  for _, order in pairs(orders) do
    for _, element in ipairs(order.key.appends) do
      if is_missing(order, element, order.last_call) then
        count = count + 1
      end
    end
  end
  return count
end

return reads
