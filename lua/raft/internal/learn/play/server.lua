-- SPDX-License-Identifier: MIT
--
-- server.lua - the routes of luaraft play, and who may use them.
--
-- Any web page that the user visits can send requests to a local port. So each
-- request needs the token, and must name this server as Host and Origin.

local frames = require "raft.internal.harness.report.frames"
local json = require "raft.internal.support.json"

local server = {}

local function respond(status, body, kind, name)
  return status, body, {
    ["Content-Type"] = (kind or "text/plain") .. "; charset=utf-8",
    ["Content-Disposition"] = name and ('attachment; filename="%s"')
      :format(name),
    ["Cache-Control"] = "no-store", ["Referrer-Policy"] = "same-origin",
    ["X-Content-Type-Options"] = "nosniff", ["X-Frame-Options"] = "DENY" }
end

--- Returns 128 random bits as text.
---@return string
function server.new_token()
  local file = assert(io.open("/dev/urandom", "rb"))
  local bytes = file:read(16)
  file:close()
  return (bytes:gsub(".", function(char)
    return ("%02x"):format(char:byte())
  end))
end

-- Takes the same time wherever the texts differ.
local function is_token(candidate, token)
  local difference = #candidate == #token and 0 or 1
  for i = 1, #token do
    difference = difference + math.abs((candidate:byte(i) or 0) - token:byte(i))
  end
  return difference == 0
end

-- Another site can make its own name resolve to this computer (DNS rebinding),
-- but then sends that name. The port is not compared, because containers and
-- tunnels change it.
local function is_own(header, host)
  local name = header:lower():gsub(":%d+$", "")
  return name == "localhost" or name == host:lower()
    or name:find "^%d+%.%d+%.%d+%.%d+$" or name:find "^%[[%x:.]+%]$"
end

local ROUTES = {}

ROUTES["GET /"] = function()
  return respond(200, require("raft.internal.learn.play.page").live(),
    "text/html")
end

ROUTES["GET /save"] = function(play)
  local text, message = play:save()
  if not text then
    return respond(409, message)
  end
  return respond(200, text, "text/plain", "play.lua")
end

ROUTES["GET /share"] = function(play)
  return respond(200,
    require("raft.internal.learn.play.page").share(play:playback()),
    "text/html", "play.html")
end

ROUTES["POST /action"] = function(play, request)
  if not request.body then
    return respond(413, "expected a body of at most 16 KiB\n")
  end
  local ok, value = json.decode(request.body)
  if not ok or type(value) ~= "table" then
    return respond(400, (ok and "expected a JSON object" or value) .. "\n")
  end
  return respond(200, frames.json(play:answer(value)), "application/json")
end

--- Makes the handler of requests (bindings/system/web.h).
---@param play Play
---@param token string
---@param host string the name or address that the server listens on
---@return fun(request: table): integer, string, table<string, string>
function server.handler(play, token, host)
  return function(request)
    local route = ROUTES[request.method .. " " .. request.path]
    if not is_own(request.host or "", host) then
      return respond(403, "expected localhost, an IP address or the host of"
        .. " --listen in the URL\n")
    elseif request.origin and request.origin ~= "http://" .. request.host then
      return respond(403, "expected a request from the page of luaraft play\n")
    elseif not is_token(request.token or "", token) then
      return respond(403, "expected the URL that luaraft play has printed, with"
        .. " its token\n")
    elseif not route then
      return respond(404, "there is no such page\n")
    end
    return route(play, request)
  end
end

return server
