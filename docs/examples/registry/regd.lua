-- SPDX-License-Identifier: MIT
-- regd.lua - a service registry with an embedded member. Needs luv.
--
--   lua5.4 regd.lua DIR HOST PEERS [create]
--
-- The member listens at HOST:7100, or at the port in the variable RAFT_PORT.
-- For TLS, set the variables TLS and ID.
-- Without TLS, a HOST other than loopback needs INSECURE=yes.
-- HOST:7200, or the variable PORT, serves these lines to anyone:
--
--   add NAME ADDR | del NAME ADDR | get NAME | role | leave
local raft, uv = require "raft", require "luv"
local dir, host, peers = arg[1], arg[2], arg[3]
local address = host .. ":" .. (os.getenv "RAFT_PORT" or 7100)
local here = arg[0]:match "^(.*)/" or "."
local services, leads, verbs = nil, false, {}
io.stdout:setvbuf "line"

local function on_change(all, changes)
  services = all
  for _, change in ipairs(changes) do
    local instance = change.new or change.old
    print(change.new and "added" or "deleted", instance.name, instance.addr)
  end
end

-- Raft
local node = assert(raft.node { dir = dir, machine = here .. "/registry.lua",
  listen = address, join = peers, create = arg[4] == "create",
  admit = true, tls = os.getenv "TLS", id = tonumber(os.getenv "ID" or ""),
  insecure = os.getenv "INSECURE" == "yes",
  on_log = function(record) print(record.text) end,
  on_leadership = function(is_leader) leads = is_leader end })
local client = assert(node:attach(uv, function(why, code)
  print(why)
  os.exit(code == "removed" and 0 or 1)
end))
client:mirror({ collection = "instances" }, on_change)
uv.new_signal():start("sigterm", function() os.exit(node:stop() and 0 or 1) end)
function verbs.leave(reply) node:leave(reply) end

-- The registry's own protocol
function verbs.add(reply, name, addr)
  client:propose({ "add", name, addr }, reply)
end

function verbs.del(reply, name, addr)
  client:propose({ "del", name, addr }, reply)
end

function verbs.get(reply, name)
  if not services then
    return reply(nil, "not ready")
  end
  local list = {}
  for addr in pairs(services[name] or {}) do
    list[#list + 1] = addr
  end
  table.sort(list)
  reply(true, table.concat(list, " "))
end

function verbs.role(reply)
  reply(true, leads and "leader" or "follower")
end

local function serve(conn)
  local rest = ""
  local function reply(ok, text)
    if conn then
      conn:write(("%s %s\n"):format(ok and "ok" or "error",
        type(text) == "string" and text or ""))
    end
  end
  local function on_line(line)
    local verb, name, addr = line:match "(%S*) ?(%S*) ?(%S*)"
    if verbs[verb] then
      verbs[verb](reply, name, addr)
    else
      reply(nil, "unknown verb")
    end
    return ""
  end
  conn:read_start(function(_, bytes)
    if bytes and #rest < 1024 then
      rest = (rest .. bytes):gsub("([^\n]*)\n", on_line)
    else
      conn:close()
      conn = nil
    end
  end)
end

local server = uv.new_tcp()
assert(server:bind(host, tonumber(os.getenv "PORT" or 7200)))
assert(server:listen(128, function()
  local conn = uv.new_tcp()
  server:accept(conn)
  serve(conn)
end))
uv.new_signal():start("sigpipe", function() end)
uv.run()
