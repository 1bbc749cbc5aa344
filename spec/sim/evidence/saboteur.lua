-- SPDX-License-Identifier: MIT
--
-- saboteur.lua - a program that serves any machine, with one flaw or none.
--
-- All members share one copy of the machine, which survives their restarts. So
-- the program is correct without any protocol, unless it has a flaw.

local bare = require "raft.machine.bare"
local restore = require "raft.internal.fuzz.compare.restore"

local saboteur = {}

local CRASHED, ABORTED = 13, 14 -- Maelstrom's indefinite and definite errors
local DELAY_MAX_US = 8000000 -- less than the timeout of a final call
local SHARED_REQUESTS = 5 -- that an old copy has seen

local function apply(copy, entry, now)
  copy.index = copy.index + 1
  entry.index, entry.time, entry.random = copy.index, now, ("0"):rep(16)
  local result = assert(copy.machine:apply { entry })[1]
  return result.status, result.value
end

local function serve(copy, request, now)
  if copy.has_timers and now > copy.time then
    apply(copy, { elapsed = now - copy.time }, now)
  end
  copy.time = math.max(copy.time, now)
  if request.is_query then
    return copy.machine:query(request.command)
  end
  return apply(copy, { command = request.command }, copy.time)
end

local function open(name, now)
  return { machine = assert(bare.open { machine = name }), index = 0,
    time = now, has_timers = name:find "services" }
end

--- Makes the program for one run.
---@param name string of the machine
---@param flaw string a column of the table in saboteurs_spec.lua
---@param maelstrom string? the name of Maelstrom's workload, if it is one
---@return function program
---@return function close
function saboteur.new(name, flaw, maelstrom)
  local now, requests, has_started = 0, 0, {}
  local shared, old = open(name, now), open(name, now)
  assert(shared.machine:snapshot())
  local empty = assert(restore.pieces_of(shared.machine))

  local function answer(node, request)
    now = math.max(now, node:now())
    local copy = shared
    if flaw == "serves an old copy" and requests <= SHARED_REQUESTS then
      serve(old, request, now)
    elseif flaw == "serves an old copy" and node.id == 2 then
      copy = old
    end
    local status, value = serve(copy, request, now)
    if flaw == "stores nothing" and not request.is_query then
      assert(shared.machine:restore(empty))
    end
    if status == "ok" then
      node:reply(request, value)
    else
      node:fail(request, ABORTED, tostring(value))
    end
  end

  local function answer_after(node, request, us)
    node:after("request " .. requests, ("%.0fus"):format(us), function()
      answer(node, request)
    end)
  end

  local function program(node)
    if has_started[node.id] and flaw == "forgets at a restart" then
      assert(shared.machine:restore(empty))
    end
    has_started[node.id] = true
    node:on("request", function(request)
      local body = request.command
      if maelstrom and body.type == "topology" then
        return node:reply(request, { type = "topology_ok" })
      elseif maelstrom then
        body.workload = maelstrom
        request.is_query = body.type == "read" or body.type == "poll"
      end
      requests = requests + 1
      if flaw == "acknowledges no write" and not request.is_query
         or flaw == "answers no read" and request.is_query then
        node:fail(request, CRASHED, flaw)
      elseif flaw == "refuses a few calls" and requests % 7 == 0 then
        node:refuse(request)
      elseif request.is_query and shared.has_timers then
        -- Such a query would wait. Without a delay, its client polls wildly.
        answer_after(node, request, math.min(now / 8, DELAY_MAX_US) + 1)
      elseif flaw == "is slow" then
        answer_after(node, request, 150000)
      else
        answer(node, request)
      end
    end)
  end

  return program, function()
    shared.machine:close()
    old.machine:close()
  end
end

return saboteur
