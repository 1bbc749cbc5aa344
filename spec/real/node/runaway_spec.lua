-- SPDX-License-Identifier: MIT
--
-- A query cannot stop or hang a member, and a command that does is named.

local Cluster = require "spec.real.cluster"
local probe = require "raft.probe"
local web = require "spec.real.http.web"

local MACHINE = "spec/real/machines/runaway.lua"
local IS_JIT = rawget(_G, "jit") ~= nil
local LINES = { memory = 12, block = 17, stack = 21 }

describe("a real member", function ()
  local cluster, client

  local function start(limits, memory)
    limits = limits or {}
    if IS_JIT then
      limits.query_time = limits.query_time or "1h" -- no compiled loops
    end
    cluster = Cluster.new { count = 1, member = { machine = MACHINE,
      memory = memory or "16MiB", limits = limits } }
    cluster:start_all()
    cluster:ready()
    client = cluster:client()
    assert(client:propose { "add" })
  end

  after_each(function ()
    local log = cluster:log_of(1)
    client:close()
    cluster:close()
    assert.not_matches("other results", log)
  end)

  local function assert_whole()
    assert.same({ true, 2 }, { client:propose { "add" } })
    assert.same({ true, { "whole", 2 } }, { client:query { "look" } })
  end

  local function failure(question)
    local _, message, code = client:query(question)
    assert.equal("apply_failed", code, message)
    return message
  end

  for _, way in ipairs { "memory", "block", "stack" } do
    it("survives a query that runs away: " .. way, function ()
      start({}, way == "stack" and "256MiB" or nil)
      local message = failure { "ask", "hidden", way }
      if not IS_JIT then
        assert.matches("runaway.lua:" .. LINES[way], message)
      end
      assert_whole()
    end)
  end

  it("rebuilds its machine from a snapshot and later ticks", function ()
    start { query_time = 0 }
    assert.equal(0, (cluster:luaraft("snapshot --dir %s", cluster:dir_of(1))))
    assert(client:propose { "add_soon" })
    cluster:wait("the timer", function ()
      return select(2, client:query { "look" })[2] == 2
    end)
    failure { "ask", "block" }
    assert.same({ true, { "whole", 2 } }, { client:query { "look" } })
  end)

  it("rebuilds its machine through an upgrade", function ()
    start()
    local path, dir = cluster.dir .. "/runaway.lua", cluster:dir_of(1)
    web.write(path, (web.read(MACHINE):gsub("count %+ 1", "count + 10")))
    Cluster.sh("mkdir " .. dir .. "/snapshot-new") -- no snapshot succeeds
    assert.equal(0,
      (cluster:luaraft("upgrade %s --dir %s --no-backup", path, dir)))
    assert.same({ true, 11 }, { client:propose { "add" } })
    failure { "ask", "block" }
    assert.same({ true, 21 }, { client:propose { "add" } })
    assert.equal(0, cluster:status(1).snapshot_index)
  end)

  it("ends a query at the limit query_time", function ()
    start { query_time = "500ms" }
    assert.matches("runaway.lua:26.*query_time",
      failure { "ask", "hidden", "loop" })
    assert_whole()
  end)

  it("ends a query at that limit after an upgrade too", function ()
    start { query_time = "100ms" }
    local path, dir = cluster.dir .. "/runaway.lua", cluster:dir_of(1)
    web.write(path, web.read(MACHINE) .. "-- version 2")
    assert.equal(0, (cluster:luaraft("upgrade %s --dir %s", path, dir)))
    assert.matches("query_time", failure { "ask", "loop" })
  end)

  it("lets a query run until its connection closes", function ()
    start { apply_stall = "1500ms" }
    local other = cluster:client()
    other:send_query { "ask", "loop" }
    cluster:wait("the warning", function ()
      return cluster:log_of(1):find "stalled in the query 'ask', at %S+:26"
    end, other)
    assert.not_matches("rebuilding", cluster:log_of(1))
    other:close()
    assert_whole()
  end)

  it("ends a query whose client has timed out", function ()
    start()
    local _, _, code = client:query({ "ask", "loop" }, { timeout = "100ms" })
    assert.equal("timeout", code)
    assert_whole()
    _, _, code = client:query({ "ask", "loop" }, { timeout = "300ms" })
    assert.equal("timeout", code) -- it runs again, since it has more time now
  end)

  it("ends a query at the timeout of HTTP", function ()
    start()
    local socket = assert(probe.socket_connect(cluster.host, 7101))
    assert(probe.socket_send(socket, "POST /query?timeout=100ms HTTP/1.1\r\n"
      .. "Host: " .. cluster.addresses[1] .. "\r\nContent-Length: 14\r\n"
      .. 'Content-Type: application/json\r\n\r\n["ask","loop"]'))
    assert.matches("^HTTP/1.1 504", probe.socket_receive(socket, 60000))
    assert_whole()
    probe.socket_close(socket)
  end)

  it("names the command that stops it, at each start", function ()
    start()
    local words = "runaway.lua:12%), in the command 'order' of entry "
      .. cluster:status(1).last + 1 .. ";[^\n]* %-%-repair 1"
    client:send_propose { "order", "memory" }
    cluster:wait("the last words", function ()
      return cluster:log_of(1):find(words)
    end, client)
    cluster:wait_end(1)
    assert(os.remove(cluster.dir .. "/1.log"))
    cluster:start(1)
    cluster:await_log(1, words)
  end)

  it("names the command in which it stalls", function ()
    start { apply_stall = "100ms" }
    local words = "stalled in the command 'order' of entry "
      .. cluster:status(1).last + 1 .. ", at runaway.lua:26;.* %-%-repair 1"
    client:send_propose { "order", "hidden", "loop" }
    cluster:wait("the warning", function ()
      return cluster:log_of(1):find(words)
    end, client)
  end)
end)
