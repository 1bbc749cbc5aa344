-- SPDX-License-Identifier: MIT
--
-- doubts.lua - collects the reasons why a pass may mean nothing, over all
-- seeds. scenario/verdict/stages.lua lists them.

local ordered = require "raft.ordered"
local tables = require "raft.internal.support.tables"

local doubts = {}

---@class Doubt
---@field name string
---@field text string
---@field key string? tells apart the doubts of one name
---@field is_certain boolean? a seed without this doubt does not dispel it
---@field is_remark boolean? it may be harmless, so it decides no verdict
---@field proved integer? for the one doubt about the history: how many of the
--- three parts of the rule in evidence.lua hold
---@field is_final boolean? it makes its run inconclusive at once

--- A result, or the sum of several. It has only plain values, for JSON.
---@class Doubted
---@field doubts Doubt[]?
---@field struck string[]? the keys of steps that have had an effect. That
--- dispels their doubts in all seeds, even certain ones.

-- The doubts about two histories match, whatever their names are.
local function find(list, doubt)
  for _, other in ipairs(list or {}) do
    if other.proved and doubt.proved or not (other.proved or doubt.proved)
       and other.name == doubt.name and other.key == doubt.key then
      return other
    end
  end
end

--- Adds a doubt, unless the run has it. The one about the history comes first.
---@param run Cluster|SimResult the cluster, until there is a result
---@param doubt Doubt
function doubts.add(run, doubt)
  run.doubts = run.doubts or {}
  if not find(run.doubts, doubt) then
    table.insert(run.doubts, doubt.proved and 1 or #run.doubts + 1, doubt)
  end
end

-- Chooses between two seeds' forms of a doubt. Of two histories, the one that
-- has proved most decides.
local function replaces(again, doubt)
  return doubt.is_remark or doubt.proved and again.proved > doubt.proved
end

--- Returns what remains in doubt after one more seed, or group of seeds.
---@param so_far Doubted? nil: there was no seed before
---@param more Doubted|SimResult
---@return Doubted
function doubts.merge(so_far, more)
  local before, list = so_far or {}, {}
  for _, doubt in ipairs(before.doubts or {}) do
    local again = find(more.doubts, doubt)
    if again and replaces(again, doubt) then
      table.insert(list, again)
    elseif again or doubt.is_certain then
      table.insert(list, doubt)
    end
  end
  for _, doubt in ipairs(more.doubts or {}) do
    if (doubt.is_certain or not so_far) and not find(list, doubt) then
      table.insert(list, doubt)
    end
  end
  local struck, left = {}, {}
  for _, keys in ipairs { before.struck or {}, more.struck or {} } do
    for _, key in ipairs(keys) do
      struck[key] = true
    end
  end
  for _, doubt in ipairs(list) do
    if not struck[doubt.key] then
      table.insert(left, doubt)
    end
  end
  return { doubts = left, struck = next(struck) and ordered.keys(struck) }
end

--- Lists all doubts.
---@param doubted Doubted|SimResult|nil
---@return Doubt[]
function doubts.list(doubted)
  return doubted and doubted.doubts or {}
end

--- Returns the first doubt that is more than a remark.
---@param doubted Doubted|SimResult|nil
---@return Doubt?
function doubts.deciding(doubted)
  for _, doubt in ipairs(doubts.list(doubted)) do
    if not doubt.is_remark then
      return doubt
    end
  end
end

--- Returns whether a scenario accepts the doubt of that name.
---@param options table the options of the scenario
---@param name string
---@return boolean
function doubts.is_accepted(options, name)
  return tables.contains(options.accept, name)
end

--- Returns the message for a doubt that makes a run inconclusive.
---@param doubt Doubt
---@return string
function doubts.text(doubt)
  return ('%s; if that is intended, add accept = { "%s" }'):format(doubt.text,
    doubt.name)
end

return doubts
