-- SPDX-License-Identifier: MIT
--
-- A driver for Redis Cluster. Members 1 to 3 start as primaries, and members 4
-- to 6 as their replicas. A write counts once WAIT says that a replica has it.

local cluster = {
  name = "Redis Cluster", binaries = { "redis-server", "redis-cli" },
  install = "install Debian's package redis-server",
  ports = { "bus" }, faults = { network = true }, actions = {},
  time_limits = { bootstrap = "50s" }, -- redis-cli cannot resume a creation
}

local TAG = "{3560}" -- puts a key in slot 0, which redis-cli moves first

-- The errors which guarantee that a command had no effect.
local IS_REFUSAL = { MOVED = true, ASK = true, CLUSTERDOWN = true }

-- Sends a command, and returns its answer: a string, a number, or nil.
local function ask(conn, ...)
  conn:send(table.concat({ ... }, " ") .. "\r\n")
  local kind, line = conn:line():match "^(.)(.*)$"
  if kind == "-" and IS_REFUSAL[line:match "^%u+"] then
    conn:refuse(line)
  elseif kind == "-" then
    conn:fail(line)
  elseif kind == ":" then
    return tonumber(line)
  elseif kind == "$" and line ~= "-1" then
    return conn:read(tonumber(line) + 2):sub(1, -3)
  end
end

local function address(place)
  return place.host .. ":" .. place.port
end

local function run(conn, words)
  local code, output, errors = conn:run(words)
  if code ~= 0 then
    conn:fail((output .. errors):sub(-200))
  end
end

function cluster.start(place)
  return { "redis-server", "--bind", place.host, "--port", place.port,
    "--dir", place.dir, "--protected-mode", "no", "--cluster-enabled", "yes",
    "--cluster-port", place.ports.bus, "--cluster-node-timeout", 2000,
    "--appendonly", "yes", "--appendfsync", "always",
    "--repl-diskless-sync-delay", 0 }
end

function cluster.bootstrap(conn, place)
  local words = { "redis-cli", "--cluster-yes", "--cluster-replicas", 1,
    "--cluster", "create" }
  for _, id in ipairs(place.members) do
    words[#words + 1] = address(place.of(id))
  end
  run(conn, words)
end

function cluster.ready(conn)
  local info = ask(conn, "INFO replication")
  return ask(conn, "CLUSTER INFO"):find "cluster_state:ok"
    and (info:find "state=online" or info:find "link_status:up")
end

function cluster.call(conn, command)
  if command[1] == "append" then
    ask(conn, "APPEND", TAG .. command[2], command[3])
    if ask(conn, "WAIT 1 500") < 1 then
      conn:fail "no replica has confirmed the write"
    end
  elseif command[1] == "get" then
    return ask(conn, "GET", TAG .. command[2])
  else
    conn:unsupported(command)
  end
end

-- Moves slot 0 to this member.
function cluster.actions.reshard(conn, place)
  local owner = ask(conn, "CLUSTER NODES"):match "(%x+) [^\n]*connected 0"
  run(conn, { "redis-cli", "--cluster-yes", "--cluster", "reshard",
    address(place), "--cluster-slots", 1, "--cluster-from", owner,
    "--cluster-to", ask(conn, "CLUSTER MYID") })
end

return cluster
