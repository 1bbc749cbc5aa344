-- SPDX-License-Identifier: MIT
--
-- redis.lua - a driver for Redis with one primary and replicas.
-- cluster:transfer(id) fails over to another primary.
--
-- Clients send requests only to the primary, as they would with Redis Sentinel.
-- Replicas may lack writes that the primary has acknowledged.

local values = require "raft.chaos.driver.values"

local redis = { name = "redis", binaries = { "redis-server" },
                has_leader = true, cuts = true }

local function resp(words)
  local parts = { ("*%d\r\n"):format(#words) }
  for _, word in ipairs(words) do
    local text = values.key(word)
    parts[#parts + 1] = ("$%d\r\n%s\r\n"):format(#text, text)
  end
  return table.concat(parts)
end

-- Redis pings replicas every 10 s by default. A replica that receives nothing
-- for TIMEOUT_S closes its connection, so pings must be more frequent.
local TIMEOUT_S, PING_S = 5, 1

--- Returns the command line of one member. Every member except the primary
--- starts as a replica of the primary.
function redis.start(place)
  local words = { "redis-server", "--bind", place.host, "--port",
    tostring(place.port), "--dir", place.dir, "--appendonly", "yes",
    "--appendfsync", "always", "--save", "", "--protected-mode", "no",
    "--repl-diskless-sync-delay", "0", "--repl-timeout",
    tostring(TIMEOUT_S), "--repl-ping-replica-period", tostring(PING_S) }
  if place.id ~= place.leader then
    words[#words + 1] = "--replicaof"
    words[#words + 1] = place.host_of(place.leader)
    words[#words + 1] = tostring(place.port_of(place.leader))
  end
  return words
end

--- Returns the requests that make one member the primary and the others its
-- replicas.
function redis.promote(place)
  local requests = { { id = place.leader,
    bytes = resp { "REPLICAOF", "NO", "ONE" } } }
  for id = 1, place.nodes do
    if id ~= place.leader then
      requests[#requests + 1] = { id = id, bytes = resp { "REPLICAOF",
        place.host_of(place.leader), place.port_of(place.leader, id) } }
    end
  end
  return requests
end

local COMMANDS = {
  get = function(command)
    return { "GET", command[2] }
  end,
  set = function(command)
    return { "SET", command[2], values.encode(command[3]), "GET" }
  end,
  add = function(command)
    return { "INCRBY", command[2], command[3] }
  end,
}

function redis.encode(command)
  local words = COMMANDS[command[1]]
  if not words then
    error({ not_applicable = ("the driver of Redis has no %s"):format(
      tostring(command[1])) }, 0)
  end
  return resp(words(command))
end

-- Redis errors which guarantee that the command had no effect.
local REFUSED = { READONLY = true, LOADING = true, MASTERDOWN = true,
                  NOREPLICAS = true }

function redis.decode(bytes)
  local kind, line, at = bytes:match("^([-+:$])([^\r]*)\r\n()")
  if not kind then
    return "more"
  elseif kind == "-" then
    return REFUSED[line:match("^%u+")] and "refused" or "failed", line
  elseif kind ~= "$" then
    return "ok", kind == ":" and tonumber(line) or line, bytes:sub(at)
  end
  local size = tonumber(line)
  if size < 0 then
    return "ok", nil, bytes:sub(at)
  elseif #bytes < at + size + 1 then
    return "more"
  end
  return "ok", values.decode(bytes:sub(at, at + size - 1)),
    bytes:sub(at + size + 2)
end

return redis
