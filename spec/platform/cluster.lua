-- SPDX-License-Identifier: MIT
--
-- What every platform of scripts/platforms must do with real processes, with
-- the values at which 32-bit numbers and 47-bit addresses end.

local Cluster = require "spec.real.cluster"
local core = require "raft.core"
local handle = require "raft.internal.chaos.supervisor.handle"
local raft = require "raft"

local KEYS = 60

local function value_of(n)
  return { n = 2 ^ 40 + n, text = ("%04d"):format(n):rep(6000) }
end

describe("a cluster", function()
  -- The state of the first is in Lua tables, so that a snapshot forks.
  for _, machine in ipairs { "raft.machine.kv_1", "raft.kv" } do
    it("of " .. machine .. " survives its leader, with TLS", function()
      local cluster = Cluster.new { member = { machine = machine } }
      finally(function() cluster:close() end)
      local tls = cluster.dir .. "/tls"
      local valid = "5000d" -- ends after 2038
      assert(raft.cert.authority { tls = tls, name = "spec", valid = valid })
      assert(raft.cert.client { tls = tls, name = "spec", role = "admin" })
      for id = 1, 3 do
        assert(raft.cert.member { tls = tls, id = id, hosts = cluster.host,
          valid = "4900d" })
      end
      cluster.member.tls = tls
      cluster.watcher:close()
      cluster.watcher = cluster:client { timeout = "5s", session = false }
      cluster:start_all()

      local client = cluster:client()
      for n = 1, KEYS do
        assert(client:propose { "set", "key " .. n, value_of(n) })
      end
      local leader = cluster:ready()
      local code, _, why = cluster:luaraft("snapshot --to %s --tls %s",
        cluster.addresses[leader], tls)
      assert.equal(0, code, why)
      cluster:kill(leader)
      for n = 1, KEYS do
        assert.same({ true, value_of(n) },
          { client:query { "get", "key " .. n } })
      end
      client:close()

      cluster:start(leader)
      local rows = cluster:settle()
      assert.is_true(rows[leader].snapshot_index > KEYS)
      assert.equal(rows[1].state_hash, rows[2].state_hash)
      assert.equal(rows[1].state_hash, rows[3].state_hash)
    end)
  end

  it("answers HTTP", function()
    local cluster = Cluster.new { count = 1, member = { machine = "raft.kv" } }
    finally(function() cluster:close() end)
    cluster:start(1)
    cluster:ready()
    local url = "http://" .. cluster.addresses[1] .. "/health"
    local _, text = Cluster.sh(("curl -s --noproxy '*' %s || wget -qO- %s")
      :format(url, url))
    assert.matches('"healthy":true', text)
  end)
end)

describe("the system", function()
  local dir

  before_each(function()
    dir = Cluster.folder()
  end)

  after_each(function()
    Cluster.sh("rm -rf " .. dir)
  end)

  it("has files of more than 4 GiB", function()
    assert.equal(0, (Cluster.sh("truncate -s 5G " .. dir .. "/large")))
    assert.equal("file", (core.file_look(dir .. "/large")))
  end)

  it("supervises a program's disk, or says that it cannot", function()
    if select(2, Cluster.sh "uname -m"):find "^i.86" then
      return assert.matches("x86%-64 or arm64", handle.obstacle())
    end
    Cluster.sh("mkdir " .. dir .. "/data")
    local disk = handle.new { dir = dir .. "/data", shared = dir .. "/shared",
      with_clock = true }
    local words = disk:command { "sh", "-ec", "cd " .. dir
      .. "/data; date +%s > kept; sync kept; echo 1 > lost" }
    words.log = dir .. "/log"
    local process = assert(core.process_start(words))
    assert.same({ "exit", 0 }, { process:ended(60e6) })
    disk:stop(process)
    process:close()
    disk:lose_power()
    local _, text = Cluster.sh(("cat %s/data/lost %s/data/kept"):format(dir,
      dir))
    assert.matches("^%d+\n$", text) -- "lost" is empty
  end)
end)
