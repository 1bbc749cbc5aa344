-- SPDX-License-Identifier: MIT
--
-- A driver for NATS JetStream. One stream has a replica on every member. Each
-- key is a subject of that stream, and its value is all its messages, joined.
-- 'settings' are added to the block "jetstream" of the configuration.

local json = require "raft.chaos.driver.json"
local ordered = require "raft.ordered"
local shell = require "raft.chaos.driver.shell"

local nats = {
  name = "nats", binaries = { "nats-server" }, ports = { "route" },
  install = "run sh $(luaraft files gallery)/install DIR nats",
  -- With more threads, a race at the start of NATS 2.10.27 sometimes leaves a
  -- member that sends no messages of Raft.
  environment = { GOMAXPROCS = "1" },
  choices = { messages = { "small", "large" },
    rejoins_as = { "new name", "old name" } },
  faults = { disk = true, network = true },
}

function nats.lacks()
  if not shell.run "nats-server --version | grep -qv ' v2[.][0-9][.]'" then
    return "nats-server 2.10 or later; " .. nats.install
  end
end

local CONFIGURATION = [[
server_name: %s
listen: "%s:%d"
jetstream { store_dir: "%s", %s }
accounts { "$SYS" { users: [{ user: admin, password: admin }] } }
cluster {
  name: gallery, listen: "%s:%d", routes: %s
  # A direct read must be answered by the replica of the member that gets it.
  permissions { import { deny: "$JS.API.DIRECT.>" } }
}
]]

local function name_of(place)
  if place.was_added and place.options.rejoins_as == "new name" then
    return "added" .. place.id
  end
  return "member" .. place.id
end

function nats.files(place)
  local routes, settings = {}, {}
  for id = 1, place.nodes do
    local peer = place.of(id)
    routes[id] = ("nats://%s:%d"):format(peer.host, peer.ports.route)
  end
  for name, value in ordered.pairs(place.settings) do
    settings[#settings + 1] = name .. ": " .. value
  end
  return { ["nats.conf"] = CONFIGURATION:format(name_of(place), place.host,
    place.port, place.dir, table.concat(settings, ", "), place.host,
    place.ports.route, json.encode(routes)) }
end

function nats.start(place)
  return { "nats-server", "--config", place.dir .. "/nats.conf" }
end

-- ---- the protocol ----------------------------------------------------------

local function log_in(conn, user)
  local info = json.decode(conn:line():match "^INFO (.*)")
  conn.state.inbox = ("inbox.%s.%d"):format(info.server_id, info.client_id)
  conn.state.requests = 0
  local options = json.encode { verbose = false, headers = true,
    no_responders = true, user = user, pass = user }
  conn:send(("CONNECT %s\r\nSUB %s.* 1\r\n"):format(options, conn.state.inbox))
end

function nats.handshake(conn)
  log_in(conn, nil)
end

-- Publishes a message, and returns the body and the headers of its reply.
local function request(conn, subject, body)
  conn.state.requests = conn.state.requests + 1
  local inbox = conn.state.inbox .. "." .. conn.state.requests
  conn:send(("PUB %s %s %d\r\n%s\r\n"):format(subject, inbox, #body, body))
  while true do
    local line = conn:line()
    local to, size = line:match "^H?MSG (%S+) .* (%d+)$"
    if to then
      local text = conn:read(tonumber(size) + 2):sub(1, -3)
      local split = tonumber(line:match "^HMSG .* (%d+) %d+$") or 0
      if to == inbox and text:find "^NATS/1.0 503" then
        conn:refuse "no responders" -- the message was delivered to nobody
      elseif to == inbox then
        return text:sub(split + 1), text:sub(1, split)
      end
    elseif line == "PING" then
      conn:send "PONG\r\n"
    end
  end
end

-- Makes a request whose reply is JSON. An error leaves the outcome unknown.
local function ask(conn, subject, body)
  local answer = json.decode((request(conn, subject, body)))
  if answer.error then
    conn:fail(answer.error.description)
  end
  return answer
end

-- ---- the stream ------------------------------------------------------------

function nats.bootstrap(conn, place)
  -- A request that comes before JetStream has a leader is never answered.
  local admin = conn:open()
  log_in(admin, "admin")
  if not ask(admin, "$SYS.REQ.SERVER.PING.JSZ", "").data.meta_cluster.leader
  then
    conn:refuse "JetStream has no leader"
  end
  ask(conn, "$JS.API.STREAM.CREATE.gallery", json.encode {
    name = "gallery", subjects = { "key.>" }, storage = "file",
    num_replicas = place.nodes, allow_direct = true })
end

local function replication(conn)
  return ask(conn, "$JS.API.STREAM.INFO.gallery", "").cluster
end

function nats.leads(conn, place)
  return replication(conn).leader == name_of(place)
end

-- Reads the member's own replica, one message at a time.
local function read(conn, subject)
  local texts, sequence = {}, 0
  while true do
    local text, headers = request(conn, "$JS.API.DIRECT.GET.gallery",
      json.encode { next_by_subj = subject, seq = sequence + 1 })
    if headers:find "^NATS/1.0 404" then
      return table.concat(texts)
    end
    texts[#texts + 1] = text:match "^%S*" -- without the padding
    sequence = tonumber(headers:match "Nats%-Sequence: (%d+)")
      or conn:fail(headers)
  end
end

-- A member is ready if the stream has a leader, and its own replica has caught
-- up and answers. A member with a new name may have no replica.
function nats.ready(conn, place)
  local state = replication(conn)
  for _, replica in ipairs(state.replicas or {}) do
    if replica.name == name_of(place) then
      return state.leader and replica.current and read(conn, "key.none")
    end
  end
  return state.leader
end

local PADDING = { small = "", large = (" "):rep(32 * 1024) }

function nats.call(conn, command)
  local verb, subject = command[1], "key." .. command[2]
  if verb == "append" then
    ask(conn, subject, command[3] .. PADDING[conn.place.options.messages])
  elseif verb == "get" then
    return read(conn, subject)
  else
    conn:unsupported(command)
  end
end

-- ---- members ---------------------------------------------------------------

function nats.add_member() end -- a server joins by connecting

function nats.remove_member(conn, other)
  local admin = conn:open()
  log_in(admin, "admin")
  ask(admin, "$JS.API.SERVER.REMOVE", json.encode { peer = name_of(other) })
end

return nats
