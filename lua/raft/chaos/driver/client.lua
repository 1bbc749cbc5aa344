-- SPDX-License-Identifier: MIT
--
-- client.lua - functions of a driver that its client program performs.
--
--   > {"id":7,"op":"call","member":{…},"command":["get","x"]}
--   < {"id":7,"result":5}
--
-- A program has one request at a time. If that is abandoned, the program is
-- killed, since its library may wait for ever. The first request, "start",
-- needs no member and is never abandoned: otherwise a program that starts
-- slowly would be killed each time. docs/reference/drivers.md has the
-- protocol.

local connection = require "raft.chaos.driver.connection"
local core = require "raft.core"
local json = require "raft.internal.support.json"
local shorten = require "raft.internal.support.shorten"
local tables = require "raft.internal.support.tables"

local client = {}

client.limits = { start_us = 30 * 1000 * 1000, line_bytes = 64 * 1024 * 1024 }

-- The keys of an answer besides "result", and the methods that they stand for.
local METHODS = { refused = "refuse", rollback = "rollback", unknown = "fail",
                  unsupported = "unsupported" }

local function complain(conn, program, text)
  error(("driver %s: the program of %s %s"):format(conn.place.service,
    program.name, text), 0)
end

local function with_log(program, text)
  local words = program:last_words()
  return words == "" and text or text .. "; its log ends with: " .. words
end

-- ---- requests --------------------------------------------------------------

-- An empty table would be written as a list.
local function object(fields)
  return setmetatable(tables.copy(fields), {})
end

local function member_of(place)
  return { id = place.id, host = place.host, port = place.port,
           ports = object(place.ports) }
end

local function post(conn, program, request)
  local programs = conn.place.programs
  programs.last_id = programs.last_id + 1
  request.id = programs.last_id
  program.request = { id = request.id, text = json.encode(request) .. "\n",
                      sent = 0 }
end

-- ---- answers ---------------------------------------------------------------

-- Returns a line's value if it answers the request. A program that prints its
-- requests, to debug them, does not answer with that.
local function answer_in(conn, program, line)
  if not line:find "^%s*{" then
    return nil
  end
  local id = program.request.id
  local ok, value = json.decode(line)
  if not ok and line:find(('"id": ?%d%%D'):format(id)) then
    complain(conn, program, "answers with " .. value)
  elseif ok and value.id == id and not value.op then
    return value
  end
end

-- Returns the key of the outcome. A key that is misspelt must not pass for a
-- success. Languages with fixed records write null for the other outcomes.
local function outcome_of(conn, program, answer)
  local keys = {}
  for key, value in pairs(answer) do
    if key ~= "id" and value ~= core.null then
      table.insert(keys, key)
    end
  end
  local key = keys[1] or answer.result ~= nil and "result"
  if keys[2] or key ~= "result" and not METHODS[key] then
    complain(conn, program, 'must answer with "id" and one of "result",'
      .. ' "refused", "rollback", "unknown" and "unsupported", got '
      .. shorten.keep_first(json.encode(answer), 200))
  end
  return key
end

-- Waits for the answer. Returns nil and a text if it will not come.
local function await(conn, program)
  while true do
    local lines, ending = program:exchange()
    local answer, noise = nil, {}
    for _, line in ipairs(lines) do
      local value = not answer and answer_in(conn, program, line)
      if value then
        answer = value
      else
        table.insert(noise, line)
      end
    end
    if noise[1] then
      program:note(table.concat(noise, "\n"))
    end
    if answer then
      program.request = nil
      return answer
    elseif ending then
      return nil, "has ended with " .. ending
    elseif program.size > client.limits.line_bytes then
      return nil, ("prints a line of more than %d bytes"):format(
        client.limits.line_bytes)
    elseif not program.has_started
           and core.now() - program.began > client.limits.start_us then
      return nil, ('has not answered "start" within %.0f s: each answer needs'
        .. " the request's id, a line break and a flush"):format(
        client.limits.start_us / 1e6)
    end
    connection.wait(conn, program.process:fd(1))
  end
end

-- ---- tasks -----------------------------------------------------------------

local function await_start(conn, program)
  local place = conn.place
  if not program.request then
    local members = {}
    for id = 1, place.nodes + place.spares do
      members[id] = member_of(place.of(id))
    end
    post(conn, program, { op = "start", members = members,
      workload = place.workload,
      options = object(place.options), settings = object(place.settings) })
  end
  conn.task.is_starting = true
  local answer, problem = await(conn, program)
  if answer and outcome_of(conn, program, answer) ~= "result" then
    problem = 'must answer "start" with a result, got ' .. json.encode(answer)
  end
  if problem then
    program:stop()
    complain(conn, program, with_log(program, problem))
  end
  conn.task.is_starting, program.has_started = false, true
end

-- Returns the result of a request, or ends the task.
local function ask(conn, name, request)
  local programs = conn.place.programs
  local program = programs:get(name, conn.place)
  if not program.has_started then
    await_start(conn, program)
  end
  post(conn, program, request)
  conn.task.has_sent = true
  table.insert(conn.task.owned, { close = function()
    if program.request then
      program:stop()
    end
  end })
  local answer, problem = await(conn, program)
  if not answer then
    problem = with_log(program, "the client program " .. problem)
    programs:warn_once(("%s: %s"):format(name, problem))
    return conn:fail(problem)
  end
  local key = outcome_of(conn, program, answer)
  if key == "unsupported" then
    conn:unsupported(request.command or request.op)
  elseif key ~= "result" then
    local text = answer[key]
    conn[METHODS[key]](conn, type(text) == "string" and text
      or json.encode(text))
  elseif answer.result ~= core.null then
    return answer.result
  end
end

--- The function 'call' of a driver with a client program.
---@param conn DriverConnection
---@param command any
---@return any
function client.call(conn, command)
  return ask(conn, ("client-%d"):format(conn.client),
    { op = "call", member = member_of(conn.place), command = command })
end

--- Returns another function of such a driver.
---@param op string its name, such as "ready"
---@return fun(conn: DriverConnection, place: DriverPlace): any
function client.hook(op)
  return function(conn, place)
    local request = { op = op, member = member_of(conn.place) }
    if op == "appoint" then
      request.other = member_of(place.of(place.leader))
    elseif op == "add_member" or op == "remove_member" then
      request.other = member_of(place)
    end
    return ask(conn, ("%s-%d"):format(op, conn.place.id), request)
  end
end

return client
