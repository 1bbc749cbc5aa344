-- SPDX-License-Identifier: MIT
--
-- etcd.lua - a driver for etcd, through the JSON gateway of its API v3.
--
-- The driver supports the commands get, set and cas of raft.kv, and rw_txn.

local base64 = require "raft.chaos.driver.base64"
local bytes = require "raft.chaos.driver.bytes"
local core = require "raft.core"
local http = require "raft.chaos.driver.http"
local json = require "raft.chaos.driver.json"
local ordered = require "raft.ordered"
local values = require "raft.chaos.driver.values"

local PEER_PORT = 1000 -- added to the client port to get the peer port

local etcd = { name = "etcd", binaries = { "etcd" }, cuts = "shared_ports",
  peer_port = PEER_PORT,
  choices = { reads = { "linearizable", "serializable" } } }

--- With serializable reads, a transaction that only reads may be stale.
---@param options table<string, string>
---@return string
function etcd.isolation(options)
  return options.reads == "serializable" and "serializable"
    or "strict-serializable"
end

local function url(host, port)
  return ("http://%s:%d"):format(host, port)
end

local function peer_url(place)
  return url(place.host, place.shared_port_of(place.id))
end

--- The command line of one member. In etcd the address of a member is part of
--- its identity, so all peers must reach the member at the same address.
---@param place DriverPlace
---@return string[]
function etcd.start(place)
  local cluster = {}
  for i, id in ipairs(place.members) do
    cluster[i] = ("m%d=%s"):format(id, peer_url(place.of(id)))
  end
  local own = url(place.host, place.port)
  local words = { "etcd", "--name", "m" .. place.id, "--data-dir",
    place.dir .. "/etcd", "--listen-client-urls", own,
    "--advertise-client-urls", own, "--listen-peer-urls",
    url(place.host, place.port + PEER_PORT), "--initial-advertise-peer-urls",
    peer_url(place), "--initial-cluster", table.concat(cluster, ","),
    "--initial-cluster-state", place.was_added and "existing" or "new",
    "--heartbeat-interval", "50", "--election-timeout", "500" }
  for name, value in ordered.pairs(place.settings or {}) do
    words[#words + 1] = "--" .. name .. "=" .. value
  end
  return words
end

-- ---- requests -------------------------------------------------------------

local JSON = { ["Content-Type"] = "application/json" }

local function post(conn, path, request)
  local status, body = http.request(conn, "POST", "/v3/" .. path,
    request and json.encode(request) or "{}", JSON)
  local answer = json.decode(body)
  if status ~= 200 or type(answer) ~= "table" or answer.error
     or answer.code then
    conn:fail(body)
  end
  return answer
end

local function text_of(value)
  return base64.encode(values.encode(value))
end

local function value_of(kv)
  if kv then
    return values.decode(base64.decode(kv.value or ""))
  end
end

local function range_of(conn, key)
  return { key = key,
    serializable = conn.place.options.reads == "serializable" or nil }
end

-- etcd refuses two puts of one key in a transaction. So it gets only the last,
-- after all reads, and the driver answers the reads of its own writes.
local function transact(conn, steps)
  local requests, written, reads, positions = {}, {}, {}, {}
  for _, step in ipairs(steps) do
    local key = base64.encode(values.key(step[2]))
    if step[1] == "w" then
      written[key] = step[3]
    elseif written[key] then
      table.insert(reads, written[key])
    else
      table.insert(reads, false)
      table.insert(positions, #reads)
      table.insert(requests, { requestRange = range_of(conn, key) })
    end
  end
  for key, value in ordered.pairs(written) do
    table.insert(requests,
      { requestPut = { key = key, value = text_of(value) } })
  end
  local responses = post(conn, "kv/txn", { success = requests }).responses
  for i, position in ipairs(positions) do
    local kvs = responses[i].response_range.kvs
    reads[position] = value_of(kvs and kvs[1]) or false
  end
  return reads
end

---@param conn DriverConnection
---@param command table
---@return any
function etcd.call(conn, command)
  local verb = command[1]
  if verb == "rw_txn" then
    return transact(conn, command[2])
  elseif verb ~= "get" and verb ~= "set" and verb ~= "cas" then
    conn:unsupported(command)
  end
  local key = base64.encode(values.key(command[2]))
  if verb == "get" then
    local kvs = post(conn, "kv/range", range_of(conn, key)).kvs
    return value_of(kvs and kvs[1])
  elseif verb == "set" then
    return value_of(post(conn, "kv/put",
      { key = key, value = text_of(command[3]), prev_kv = true }).prev_kv)
  end
  return post(conn, "kv/txn", {
    compare = { { key = key, target = "VALUE", value = text_of(command[3]) } },
    success = { { requestPut = { key = key, value = text_of(command[4]) } } },
  }).succeeded == true
end

--- The status of a member has its own id and that of its leader, as strings.
---@param conn DriverConnection
---@return number|false term
function etcd.leads(conn)
  local status = post(conn, "maintenance/status")
  return type(status.header) == "table" and status.leader ~= nil
    and status.leader == status.header.member_id
    and tonumber(status.raftTerm) or false
end

--- A member answers a linearizable read once it has caught up with a leader.
---@param conn DriverConnection
---@return boolean
function etcd.ready(conn)
  return post(conn, "kv/range", { key = base64.encode "ready" }) ~= nil
end

-- ---- membership ------------------------------------------------------------

-- Returns the id that etcd has given a member, if it has that member. The list
-- is local, so the read before it makes sure that it is up to date.
local function id_of(conn, other)
  etcd.ready(conn)
  for _, member in ipairs(post(conn, "cluster/member/list").members) do
    if member.peerURLs[1] == peer_url(other) then
      return member.ID
    end
  end
end

---@param conn DriverConnection
---@param other DriverPlace
function etcd.add_member(conn, other)
  if not id_of(conn, other) then
    post(conn, "cluster/member/add", { peerURLs = { peer_url(other) } })
  end
end

---@param conn DriverConnection
---@param other DriverPlace
function etcd.remove_member(conn, other)
  local id = id_of(conn, other)
  if id then
    post(conn, "cluster/member/remove", { ID = id })
  end
end

--- A new member exits if it cannot fetch the configuration from its peers.
---@param place DriverPlace
---@return boolean
function etcd.may_exit(place)
  return place.was_added and not core.file_list(place.dir .. "/etcd/member/wal")
end

bytes.offer(etcd, function(verb)
  return { (verb == "get" or verb == "cas") and verb or "set", "", 0, 0 }
end)

return etcd
