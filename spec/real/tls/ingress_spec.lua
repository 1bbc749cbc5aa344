-- SPDX-License-Identifier: MIT
--
-- Lua's clients and single requests behind proxies that look at the name in the
-- TLS handshake (SNI), or that pass only HTTP.

local Cluster = require "spec.real.cluster"
local raft = require "raft"
local socket = require "socket"
local whole_file = require "spec.support.whole_file"

local BACKENDS = [[
global
  maxconn 100
defaults
  mode tcp
  timeout connect 1m
  timeout client 1m
  timeout server 1m
backend member
  server one $host:7101
backend closed
  tcp-request content reject
backend silent
  tcp-request inspect-delay 1m
  tcp-request content reject if WAIT_END
backend foreign
  server one $host:7443
backend before
  tcp-request content reject if { fe_conn(switch) gt 0 }
  server one $host:7101
backend after
  tcp-request content reject if { fe_conn(switch) eq 0 }
  server one $host:7101
frontend switch
  bind $host:7081
  default_backend silent
frontend web
  mode http
  bind $host:7080
  bind $host:7443 ssl crt $dir/foreign.pem
]]

local FRONTEND = [[
frontend at$port
  bind $host:$port
  tcp-request inspect-delay 1m
  tcp-request content accept if { req.ssl_hello_type 1 }
  use_backend $named if { req.ssl_sni -i $name }
  use_backend closed if { req.ssl_sni -m found }
  default_backend $nameless
]]

-- Where each handshake leads, and the code of a request.
local ROUTES = {
  { named = "member", nameless = "closed" },
  { named = "closed", nameless = "member" },
  { named = "foreign", nameless = "member" },
  { named = "silent", nameless = "member" },
  { named = "foreign", nameless = "foreign", code = "denied" },
  { named = "closed", nameless = "foreign", code = "unreachable" },
  { named = "foreign", nameless = "closed", code = "unreachable" },
  { named = "before", nameless = "after" },
}

describe("behind a proxy #all", function()
  local cluster, name, pid

  lazy_setup(function()
    cluster = Cluster.new { count = 1, tls = true,
      member = { machine = "raft.kv" } }
    name = cluster.host:gsub("^127", "0x7f") -- a name, except to the resolver
    local foreign = cluster.dir .. "/foreign"
    assert(raft.cert.authority { tls = foreign, name = "spec" })
    assert(raft.cert.member { tls = foreign, id = 1 })
    local text = BACKENDS
    for i, route in ipairs(ROUTES) do
      route.port = 8000 + i
      text = text .. FRONTEND:gsub("%$(%a+)", route)
    end
    whole_file.write(cluster.dir .. "/proxy.cfg", (text:gsub("%$(%a+)",
      { host = cluster.host, dir = cluster.dir, name = name })))
    pid = select(2, Cluster.sh("cd " .. cluster.dir .. [[;
      cat foreign/member-1.* > foreign.pem
      PATH=$PATH:/usr/sbin haproxy -db -f proxy.cfg > log 2>&1 & echo $!]]))
    cluster:start_all()
    cluster:ready()
    cluster:wait("the proxy", function()
      local connection = socket.connect(cluster.host, 8000 + #ROUTES)
      return connection and connection:close()
    end)
  end)

  lazy_teardown(function()
    Cluster.sh("kill -9 " .. pid)
    cluster:close()
  end)

  for _, module in ipairs { "raft.client", "raft.plain", "core.ask" } do
    -- Returns the code and the message of the first request that has a response
    -- or an error. On a busy host, any request may get neither in time.
    local function ask(at, tls)
      local client = module ~= "core.ask"
        and assert(require(module) { at, tls = tls, timeout = "2s" })
      local results = cluster:wait("a request to end in time", function()
        local began = Cluster.now()
        local got = client and { client:status(1) }
          or { raft.core.ask(at, "status", "\144", 2e6, tls) }
        return (got[1] or Cluster.now() < began + 0.9) and got
      end)
      if client then
        client:close()
      end
      return results[3], results[2]
    end

    for _, route in ipairs(ROUTES) do
      it(("%s is %s: with the name %s, without it %s"):format(module,
          route.code or "served", route.named, route.nameless), function()
        local code, message = ask(name .. ":" .. route.port, cluster.member.tls)
        assert.equal(route.code, code)
        if code then
          assert.matches(route.named == "foreign" and "certificate"
            or "no answer to a TLS handshake", message)
        end
      end)
    end

    it(module .. " sends no IP address as a name", function()
      assert.equal("denied", (ask(cluster.host .. ":8006", cluster.member.tls)))
    end)

    it(module .. " says that the address answers in HTTP", function()
      assert.matches("answers in HTTP.* passes TCP through",
        (select(2, ask(cluster.host .. ":7080"))))
    end)
  end

  -- In an outage, second handshakes would double the number of connections.
  it("clients keep to a name that has worked", function()
    local options = { name .. ":8008", tls = cluster.member.tls }
    local clients = { raft.client(options), require "raft.plain" (options) }
    for _, client in ipairs(clients) do
      cluster:wait("a status", function() return client:status(1) end)
    end
    local switch = assert(socket.connect(cluster.host, 7081))
    finally(function() switch:close() end)
    cluster:kill(1)
    cluster:wait_end(1)
    cluster:start_all()
    cluster:ready()
    for _, client in ipairs(clients) do
      for _ = 1, 3 do
        assert.is_nil((client:status(1)))
      end
      client:close()
    end
  end)
end)
