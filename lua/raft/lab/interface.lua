-- SPDX-License-Identifier: MIT
--
-- interface.lua - checks that a learner's Raft uses the names that the pages of
-- the course document, since the rules can read no others.

local messages = require "raft.internal.support.messages"

local interface = {}

local function is_whole(value)
  return type(value) == "number" and value >= 0 and value % 1 == 0
    and value < 2 ^ 31
end

local function is_entry(entry)
  return type(entry) == "table" and is_whole(entry.term)
end

local function list_of(is_item)
  return function(list)
    for i = 1, type(list) == "table" and #list or 0 do
      if not is_item(list[i]) then
        return false
      end
    end
    return type(list) == "table" and (#list > 0 or next(list) == nil)
  end
end

local ROLES = { follower = true, pre_candidate = true, candidate = true,
                leader = true }

local function is_id(value)
  return is_whole(value) and value >= 1 and value <= 15
end

local WHOLE = { is_whole, "an integer from 0" }
local BOOLEAN = { function(value)
  return type(value) == "boolean"
end, "true or false" }
local ENTRIES = { list_of(is_entry), "a list of entries that each have a term" }

local function optional(kind)
  return { function(value)
    return value == nil or kind[1](value)
  end, kind[2] .. ", or nil" }
end

-- Each row: the field, the first stage that needs it, its kind.
local STATE = {
  { "term", 1, WHOLE },
  { "vote", 1, optional { is_id, "the id of a member" } },
  { "role", 1, { function(value)
    return ROLES[value]
  end, '"follower", "candidate" or "leader"' } },
  { "commit", 1, WHOLE },
  { "base", 1, optional(WHOLE) },
  { "log", 1, { function(value)
    return type(value) == "table"
  end, "a list of entries" } },
  { "voters", 9, { list_of(is_id), "a list of ids" } },
}

local MESSAGES = {
  vote = { { "term", 1, WHOLE }, { "last_index", 4, WHOLE },
    { "last_term", 4, WHOLE } },
  vote_result = { { "term", 1, WHOLE }, { "granted", 1, BOOLEAN } },
  append = { { "term", 1, WHOLE }, { "prev_index", 3, WHOLE },
    { "prev_term", 3, WHOLE }, { "entries", 3, ENTRIES },
    { "commit", 5, WHOLE } },
  append_result = { { "term", 1, WHOLE }, { "success", 3, BOOLEAN } },
  snapshot = { { "term", 1, WHOLE }, { "last_index", 8, WHOLE },
    { "last_term", 8, WHOLE } },
}
local IS_TERM_OF_ENTRY = { prev_term = true, last_term = true }
local MATCH = { { "match", 3, WHOLE } }

local function mistake(stage, rows, value, id, name)
  for i = 1, #rows do
    local field, first, kind = rows[i][1], rows[i][2], rows[i][3]
    if stage >= first and not kind[1](value[field]) then
      local text = ("member %d: %s%s: %s"):format(id, name, field,
        select(2, messages.expected(kind[2], value[field])))
      if value[field] == nil and IS_TERM_OF_ENTRY[field] then
        return text .. ". If you set this field, you have asked for the term"
          .. " of an entry that the log lacks: at index 0, beyond its end, or"
          .. " in the snapshot"
      end
      return text
    end
  end
end

local checked = setmetatable({}, { __mode = "k" }) -- the set of good entries

-- Looks at the entries that a turn can have added.
local function log_mistake(stage, state, id)
  local log = state.log
  if log[0] ~= nil then
    return ("member %d: state.log[0] is set, but the log begins at index 1:"
      .. " let a function return the term 0 for index 0"):format(id)
  end
  for at = #log, math.max(state.commit - (state.base or 0), 1), -1 do
    local entry = log[at]
    if checked[entry] then -- luacheck: ignore
    elseif not is_entry(entry) then
      return ("member %d: state.log[%d]: %s"):format(id, at,
        select(2, messages.expected("an entry with a term", entry)))
    elseif stage >= 7 and entry.client ~= nil and not is_whole(entry.sequence)
    then
      return ("member %d: state.log[%d]: expected a sequence beside its client")
        :format(id, at)
    elseif stage >= 9 and entry.voters and not list_of(is_id)(entry.voters) then
      return ("member %d: state.log[%d].voters: expected a list of ids")
        :format(id, at)
    else
      checked[entry] = true
    end
  end
end

local REQUEST_OF = { vote_result = "vote", append_result = "append" }

-- A program may add types of messages. So a documented type counts as renamed
-- only if its effect shows before any member has sent one.
local function renamed(stage, event, is_sent)
  local message = event.message
  local kind, wanted, what = message.type, nil, nil
  if event.kind == "send" then
    is_sent[kind] = true
    wanted = REQUEST_OF[kind] or message.entries and "append"
    what = REQUEST_OF[kind] and "answers with" or "sends entries in"
  elseif event.state.role == "leader" and event.from ~= event.id and stage < 9
  then
    wanted, what = "vote_result", "leads after"
  end
  if wanted and not is_sent[wanted] then
    return ('member %d %s "%s", but no message of the type "%s" was sent: does'
      .. " yours have another name?"):format(event.id, what, kind, wanted)
  end
end

--- Returns what is wrong with the state or the message of an event, or nil.
---@param stage integer
---@param event ProgramEvent
---@param is_sent table<string, boolean> the types of the run's messages so far;
--- this function adds to it
---@return string?
function interface.check(stage, event, is_sent)
  local problem = event.message and renamed(stage, event, is_sent)
  if problem then
    return problem
  elseif event.kind == "turn" then
    return mistake(stage, STATE, event.state, event.id, "state.")
      or log_mistake(stage, event.state, event.id)
  end
  local message = event.kind == "send" and event.message
  local rows = message and MESSAGES[message.type]
  if rows then
    local name = ('a message "%s": '):format(message.type)
    problem = mistake(stage, rows, message, event.id, name)
    if not problem and message.type == "append_result" and message.success then
      return mistake(stage, MATCH, message, event.id, name)
    end
    return problem
  end
end

return interface
