-- SPDX-License-Identifier: MIT
--
-- requests.lua - the HTTP requests to an application that are in flight.
--
-- Each has its own connection. Like a load balancer, it tries the next process
-- if it cannot connect. Once it has been sent, it is never repeated.

local connection = require "raft.chaos.driver.connection"
local core = require "raft.core"
local http = require "raft.chaos.driver.http"
local json = require "raft.internal.support.json"

---@class AppRequest
---@field ids integer[] the processes that may receive it
---@field at integer the index in 'ids' of the next attempt
---@field method string
---@field is_read boolean?
---@field path string
---@field body string?
---@field headers table<string, string>?
---@field timeout_us integer

---@class AppRequests
---@field places ExternalPlaces
---@field open table[]
local Requests = {}
Requests.__index = Requests

local requests = {}

local RETRY_US = 20 * 1000

---@param places ExternalPlaces
---@return AppRequests
function requests.new(places)
  return setmetatable({ places = places, open = {} }, Requests)
end

--- Starts a request.
---@param request AppRequest
---@param on_end function receives the results of cluster:http
function Requests:add(request, on_end)
  table.insert(self.open, { request = request, on_end = on_end, due = 0,
    deadline = core.now() + request.timeout_us })
end

local function exchange(conn, request)
  local status, body, headers = http.request(conn, request.method, request.path,
    request.body, request.headers)
  if (headers["content-type"] or ""):lower():find "[/+]json" then
    local ok, value = json.decode(body)
    if ok then
      return { status, value, headers }
    end
  end
  return { status, body, headers }
end

-- Returns the results of a call, once it has ended.
local function step(self, call)
  local request = call.request
  if not call.conn and core.now() >= call.due then
    call.conn = self.places:connection_to(request.ids[request.at])
    connection.begin(call.conn, exchange, request)
  end
  if call.conn then
    local outcome, result = connection.step(call.conn)
    if outcome == "ok" then
      return result
    elseif outcome == "unreachable" then
      call.conn, call.due = nil, core.now() + RETRY_US
      request.at = request.at % #request.ids + 1
    elseif outcome then
      return { nil, result, "unknown" }
    end
  end
  if core.now() < call.deadline then
    return nil
  elseif call.conn and connection.has_sent(call.conn) then
    return { nil, connection.NO_ANSWER, "timeout" }
  end
  return { nil, "cannot connect to the application at its HOST and PORT",
           "unreachable" }
end

local function disconnect(call)
  if call.conn then
    connection.close(call.conn)
  end
end

--- Takes the next step of each request, without waiting.
---@return boolean any whether requests have ended
function Requests:run_once()
  local calls = self.open
  self.open = {}
  for _, call in ipairs(calls) do
    local results = step(self, call)
    if results then
      disconnect(call)
      call.on_end(results[1], results[2], results[3])
    else
      table.insert(self.open, call)
    end
  end
  return #self.open < #calls
end

function Requests:close()
  for _, call in ipairs(self.open) do
    disconnect(call)
  end
  self.open = {}
end

return requests
