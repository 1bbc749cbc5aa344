-- SPDX-License-Identifier: MIT
--
-- Ticks and waiting queries on real processes, with the lease of the manual.
-- Member 3 never runs. spec/ticks has the simulated stories.

local Cluster = require "spec.real.cluster"
local probe = require "raft.probe"
local raft = require "raft"
local web = require "spec.real.http.web"
local workshop = require "spec.support.workshop"

local LEASE = "docs/examples/lease.lua"

describe("a cluster with ticks", function ()
  local cluster, client

  lazy_setup(function ()
    cluster = Cluster.new { steady = true, member = { machine = LEASE } }
    cluster:start(1)
    cluster:start(2)
    client = cluster:client()
    assert.same({ true, true }, { client:propose { "acquire", "a", 1000 } })
    assert.same({ true, false },
      { client:query({ "owner", "a" }, { wait = "1min" }) })
  end)

  lazy_teardown(function ()
    client:close()
    cluster:close()
  end)

  local function await_waiting(count)
    cluster:wait(count .. " waiting reads", function ()
      return cluster:status(1).waiting_reads == count
    end, client)
  end

  it("records version 1 without waiting for all members", function ()
    local status = cluster:status(1)
    assert.same({ 2, 1, 0 },
      { status.format, status.machine_version, status.tick_failures })
    assert.is_true(status.ticks >= 2)
    assert.is_nil(status.next_tick_us)
  end)

  it("refuses a member without its semantics", function ()
    local status = cluster:status(1)
    local socket = assert(probe.socket_connect(cluster.host,
      tonumber(cluster.addresses[1]:match "%d+$")))
    assert(probe.socket_send(socket, probe.greeting_encode { role = "member",
      protocol = status.protocol, features = status.features, group = 0,
      cluster = status.cluster, member = 3, incarnation = 77, machine_hash = 0,
      vm = status.vm, bulk = false }))
    assert.matches(("expected semantics %d"):format(status.machine_semantics),
      probe.socket_receive(socket, 60000))
    probe.socket_close(socket)
  end)

  it("answers luaraft query and HTTP at the end of the wait", function ()
    local began = Cluster.now()
    assert.same({ 0, "false\n", "" }, { cluster:luaraft(
      "query --to %s --wait 200ms '[\"owner\", false]'",
      cluster.addresses[1]) })
    assert.equal('{"result":false}', web.post(cluster.addresses[1]
      .. "/query?wait=200ms", '["owner", false]').body)
    assert.is_true(Cluster.now() - began >= 0.4)
  end)

  it("drops the waiting queries of a closed connection", function ()
    local other = cluster:client()
    other:send_query({ "owner", false }, { wait = "1min" })
    cluster:wait("the query", function ()
      return cluster:status(1).waiting_reads == 1
    end, other)
    other:close()
    await_waiting(0)
  end)

  it("lets a stale read wait for its index", function ()
    local reader = assert(raft.client { cluster.addresses[1],
      timeout = "1min" })
    local options = { read = "stale", index = cluster:status(1).last + 1,
      wait = "20ms" }
    assert.equal("too_stale", (select(3, reader:query({ "owner" }, options))))
    options.wait = "1min"
    local call = reader:send_query({ "owner" }, options)
    cluster:wait("the query", function ()
      return cluster:status(1).waiting_reads == 1
    end, reader)
    assert(client:propose { "acquire", "b", 3600e6 })
    assert.same({ true, "b" }, { call:wait() })
    reader:close()
  end)

  it("has ticks that wal dump, a replay and a dry run see", function ()
    local dir = cluster:dir_of(1)
    assert(raft.admin(dir):snapshot())
    assert.matches('"kind":"tick"',
      (select(2, cluster:luaraft("wal dump --dir %s", dir))))
    local code, out, err = cluster:luaraft("lint %s --replay %s", LEASE, dir)
    assert.equal(0, code, out .. err)
    local text = require "raft.internal.support.input".read(LEASE)
    local broken = workshop.write((text:gsub("entry.elapsed", "entry.lapsed")),
      cluster.dir .. "/lease.lua")
    out = select(2, cluster:luaraft("upgrade %s --dir %s --dry-run", broken,
      dir))
    assert.matches("tick.*lapsed", out)
  end)
end)

describe("a machine with semantics 3", function ()
  it("with its own files gets each tick once, across a restart", function ()
    local cluster = Cluster.new { count = 1 }
    finally(function () cluster:close() end)
    local options = { sandbox = false, machine_options = cluster.dir .. "/held",
      machine = workshop.write([[
        require "raft.semantics_3"
        local M = {}
        M.__index = M
        function M.new(path)
          local self = setmetatable({ file = assert(io.open(path, "a+")) }, M)
          for line in io.lines(path) do self[#self + 1] = tonumber(line) end
          return self
        end
        function M:opened() return self[#self] or 0 end
        function M:apply() end
        function M:query() return { (table.unpack or unpack)(self) } end
        function M:next_tick() return 0 end
        function M:on_tick(entry)
          self[#self + 1] = entry.index
          self.file:write(entry.index, "\n")
          self.file:flush()
        end
        return M]], cluster.dir .. "/files.lua") }
    local client, seen = cluster:client(), {}
    for _ = 1, 2 do
      local count = #seen + 5
      cluster:start(1, nil, options)
      cluster:wait("more ticks", function ()
        seen = select(2, assert(client:query {}))
        return #seen >= count
      end)
      cluster:kill(1)
    end
    client:close()
    for i = 2, #seen do
      assert.is_true(seen[i] > seen[i - 1])
    end
  end)
end)
