-- SPDX-License-Identifier: MIT
--
-- actions.lua - what a user can do to a run.
--
-- Requests come from the network, so every argument is checked. Each function
-- in ACTIONS takes the run, the request and the session. It refuses the request
-- before it changes anything, or returns a function that performs it.

local core = require "raft.core"
local line = require "raft.machine.line"
local tables = require "raft.internal.support.tables"

local actions = {}

local CLIENTS_MAX = 64 -- SIM_CLIENTS_MAX of core/sim/simulation.h
local COMMAND_MAX = 1000 -- bytes
local DELAY_MAX = 60 * 1000000

local function refuse(format, ...)
  error({ refusal = format:format(...) }, 0)
end

local function whole(value, what, least, most)
  if type(value) ~= "number" or value % 1 ~= 0 or value < least
     or value > most then
    refuse("Expected %s from %d to %d.", what, least, most)
  end
  return math.floor(value)
end

local function id_of(run, value)
  return whole(value, "a member", 1, #run.reader.members)
end

-- ---- members ----------------------------------------------------------------

local ACTIONS = {}

-- Returns the member of a request, which must be in one of the states.
local function member_in(run, request, states)
  local one = run.reader.members[id_of(run, request.member)]
  if not states:find(one.state, 1, true) then
    refuse("Member %d is %s.", one.id, one.state == "up" and "running"
      or one.state)
  end
  return one.id
end

for verb, states in pairs { crash = "up paused", start = "down", pause = "up",
  resume = "paused" } do
  ACTIONS[verb] = function(run, request)
    local id = member_in(run, request, states)
    return function()
      run.handle[verb](run.handle, id)
    end
  end
end

function ACTIONS.restart(run, request)
  local id = id_of(run, request.member)
  return function()
    if run.reader.members[id].state ~= "down" then
      run.handle:crash(id)
    end
    run.handle:start(id)
  end
end

-- ---- links ------------------------------------------------------------------

local function is_cut(run, from, to)
  return tables.contains(run.reader.cuts[from], to)
end

-- The simulator counts how often a direction was cut, so each is cut only if it
-- is open, and mended until it is open.
local function change_links(run, id, others, is_both, wants_cut)
  local function pending()
    local both, out, back = {}, {}, {}
    for _, other in ipairs(others) do
      local is_out = is_cut(run, id, other) ~= wants_cut
      local is_back = is_both and is_cut(run, other, id) ~= wants_cut
      table.insert(is_out and is_back and both or is_out and out
        or is_back and back or {}, other)
    end
    return #both + #out + #back > 0 and { both, out, back } or nil
  end
  if not pending() then
    refuse(wants_cut and "That is cut already." or "Nothing is cut there.")
  end
  return function()
    local handle, lists = run.handle, pending()
    while lists and not run.ended do
      if lists[1][1] then
        handle[wants_cut and "partition" or "join"](handle, id, lists[1])
      elseif lists[2][1] then
        handle[wants_cut and "cut" or "mend"](handle, id, lists[2])
      else
        handle[wants_cut and "cut" or "mend"](handle, lists[3], id)
      end
      run:collect()
      lists = pending()
    end
  end
end

for verb, wants_cut in pairs { cut = true, mend = false } do
  ACTIONS[verb] = function(run, request)
    local from, to = id_of(run, request.from), id_of(run, request.to)
    if from == to then
      refuse "Expected two different members."
    end
    return change_links(run, from, { to }, request.both ~= false, wants_cut)
  end
end

for verb, wants_cut in pairs { isolate = true, rejoin = false } do
  ACTIONS[verb] = function(run, request)
    local id, others = id_of(run, request.member), {}
    for _, one in ipairs(run.reader.members) do
      local has_run = one.state ~= "down" or one.term > 0
      others[#others + 1] = one.id ~= id and (has_run or not wants_cut
        or one.id <= run.flat.members) and one.id or nil
    end
    return change_links(run, id, others, true, wants_cut)
  end
end

function ACTIONS.heal(run)
  return function()
    run.handle:heal()
  end
end

-- ---- messages ---------------------------------------------------------------

local function message_of(run, request)
  local own, id = run.reader, request.message
  local due = type(id) == "number" and own.messages[id] and own.flying[id]
  if not due then
    refuse "That message is not in flight."
  elseif due <= run:now() and own.members[own.messages[id].to].state == "paused"
  then
    refuse "That message has arrived, and waits for its paused receiver."
  end
  return id
end

function ACTIONS.drop(run, request)
  local id = message_of(run, request)
  return function()
    run.handle:drop_message(id)
  end
end

function ACTIONS.delay(run, request, session)
  local id = message_of(run, request)
  local by = whole(request.by or (5 * session.subject.delay_us),
    "a delay in microseconds", 1, DELAY_MAX)
  return function()
    run.handle:delay_message(id, by)
  end
end

-- ---- commands ---------------------------------------------------------------

-- A service would answer with all its names, such as line.try, which only
-- clients call. raft.kv has more names than line.KV lists.
local function check_unknown(handlers, name, only)
  if handlers == line.KV or (handlers.closed or {})[name]
     or not (handlers.command[1] or handlers.query[1]) then
    return
  end
  local names = {}
  for _, noun in ipairs(only and { only } or { "command", "query" }) do
    for _, handler in ipairs(handlers[noun]) do
      table.insert(names, handler.name)
    end
  end
  refuse("Expected the name of a %s: %s.", only or "command or query",
    names[1] and table.concat(names, ", ") or "the service has none")
end

-- Reads a line as luaraft dev does. Returns the call, and its kind, which the
-- name of a query or a sign may change.
local function call_of(handlers, typed, kind)
  if type(typed) ~= "string" or not typed:find "[^%s!?]" or #typed > COMMAND_MAX
  then
    refuse("Expected a command of 1 to %d bytes.", COMMAND_MAX)
  end
  local sign, text = typed:match "^%s*([!?]?)%s*(.-)%s*$"
  local forced = line.NOUNS[sign] or kind ~= "write" and "query" or nil
  local noun, handler = line.find_handler(handlers, line.name(text), forced)
  local ok, value = line.parse(text, handler and handler.types)
  if not ok then
    refuse("%s", value)
  elseif not handler and sign == "" then
    check_unknown(handlers, line.name(text), forced)
  end
  if (forced or noun) ~= "query" then
    return value, "write"
  end
  return value, kind == "write" and "read" or kind
end

---@class PlayClient
---@field number integer
---@field member integer the only member that it asks; 0: any
---@field home integer? the member that it asks first

-- Returns a client without an open call, or nil. A client in the list may
-- belong to a discarded future, so the run has the last word.
local function idle_client(run, clients, member, home)
  local own, count = run.reader, select(2, run.handle:counts())
  for _, client in ipairs(clients) do
    local call = own.calls[own.latest_calls[client.number]]
    if client.member == member and (client.home == home or count == CLIENTS_MAX)
       and call and call.member == member and call.outcome ~= "open" then
      return client.number
    end
  end
end

function ACTIONS.command(run, request, session)
  local subject = session.subject
  local member = whole(request.member or 0, "a member", 0, #run.reader.members)
  local command, kind = call_of(subject.handlers, request.text,
    request.kind or "write")
  local ok, bytes = core.encode(command)
  local home = member > 0 and member or run.handle:leader()
  local number = idle_client(run, session.clients, member, home)
  local rule = subject.challenge and subject.challenge.refuse
  local objection = ok and rule and rule(kind, command)
  if not ok then
    refuse("%s", bytes)
  elseif kind ~= "write" and not tables.contains(subject.reads, kind) then
    refuse("Expected a write, or one of: %s.",
      table.concat(subject.reads, ", "))
  elseif objection then
    refuse("%s", objection)
  elseif not number and select(2, run.handle:counts()) >= CLIENTS_MAX then
    refuse("A run has at most %d clients. Wait for an answer.", CLIENTS_MAX)
  end
  return function()
    if not number then
      -- Without a session, the log of the engine has only the user's commands.
      number = run.handle:client(run.is_program, home, member > 0)
      table.insert(session.clients,
        { number = number, member = member, home = home })
    end
    run.handle:invoke(number, kind, bytes)
  end
end

-- ---- requests of an operator ------------------------------------------------

local function check_operator(session)
  if not session.subject.has_operator then
    refuse(session.subject.challenge and "Not in this challenge."
      or "Only members of luaraft know this request.")
  end
end

local function leader_of(run)
  return run.handle:leader() or refuse "There is no leader to ask."
end

local function ids_of(run, list, taken)
  local ids = {}
  if type(list) ~= "table" then
    refuse "Expected a list of members."
  end
  for i, value in ipairs(list) do
    ids[i] = id_of(run, value)
    if taken[ids[i]] then
      refuse("Member %d is named twice.", ids[i])
    end
    taken[ids[i]] = true
  end
  return ids
end

function ACTIONS.members(run, request, session)
  check_operator(session)
  local taken, leader = {}, leader_of(run)
  local voters = ids_of(run, request.voters, taken)
  local learners = ids_of(run, request.learners or {}, taken)
  if #voters == 0 then
    refuse "Expected at least one voter."
  end
  return function()
    for id, one in ipairs(run.reader.members) do
      if taken[id] and one.state == "down" and one.term == 0 then -- a spare
        run.handle:start(id)
      end
    end
    run.handle:set_members(leader, voters, learners)
  end
end

function ACTIONS.transfer(run, request, session)
  check_operator(session)
  local id, leader = id_of(run, request.member), leader_of(run)
  if id == leader then
    refuse("Member %d leads already.", id)
  elseif not tables.contains(run.reader.members[leader].voters, id) then
    refuse("Member %d is no voter.", id)
  end
  return function()
    run.handle:transfer(leader, id)
  end
end

function ACTIONS.snapshot(run, request, session)
  check_operator(session)
  local id = member_in(run, request, "up")
  return function()
    run.handle:snapshot(id)
  end
end

--- Returns whether there is an action of that name.
---@param name any
---@return boolean
function actions.has(name)
  return ACTIONS[name] ~= nil
end

--- Checks a request.
---@param session PlaySession
---@param run PlayReplay the run at the moment of the action
---@param request table
---@return fun()? perform
---@return string? message why the request is refused
function actions.prepare(session, run, request)
  local ok, result = pcall(ACTIONS[request["do"]], run, request, session)
  if ok then
    return result
  elseif type(result) ~= "table" then
    error(result, 0)
  end
  return nil, result.refusal
end

return actions
