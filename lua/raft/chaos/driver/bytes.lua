-- SPDX-License-Identifier: MIT
--
-- bytes.lua - converts between the two forms of a driver's requests.
--
--   straight-line code   functions of bytes
--   call                 encode, decode and connect
--   leads                role_request and decode_role
--   appoint              promote
--
-- The cluster runs only the left column. The drivers of etcd and Redis also
-- offer the right one, since other drivers extend them or call their functions.

local connection = require "raft.chaos.driver.connection"

local bytes = {}

local is_offered = {} -- the functions that bytes.offer has made

-- ---- functions of bytes as straight-line code ------------------------------

--- Returns whether a driver has its own function of this name, instead of none
--- or one from bytes.offer.
---@param driver table
---@param name string
---@return boolean
function bytes.is_own(driver, name)
  return driver[name] ~= nil and not is_offered[driver[name]]
end

---@param driver table has encode and decode
---@return function call
function bytes.call(driver)
  return function(conn, command)
    if driver.connect and not conn.wire then
      conn.wire = driver.connect(conn.place) or nil
      conn.is_foreign = conn.wire ~= nil
    end
    connection.open(conn)
    conn:send(driver.encode(command))
    while true do
      local what, result, rest = driver.decode(connection.more(conn), command)
      if what == "ok" then
        conn.input = rest
        return result
      elseif what == "refused" then
        conn:refuse(result)
      elseif what == "failed" then
        conn:fail(result)
      end
    end
  end
end

---@param driver table has role_request and decode_role
---@return function leads
function bytes.leads(driver)
  return function(conn)
    conn:send(driver.role_request)
    local term
    repeat
      term = driver.decode_role(connection.more(conn))
    until term ~= nil
    conn.input = ""
    return term
  end
end

---@param driver table has promote
---@return function appoint
function bytes.appoint(driver)
  return function(conn, place)
    for _, request in ipairs(driver.promote(place.of(place.leader))) do
      if request.id == place.id then
        conn:send(request.bytes)
      end
    end
  end
end

-- ---- straight-line code as functions of bytes ------------------------------

-- Runs a function that makes one request, with 'answer' as all that arrives.
-- Returns the request, the outcome, the result and the unread bytes.
local function rehearse(fn, argument, place, answer)
  local conn, sent = connection.new(place), ""
  conn.input, conn.is_foreign = answer, true
  conn.wire = { close = function() end, send = function(_, more)
    sent = sent .. more
    return true
  end }
  connection.begin(conn, fn, argument)
  local outcome, result = connection.step(conn)
  return sent, outcome, result, conn.input:sub(conn.at)
end

local function promotion(appoint, place)
  local requests = {}
  for id = 1, place.nodes do
    local own = setmetatable({ id = id }, { __index = place })
    table.insert(requests, id == place.leader and 1 or #requests + 1,
      { id = id, bytes = (rehearse(appoint, own, own, "")) })
  end
  return requests
end

--- Adds the functions of bytes to a driver whose functions make one request
--- each.
---@param driver table
---@param stand_in fun(verb: any): table returns a command of the driver whose
--- answer is read like that to a command with this first word
function bytes.offer(driver, stand_in)
  local place = { service = driver.name, host = driver.name, options = {} }
  local call, leads, appoint = driver.call, driver.leads, driver.appoint
  local offered = {}
  function offered.encode(command)
    return (rehearse(call, command, place, ""))
  end
  function offered.decode(answer, command)
    local _, outcome, result, rest = rehearse(call,
      stand_in(command and command[1]), place, answer)
    if outcome == "ok" then
      return outcome, result, rest
    end
    return outcome or "more", result
  end
  offered.promote = appoint and function(leader)
    return promotion(appoint, leader)
  end
  offered.decode_role = leads and function(answer)
    local _, outcome, term = rehearse(leads, place, place, answer)
    return outcome and (outcome == "ok" and term or false)
  end
  driver.role_request = leads and (rehearse(leads, place, place, ""))
  for name, fn in pairs(offered) do
    driver[name], is_offered[fn] = fn, true
  end
  if leads then
    is_offered[driver.role_request] = true
  end
end

return bytes
