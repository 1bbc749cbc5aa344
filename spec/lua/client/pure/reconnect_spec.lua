-- SPDX-License-Identifier: MIT
--
-- Tests when raft.plain connects again, with a scripted balancer and a virtual
-- clock.

local core = require "raft.core"
local plain = require "raft.plain"

local SLOW = "\147\2\165alive\145\164slow"

describe("raft.plain behind a balancer", function()
  local client, time, opened, idle

  -- answer(number of the connection, method) returns "ok", "slow", "timeout",
  -- "closed" or an error code. A result is the number of its connection.
  local function start(answer, pooled)
    client = assert(plain { "balancer:1", session = false })
    time, opened, idle = 1, 0, {}
    local sockets = client.sockets
    local function open()
      opened = opened + 1
      return { number = opened, close = function() end }
    end
    function sockets.now() return time end
    function sockets.sleep(_, us) time = time + math.ceil(us) end
    function sockets.keep(_, _, connection) table.insert(idle, connection) end
    function sockets.leave() idle = {} end
    function sockets.connect()
      local connection = table.remove(idle)
      return connection or open(), not connection
    end
    function sockets.send(_, connection, bytes)
      local at = bytes:find("\148\0", 1, true)
      connection.request = at and select(2, assert(core.decode(bytes:sub(at))))
      return true
    end
    function sockets.receive(_, connection, us)
      local got = answer(connection.number, connection.request[3])
      if got == "timeout" or got == "closed" then
        time = time + (got == "timeout" and us or 1)
        return nil, got
      end
      local problem = core.null
      if got ~= "ok" and got ~= "slow" then
        problem = { math.abs(core.errors[got].number), got }
      end
      return (got == "slow" and SLOW or "") .. select(2,
        core.encode { 1, connection.request[2], problem, connection.number })
    end
    client.members.now = sockets.now
    for i = 1, pooled or 0 do
      idle[i] = open()
    end
  end

  for refused, served in pairs { propose = "query", query = "propose" } do
    it("leaves a member that serves only " .. served, function()
      start(function(number, method)
        return number <= 9 and method == refused and "not_leader" or "ok"
      end, 9)
      for _ = 1, 5 do
        assert.is_nil((client[refused](client, "x", { timeout = "100ms" })))
        assert.same({ true, 9 }, { client[served](client, "x") })
      end
      assert.same({ true, 10 },
        { client[refused](client, "x", { timeout = "100ms" }) })
    end)
  end

  it("gets answers although a timeout has no room for connecting", function()
    local TRIP_US, due = 200 * 1000, 0
    start(function() return "ok" end)
    local sockets = client.sockets
    local connect, send, receive = sockets.connect, sockets.send,
      sockets.receive
    function sockets.connect()
      time = time + (idle[1] and 0 or TRIP_US)
      return connect()
    end
    function sockets.send(...)
      due = time + TRIP_US
      return send(...)
    end
    function sockets.receive(self, connection, us)
      time = math.min(time + us, due)
      if time < due then
        return nil, "timeout"
      end
      return receive(self, connection, us)
    end
    local durations = {}
    for i = 1, 3 do
      local began = time
      assert.equal(i > 1, client:query("x", { timeout = "350ms" }) or false)
      durations[i] = time - began
    end
    assert.same({ 350000, 400000, 200000 }, durations)
  end)

  it("learns a round trip that a tunnel hides, and forgets it", function()
    start(function() return "ok" end)
    local receive, trip_us = client.sockets.receive, 9e5
    function client.sockets.receive(sockets, connection, us)
      time = time + math.min(us, trip_us)
      if us < trip_us then
        return nil, "timeout"
      end
      return receive(sockets, connection, us)
    end
    assert.same({ true, 3 }, { client:query "x" })
    assert.same({ true, 3 }, { client:query "x" })
    trip_us = 1000
    assert.same({ true, 3 }, { client:query "x" })
    trip_us = 5e5
    assert.same({ true, 4 }, { client:query "x" })
  end)

  it("keeps a connection that a slow lookup has made too late", function()
    local methods = {}
    start(function(_, method)
      methods[#methods + 1] = method
      return "ok"
    end)
    local sockets, connect = client.sockets, client.sockets.connect
    local receive = sockets.receive
    function sockets.connect()
      local connection, is_new = connect()
      time = time + (is_new and 6e6 or 0)
      return connection, is_new
    end
    function sockets.receive(self, connection, us)
      local bytes = receive(self, connection, us)
      if connection.request[3] == "status" then
        return select(2, core.encode
          { 1, 0, core.null, { cluster = ("a"):rep(16) } })
      end
      return bytes
    end
    assert.equal("unreachable", (select(3, client:propose "x")))
    assert.truthy(client.members.current.leader) -- no other name comes next
    assert.same({ true, 1 }, { client:propose "x" })
    assert.same({ "status", "propose" }, methods)
  end)

  it("leaves although other connections serve the same kind", function()
    start(function(number)
      if number == 2 then
        assert(client:query "x")
      end
      return number == 2 and "not_leader" or "ok"
    end, 2)
    assert.same({ true, 3 }, { client:query "x" })
  end)

  it("leaves all idle connections after one silent attempt", function()
    start(function(number) return number <= 30 and "timeout" or "ok" end, 30)
    assert.same({ true, 31 }, { client:query "x" })
  end)

  it("leaves while a command without a session goes on waiting", function()
    local later
    start(function(number)
      if number == 9 and time > 1e6 then
        later = { client:propose "y" }
        return "ok"
      end
      return number <= 9 and "timeout" or "ok"
    end, 9)
    assert.same({ true, 9 }, { client:propose "x" })
    assert.same({ true, 10 }, later)
    assert.same({ true, 10 }, { client:propose "z" })
  end)

  it("closes only the connection to a slow member", function()
    start(function(number) return number == 9 and "slow" or "ok" end, 9)
    assert.same({ true, 9 }, { client:query "x" })
    assert.same({ true, 8 }, { client:query "x" })
  end)

  it("blames no member if a call gets no turn to connect", function()
    start(function() return "ok" end)
    local waits = 0
    function client.sockets.limiter_of()
      return { wait = function(_, ends) time, waits = ends, waits + 1 end }
    end
    local _, message, code = client:propose "x"
    assert.matches("nothing was sent: too many calls wait", message)
    assert.same({ "unreachable", 1, 0, 0 },
      { code, waits, opened, client.members.list[1].failures })
  end)

  it("has separate limiters for waits, and for urgent commands", function()
    start(function() return "ok" end)
    local sockets, limiters = client.sockets, {}
    local limiter_of = sockets.limiter_of
    function sockets.limiter_of(_, ...)
      local limiter =
        coroutine.wrap(limiter_of)({ tls = true, poll = error }, ...)
      limiters[#limiters + 1] = tostring(assert(limiter))
    end
    assert(client:query "x")
    assert(client:propose "x")
    assert(client:query("x", { wait = "1s" }))
    assert(require("raft.internal.client.pure.request")
      .propose({ client = client,
      sender = client, is_over = function() end }, "x", nil, nil, "urgent"))
    assert.equal(limiters[1], limiters[2])
    assert.is_unique { limiters[2], limiters[3], limiters[4] }
  end)

  for answer, count in pairs { ok = 1, overloaded = 1, slow = 19,
      not_leader = 19, too_stale = 18, closed = 31 } do
    it(("opens %d connections in 9 s of %s"):format(count, answer), function()
      start(function() return answer end)
      while time < 9e6 do
        client:query("x", { timeout = "100ms" })
        time = time + 10000
      end
      assert.near(count, opened, count / 10)
    end)
  end
end)
