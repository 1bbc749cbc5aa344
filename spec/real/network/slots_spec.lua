-- SPDX-License-Identifier: MIT
--
-- A member at its limit of connections: who gives way, and who gets in.

local Cluster = require "spec.real.cluster"
local core = require "raft.core"
local probe = require "raft.probe"
local web = require "spec.real.http.web"

local PORT = 7101
local POOLED = select(2, core.encode { 2, "hello",
  { { role = "client", protocol = 1, keep_alive_ms = 60000 } } })
local WAIT = { { "events", "quiet", "0-0" }, "linear", { wait_us = 60e6 } }

describe("a member whose connections are taken", function ()
  local cluster, sockets, at

  after_each(function ()
    for _, socket in ipairs(sockets) do
      probe.socket_close(socket)
    end
    cluster:close()
  end)

  local function status()
    return web.get(at .. "/status").json
  end

  local function start(limit)
    sockets = {}
    cluster = web.cluster(1, function (_, made)
      made.member.machine = "raft.services"
      return { limits = { connections = limit, greeting = "10min" } }
    end)
    at = cluster.addresses[1]
    web.wait_for(cluster, at .. "/health?linear")
  end

  local function open(bytes)
    sockets[#sockets + 1] = assert(probe.socket_connect(cluster.host, PORT))
    assert(probe.socket_send(sockets[#sockets], bytes))
    return sockets[#sockets]
  end

  local function request(method, params)
    return select(2, assert(core.encode { 0, 1, method, params }))
  end

  local function response(socket)
    local bytes, ok, value = "", nil, nil
    while not ok do -- a status comes in several pieces
      local piece = assert(probe.socket_receive(socket, 60000))
      assert(piece ~= "", "expected a whole response")
      bytes = bytes .. piece
      ok, value = core.decode(bytes)
    end
    return value
  end

  local function is_closed(socket)
    return probe.socket_receive(socket, 0) == ""
  end

  -- Parks 'count' further queries, one after the other. A query is refused
  -- while an earlier connection is not yet known to be closed, or idle.
  local function park(count, bytes)
    for _ = 1, count do
      local wanted, socket = (status().waiting_reads or 0) + 1, nil
      cluster:wait("a query to wait", function ()
        local got = socket and probe.socket_receive(socket, 0) or ""
        if not socket or not bytes and got ~= "" or got:find "overloaded" then
          socket = open(bytes or POOLED .. request("query", WAIT))
        end
        return status().waiting_reads == wanted
      end)
    end
  end

  local function ask_status(greeting)
    local socket = open(greeting .. request("status", {}))
    assert.equal(core.null, response(socket)[3])
    return socket
  end

  local STREAM = "GET /events?topic=quiet HTTP/1.1\r\nHost: localhost\r\n\r\n"
  local LONG_POLL = "POST /query?wait=60s HTTP/1.1\r\nHost: localhost\r\n"
    .. "Content-Type: application/json\r\nContent-Length: 24\r\n\r\n"
    .. '["events","quiet","0-0"]'

  it("admits as many streams, answers probes, and says why not", function ()
    start(5)
    park(5, STREAM)
    for _, path in ipairs { "/health?live", "/health?linear", "/metrics" } do
      assert.equal(200, web.get(at .. path).status)
    end
    local refused = web.post(at .. "/propose", '["set", "a", 1]')
    assert.equal("503 overloaded", web.outcome(refused))
    assert.matches("5 busy .*limit connections", refused.json.message)
    local socket = open(request("propose", { { "set", "a", 1 } }))
    assert.matches("limit connections", response(socket)[3][2])
    assert.equal("", probe.socket_receive(socket, 60000))
    for _, module in ipairs(Cluster.CLIENTS) do
      local client = cluster:client({ timeout = "500ms" }, module)
      cluster:wait("the reason", function ()
        return select(3, client:propose { "set", "a", 1 }) == "overloaded"
      end)
      client:close()
    end
    cluster:wait_slowly("the warning", function ()
      return web.get(at .. "/health").body:find "connections_almost_full"
    end)
    assert.same({ 5, 5, 0 }, { status().busy_connections,
      status().busy_connections_limit, status().connections_displaced })
  end)

  it("answers one check of its cluster, and refuses the call", function ()
    start(1)
    park(1)
    local check = select(2, core.encode { 0, 0, "status", {} })
    local socket = open(check)
    assert.equal(core.null, response(socket)[3])
    assert(probe.socket_send(socket, check))
    assert.matches("limit connections", response(socket)[3][2])
  end)

  it("closes the connection that is idle longest, and no other", function ()
    start(7)
    local client = cluster:client { session = false }
    finally(function () client:close() end)
    assert(client:propose { "set", "a", 1 })
    park(1)
    local waiting = sockets[#sockets]
    local foreign, partial = ask_status "", ask_status(POOLED)
    assert(probe.socket_send(partial, "\148\0"))
    local http = open "GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n"
    assert.matches("healthy", probe.socket_receive(http, 60000))
    local idle = {}
    for i = 1, 2 do
      Cluster.sh "sleep 0.02"
      idle[i] = ask_status(POOLED)
    end
    park(1)
    assert.equal("", probe.socket_receive(http, 60000))
    park(1)
    assert.equal("", probe.socket_receive(idle[1], 60000))
    assert.is_false(is_closed(idle[2]))
    park(1)
    assert.matches("limit connections",
      response(open(request("query", WAIT)))[3][2])
    assert.is_false(is_closed(waiting) or is_closed(partial)
      or is_closed(foreign))
    assert(client:propose { "set", "a", 2 })
    assert.equal(3, status().connections_displaced)
  end)

  it("closes no connection within a second, nor that of a backup", function ()
    start(2)
    local backup = open(POOLED .. request("backup", {}))
    assert.not_matches("busy connections", probe.socket_receive(backup, 60000))
    Cluster.sh "sleep 0.1"
    local began = core.now()
    local idle = ask_status(POOLED)
    park(1)
    assert.is_true(core.now() - began > 0.9e6)
    assert.is_false(is_closed(backup))
    assert.equal("", probe.socket_receive(idle, 60000))
  end)

  it("gets back the descriptors of connections that have ended", function ()
    start(100000) -- so that the descriptors set the limit
    local function limit_with(count)
      local socket = ask_status ""
      return cluster:wait(count .. " connections", function ()
        assert(probe.socket_send(socket, request("status", {})))
        local now = response(socket)[4]
        return now.busy_connections == count and now.busy_connections_limit
      end)
    end
    for _ = 1, 3 do
      ask_status ""
    end
    local before = limit_with(4)
    for _ = 1, 10 do
      status()
    end
    for _ = 1, 3 do
      ask_status ""
    end
    assert.equal(before, limit_with(8))
  end)

  it("lets a client that gave way return, but not to wait", function ()
    start(32)
    local client = cluster:client({ session = false }, "raft.plain")
    finally(function () client:close() end)
    assert(client:propose { "set", "a", 1 })
    park(32)
    assert.equal(1, status().connections_displaced)
    assert.matches("limit connections",
      response(open(POOLED .. request("query", WAIT)))[3][2])
    assert(client:propose { "set", "a", 2 })
    assert.equal("overloaded",
      select(3, client:query(WAIT[1], { wait = "1ms", timeout = "300ms" })))
    assert.equal(2, select(2, client:query { "get", "a" }).value)
  end)

  it("serves other clients beside the waits, one after the other", function ()
    start(32) -- with one spare place, and one for guests
    park(30)
    park(2, STREAM)
    local guest, pooled = ask_status "", ask_status(POOLED)
    assert(probe.socket_send(guest, request("query", WAIT)))
    assert.matches("limit connections", response(guest)[3][2])
    local client = cluster:client()
    finally(function () client:close() end)
    assert(client:propose { "set", "a", 1 })
    assert.equal("", probe.socket_receive(guest, 60000))
    assert.equal(0, (cluster:luaraft(
      [=[propose --to %s --timeout 60s '["set","a",2]']=], at)))
    assert(client:propose { "set", "a", 3 })
    assert.is_false(is_closed(pooled))
    assert.equal(32, status().waiting_reads)
  end)

  it("first closes connections whose wait it has refused", function ()
    start(64) -- with two spare places
    for _ = 1, 60 do -- quicker than park
      open(POOLED .. request("query", WAIT))
    end
    cluster:wait("the queries", function ()
      return status().waiting_reads == 60
    end)
    park(4)
    local older, waiter = ask_status(POOLED), ask_status(POOLED)
    assert(probe.socket_send(waiter, request("query", WAIT)))
    assert.matches("limit connections", response(waiter)[3][2])
    cluster:wait("a spare place", function ()
      return response(open(POOLED .. request("status", {})))[3] == core.null
    end)
    assert.is_false(is_closed(older))
    assert.equal("", probe.socket_receive(waiter, 60000))
    local slow = open "\148\0" -- is new until its request is complete
    for _ = 1, 70 do -- more than there are sockets left
      assert.matches(" 503 ", probe.socket_receive(open(LONG_POLL), 60000))
    end
    assert.is_false(is_closed(slow))
  end)
end)
