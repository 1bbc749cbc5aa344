-- SPDX-License-Identifier: MIT
--
-- zookeeper.lua - a driver for ZooKeeper 3.5 and later, through its binary
-- protocol. Each key is a node below the root, and each connection a session.

local binary = require "raft.chaos.driver.binary"
local core = require "raft.core"
local ordered = require "raft.ordered"
local values = require "raft.chaos.driver.values"

local zookeeper = { name = "zookeeper", binaries = { "java" },
  ports = { "quorum", "election" },
  choices = { reads = { "quorum", "sync", "local" } } }

local JAR = "/usr/share/java/zookeeper.jar"
local CLASSPATH = JAR .. ":/usr/share/java/slf4j-simple.jar"
local SESSION_MS = 60000

-- ---- members ---------------------------------------------------------------

---@return string? missing
function zookeeper.lacks()
  if not os.getenv "ZOOKEEPER_CLASSPATH" and not core.file_look(JAR) then
    return JAR .. " (Debian: libzookeeper-java and libslf4j-java), or the"
      .. " variable ZOOKEEPER_CLASSPATH"
  end
end

---@param place DriverPlace
---@return table<string, any>
function zookeeper.files(place)
  local lines = { "tickTime=200", "initLimit=50", "syncLimit=5",
    "dataDir=" .. place.dir:gsub("\\", "\\\\"), "preAllocSize=64",
    "clientPortAddress=" .. place.host, "clientPort=" .. place.port,
    "maxClientCnxns=0", "maxSessionTimeout=" .. SESSION_MS,
    "admin.enableServer=false", "4lw.commands.whitelist=srvr",
    "fastleader.maxNotificationInterval=1000" }
  for id = 1, place.nodes do
    local other = place.of(id)
    lines[#lines + 1] = ("server.%d=%s:%d:%d"):format(id, other.host,
      other.ports.quorum, other.ports.election)
  end
  for name, value in ordered.pairs(place.settings) do
    lines[#lines + 1] = name .. "=" .. value
  end
  return { myid = place.id, ["zoo.cfg"] = lines }
end

--- The flags make the JVM start quickly, and keep it out of /tmp.
---@param place DriverPlace
---@return string[]
function zookeeper.start(place)
  return { "java", "-Xmx128m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
    "-XX:-UsePerfData", "-Dzookeeper.jmx.log4j.disable=true",
    "-Dorg.slf4j.simpleLogger.log.org.apache.zookeeper.server.NIOServerCnxn"
      .. "=error",
    "-cp", os.getenv "ZOOKEEPER_CLASSPATH" or CLASSPATH,
    "org.apache.zookeeper.server.quorum.QuorumPeerMain",
    place.dir .. "/zoo.cfg" }
end

-- ---- the protocol ----------------------------------------------------------

local CREATE, GET_DATA, SET_DATA, SYNC = 1, 4, 5, 9
local NO_NODE, BAD_VERSION, NODE_EXISTS = -101, -103, -110

local function int(value)
  return binary.pack(value, 4)
end

local function buffer(text)
  return int(#text) .. text
end

local OPEN_TO_ALL = int(1) .. int(31) .. buffer "world" .. buffer "anyone"

local function exchange(conn, packet)
  conn:send(buffer(packet))
  return conn:read(binary.unpack(conn:read(4)))
end

--- A member that is not part of a quorum closes the connection instead.
---@param conn DriverConnection
function zookeeper.handshake(conn)
  local none = binary.pack(0, 8) -- the last transaction seen, and the session
  exchange(conn, int(0) .. none .. int(SESSION_MS) .. none
    .. buffer(("\0"):rep(16)))
  conn.state.xid = 0
end

-- Returns the body of the answer, or nil for the error 'allowed'.
local function ask(conn, operation, body, allowed)
  conn.state.xid = conn.state.xid + 1
  local answer = exchange(conn, int(conn.state.xid) .. int(operation) .. body)
  local code = binary.unpack(answer, 13, 4) -- follows the xid and the zxid
  if code ~= 0 and code ~= allowed then
    conn:fail("ZooKeeper error " .. code)
  end
  return code == 0 and answer:sub(17) or nil
end

-- ---- requests --------------------------------------------------------------

local function path_of(key)
  return buffer("/k" .. values.key(key):gsub("%W", function(char)
    return ("%%%02X"):format(char:byte())
  end))
end

-- Even if the node exists, this goes through a quorum. So the next read of the
-- session is linearizable, which 'sync' does not promise.
local function create(conn, path)
  ask(conn, CREATE, path .. buffer "" .. OPEN_TO_ALL .. int(0), NODE_EXISTS)
end

-- Returns the value of a node, and the bytes of its version.
local function get(conn, path)
  local answer = ask(conn, GET_DATA, path .. "\0", NO_NODE)
  if not answer then
    return nil, int(0)
  end
  local size = math.max(binary.unpack(answer, 1, 4), 0)
  local version = answer:sub(size + 37, size + 40) -- after 4 longs of the Stat
  if size == 0 then
    return nil, version
  end
  return values.decode(answer:sub(5, size + 4)), version
end

---@param conn DriverConnection
---@param command table
---@return any
function zookeeper.call(conn, command)
  local is_get = command[1] == "get"
  if not is_get and not values.is_change(command) then
    conn:unsupported(command)
  end
  local path, reads = path_of(command[2]), conn.place.options.reads
  if not is_get or reads == "quorum" then
    create(conn, path)
  elseif reads == "sync" then
    ask(conn, SYNC, path)
  end
  while true do
    local old, version = get(conn, path)
    if is_get then
      return old
    end
    local result, text = values.change(command, old)
    if not text
       or ask(conn, SET_DATA, path .. buffer(text) .. version, BAD_VERSION) then
      return result
    end
  end
end

--- The upper half of a transaction's id is the epoch of its leader.
---@param conn DriverConnection
---@return number|boolean epoch
function zookeeper.leads(conn)
  local admin = conn:open()
  admin:send "srvr"
  local text = admin:read_all()
  local mode = text:match "\nMode: (%a+)"
  return (mode == "leader" or mode == "standalone")
    and tonumber("0" .. (text:match "\nZxid: 0x(%x+)" or ""):sub(1, -9), 16)
end

--- The handshake has made a session, which takes a quorum.
---@return boolean
function zookeeper.ready()
  return true
end

return zookeeper
