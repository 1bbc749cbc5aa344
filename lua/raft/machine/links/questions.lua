-- SPDX-License-Identifier: MIT
--
-- questions.lua - words the questions that renames.lua has left open. The
-- candidates only help the operator, and no conversion depends on them.

local edges = require "raft.machine.links.edges"
local graph = require "raft.machine.links.graph"

local questions = {}

local ipairs, next, insert, match = ipairs, next, table.insert, string.match

local CANDIDATES_MAX = 5
-- The search for candidates visits the whole new graph, and an edited list can
-- raise a question for each of its items. So only the first questions get any.
local SEARCHES_MAX = 20

questions.NONE = "nil" -- the answer that there is no heir

---@class raft.machine.Candidate
---@field name string in the code; as an answer, it follows "OLD="
---@field text string? for an item of a list: its strings, or its line

---@class raft.machine.Question: raft.machine.Candidate of the old code
---@field kind "table"|"function"
---@field cause "names"|"contents" the latter: its heir holds other values
---@field candidates raft.machine.Candidate[] of the new code

---@return raft.machine.Candidate
local function describe(of, node)
  return { name = edges.name_of(of, node) --[[@as string]],
    text = (of.items[node] or {}).text }
end

-- Returns the edges into each old node, except those from itself.
local function holders_of(pair)
  local holders = {}
  for node, leads in next, pair.leads do
    for _, lead in ipairs(leads) do
      if lead.old ~= node then
        holders[lead.old] = holders[lead.old] or {}
        insert(holders[lead.old], { node = node, lead = lead })
      end
    end
  end
  return holders
end

-- One answer about a class or a table settles what is only a field of it.
local function owner_of(pair, holders, node)
  local names = {}
  for _, holder in ipairs(holders[node] or {}) do
    if holder.lead.is_name then
      insert(names, holder.node)
    end
  end
  local owner = not names[2] and names[1]
  local name = pair.old.names[owner]
  if name and #name < #edges.name_of(pair.old, node) and not pair.unaided[owner]
     and pair.heirs[owner] == nil and not pair.old.items[node] then
    return owner_of(pair, holders, owner)
  end
  return node
end

local function last_word(name)
  return match(name, "([%a_][%w_]*)[()]*$") or name
end

-- The candidates are where its names lead now, and what is no other's heir and
-- has its strings, ends like its name, or stands beside it.
local function candidates_of(pair, holders, node)
  local old, new, ranks = pair.old, pair.new, {}
  local name, text = edges.name_of(old, node), (old.items[node] or {}).text
  local is_taken, is_beside = {}, {}
  for _, heir in next, pair.heirs do
    is_taken[heir] = true
  end
  for _, holder in ipairs(holders[node] or {}) do
    for _, other in next, edges.from(new, pair.heirs[holder.node] or nil) do
      is_beside[other] = true
    end
    ranks[holder.lead.new or false] = is_taken[holder.lead.new] and 3 or 2
  end
  local found = {}
  for _, other in ipairs((edges.reach(new, function(step)
    return edges.kind(step) ~= "own"
  end))) do
    local other_name, rank = edges.name_of(new, other), ranks[other]
    if other_name and edges.type_of(new, other) == edges.type_of(old, node) then
      if text and text == (new.items[other] or {}).text then
        rank = 1
      elseif not rank and not is_taken[other] then
        rank = last_word(other_name) == last_word(name) and 4
          or is_beside[other] and 5
      end
      if rank then
        found[rank .. other_name] = describe(new, other)
      end
    end
  end
  local list = {}
  for _, key in ipairs(graph.steps(found)) do
    if #list < CANDIDATES_MAX then
      insert(list, found[key])
    end
  end
  return list
end

--- Returns the questions in the order of their names.
---@param open table<string, "names"|"contents"> the cause, by old name
---@param things table<string, raft.machine.Thing> by old name
---@return raft.machine.Question[]
function questions.list(open, things)
  local by_name, list, holders, searches = {}, {}, {}, 0
  for _, name in ipairs(graph.steps(open)) do
    local pair, node = things[name].pair, things[name].node
    holders[pair] = holders[pair] or holders_of(pair)
    if open[name] == "names" then
      node = owner_of(pair, holders[pair], node)
    end
    local question = describe(pair.old, node) --[[@as raft.machine.Question]]
    if not by_name[question.name] then
      question.kind = edges.type_of(pair.old, node)
      question.cause = open[name]
      question.candidates = {}
      if searches < SEARCHES_MAX then
        question.candidates = candidates_of(pair, holders[pair], node)
        searches = searches + 1
      end
      by_name[question.name] = question
    end
  end
  for _, name in ipairs(graph.steps(by_name)) do
    insert(list, by_name[name])
  end
  return list
end

--- Returns the message of a member, which has room for one question.
---@param list raft.machine.Question[]
---@return string
function questions.summary(list)
  local name = string.sub(list[1].name, 1, 60)
  local candidate = list[1].candidates[1]
  local more = list[2] and string.format(" and %d more", #list - 1) or ""
  return "the state holds " .. name .. more .. ", which the new code has"
    .. " renamed, moved or changed; say what it becomes with --rename OLD=NEW"
    .. (candidate and ", perhaps " .. string.sub(candidate.name, 1, 60) or "")
end

return questions
