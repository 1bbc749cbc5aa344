-- SPDX-License-Identifier: MIT
--
-- rows.lua - checks the rows of a schedule.
--
-- It accepts exactly the rows that core/sim can replay as they are written.
-- Rows with unknown or misplaced parts are refused, because core/sim would
-- ignore them. lua/raft/schedule.lua describes the rows, and converts times and
-- commands before it calls this module.

local core = require "raft.core"
local faults = require "raft.internal.harness.backend.faults"
local quantity = require "raft.internal.support.quantity"
local messages = require "raft.internal.support.messages"

local schedule_rows = {}

local CLIENTS_MAX = 64

-- ---- arguments -------------------------------------------------------------

local function is_whole(value, least, most)
  return type(value) == "number" and value % 1 == 0 and value >= least
    and value <= most
end

local function is_set(value, least, most)
  if type(value) ~= "table" then
    return is_whole(value, least, most)
  end
  local count = 0
  for _ in pairs(value) do
    count = count + 1
  end
  for at = 1, count do
    if not is_whole(value[at], least, most) then
      return false
    end
  end
  return true
end

-- The types that the arguments and fields of a row can have. Each is a pair of
-- a validator, function(value, member count), and a description in which "%d"
-- stands for the member count.
local KINDS = {
  member = { function(value, members)
    return is_whole(value, 1, members)
  end, "a member, 1 to %d" },
  other = { function(value, members)
    return is_whole(value, 0, members)
  end, "a member, 1 to %d, or 0 for any" },
  leader = { function(value, members)
    return is_whole(value, 0, members)
  end, "a member, 1 to %d, or 0 for the leader" },
  client = { function(value)
    return is_whole(value, 1, CLIENTS_MAX)
  end, "a client, 1 to " .. CLIENTS_MAX },
  side = { function(value, members)
    return is_set(value, 0, members)
  end, "a member, 1 to %d, 0 for clients, or a list of them" },
  voters = { function(value, members)
    return is_set(value, 1, members)
  end, "a member, 1 to %d, or a list of them" },
  number = { function(value)
    return is_whole(value, 0, quantity.MAX)
  end, "an integer from 0" },
  signed = { function(value)
    return is_whole(value, -quantity.MAX / 4, quantity.MAX / 4)
  end, "an integer" },
  changes = { function(value)
    return type(value) == "table" and is_set(value, 0, 65535)
  end, "a list of integers" },
  code = { function(value)
    return type(value) == "string"
  end, "encoded code, or the name of an edition" },
  key = { function(value)
    return type(value) == "string" and #value >= 1 and #value <= 255
  end, "a string of 1 to 255 bytes" },
  caller = { function(value)
    return type(value) == "string" and #value <= 63 and not value:find "%c"
  end, "a name of at most 63 bytes" },
  command = { function()
    return true -- schedule.lua encodes it
  end, "a command" },
}

-- Returns an argument type that accepts only the words in 'text'.
local function word(text)
  local list, is_one = {}, {}
  for name in text:gmatch("%S+") do
    list[#list + 1], is_one[name] = name, true
  end
  return { function(value)
    return is_one[value] == true
  end, "one of " .. table.concat(list, ", "), list }
end

KINDS.keep = word "some nothing everything contents"
KINDS.rot = word "flip short gone"
KINDS.part = word "disk machine"
KINDS.switch = word "on off"
KINDS.way = word "beside close_first"
KINDS.wish = word "learner voter at"
KINDS.shortage = word "off copy any"
KINDS.lane = word "plain paced urgent"
KINDS.call = word "write read stale lease follower bounded"

local function option_names()
  local names = {}
  for i, row in ipairs(core.sim_options()) do
    names[i] = row.name
  end
  return table.concat(names, " ")
end

KINDS.option = word(option_names())
KINDS.option[2] = "an option of the simulator"

-- ---- rows ------------------------------------------------------------------

-- Parses the description of a schedule row: the kinds of its arguments, then
-- its fields as "name=kind". "?" marks an optional part.
local function shape(text)
  local parts = { fields = {} }
  for part in text:gmatch "%S+" do
    local name, mark, kind = part:match "^([%w_]-)=?(%??)(%w+)$"
    local argument = { kind = KINDS[kind], may_miss = mark == "?", name = name }
    if name == "" then
      parts[#parts + 1] = argument
    else
      parts.fields[#parts.fields + 1], parts.fields[name] = argument, argument
    end
  end
  return parts
end

local function shapes(texts)
  local names = {}
  for name, text in pairs(texts) do
    texts[name] = shape(text)
    names[#names + 1] = name
  end
  table.sort(names)
  return texts, names
end

local function action_texts()
  local texts = {}
  for _, fault in ipairs(faults.rows) do
    texts[fault.name] = fault.action
  end
  return texts
end

local ACTIONS, ACTION_NAMES = shapes(action_texts())

local DECISIONS, DECISION_NAMES = shapes {
  drop = "", delay = "by=number", late = "by=number", twice = "by=number",
  flip = "value=number", failure = "", keep = "changes=changes",
  skew = "by=number", sessionless = "", home = "value=number", pinned = "",
  inspect = "",
}

local function subjects(list, about, text)
  for name in text:gmatch("%S+") do
    list[#list + 1], list[name] = name, about
  end
end

local SUBJECTS = {}
subjects(SUBJECTS, shape "from=other to=other", [[pre_vote pre_vote_result vote
  vote_result append append_result probe message dial greeting down redial]])
subjects(SUBJECTS, shape "client=client member=?other", [[connect connected
  request reply hang_up disconnected client]])
subjects(SUBJECTS, shape "member=other", [[sync write change apply claim process
  run]])

-- TIMED lists the fields that every action row ("crash") can have, and COUNTED
-- those of every random-decision row ("drop"). OWN lists the fields that are
-- accepted without a check: the operation in the history ('op', see
-- scenario/recorder.lua) and the encoded command ('bytes').
local TIMED = shape("at=number after=?number").fields
local COUNTED = shape("nth=number").fields
local OWN = { op = true, bytes = true }

-- ---- checks ----------------------------------------------------------------

local function nearest(value, names)
  local near = type(value) == "string" and messages.nearest(value, names)
  return near and (', did you mean "%s"?'):format(near) or ""
end

local function refuse(what, argument, value, members)
  local _, message = messages.expected(argument.kind[2]:format(members), value)
  return nil, what .. ": " .. message .. nearest(value, argument.kind[3] or {})
end

local function check_arguments(row, name, expected, members)
  for i, argument in ipairs(expected) do
    local value = row[i + 1]
    if not (value == nil and argument.may_miss)
       and not argument.kind[1](value, members) then
      return refuse(name, argument, value, members)
    end
  end
  return true
end

local function check_fields(row, name, list, members)
  for _, argument in ipairs(list) do
    local value = row[argument.name]
    if not (value == nil and argument.may_miss)
       and not argument.kind[1](value, members) then
      return refuse(name .. ": " .. argument.name, argument, value, members)
    end
  end
  return true
end

-- Checks that a schedule row has no unknown fields and not too many arguments.
local function check_keys(row, name, count, lists)
  for key, value in pairs(row) do
    local is_known = OWN[key] or type(key) == "number" and key <= count
    for _, list in ipairs(lists) do
      is_known = is_known or list[key]
    end
    if not is_known and type(key) == "number" then
      return nil, ("%s: expected %d argument%s, got one more: %s"):format(name,
        count - 1, count == 2 and "" or "s", messages.describe(value))
    elseif not is_known then
      local names = {}
      for _, list in ipairs(lists) do
        for _, argument in ipairs(list) do
          names[#names + 1] = argument.name
        end
      end
      return nil, ("%s: unknown field %s%s"):format(name,
        messages.describe(key), nearest(key, names))
    end
  end
  return true
end

local function check_lists(row, name, count, lists, members)
  local ok, message = check_keys(row, name, count, lists)
  for _, list in ipairs(lists) do
    if not ok then
      break
    end
    ok, message = check_fields(row, name, list, members)
  end
  return ok, message
end

local function check_action(row, members)
  local name, expected = row[1], ACTIONS[row[1]]
  local ok, message = check_arguments(row, name, expected, members)
  if not ok then
    return nil, message
  end
  return check_lists(row, name, #expected + 1, { TIMED, expected.fields },
    members)
end

local function check_decision(row, members)
  local name, about = row[1], SUBJECTS[row[2]]
  if not about then
    return nil, ("%s: %s%s"):format(name, select(2, messages.expected(
      "one of " .. table.concat(SUBJECTS, ", "), row[2])),
      nearest(row[2], SUBJECTS))
  end
  return check_lists(row, name .. " " .. row[2], 2,
    { COUNTED, about.fields, DECISIONS[name].fields }, members)
end

--- Checks that 'rows' is a list without holes, since a replay would ignore the
--- rows after a hole.
---@param rows table
---@return true? ok
---@return string? message
---@return integer? at number of the missing row, if one is missing
function schedule_rows.check_list(rows)
  local count = #rows
  for key in pairs(rows) do
    if type(key) ~= "number" or key % 1 ~= 0 or key < 1 then
      return nil, "expected a list of rows, got " .. messages.describe(key)
        .. " as a place in it"
    end
    count = math.max(count, key)
  end
  for at = 1, count do
    if rows[at] == nil then
      return nil, "expected a row, got nothing", at
    end
  end
  return true
end

--- Checks one row of a schedule. Its times must already be converted to
--- microseconds.
---@param row table
---@param members integer how many members there are, spares included
---@return true? ok
---@return string? message
function schedule_rows.check(row, members)
  local name = row[1]
  if ACTIONS[name] then
    return check_action(row, members)
  elseif DECISIONS[name] then
    return check_decision(row, members)
  end
  local near = nearest(name, ACTION_NAMES)
  local _, message = messages.expected("an action or a decision, such as"
    .. ' "crash" or "drop"', name)
  return nil, message
    .. (near == "" and nearest(name, DECISION_NAMES) or near)
end

return schedule_rows
