-- SPDX-License-Identifier: MIT
--
-- Semaphores and periods of real clients, which keep running while the member
-- restarts, is restored from a backup, or changes its library.

local Cluster = require "spec.real.cluster"
local earlier = require "spec.support.earlier"
local raft = require "raft"
local shell = require "raft.internal.support.shell"

local LOCK = { machine = "raft.services.lock" }
local TWO = { count = 2, ttl = "1h", wait = "60s" }

describe("the clients of a real lock with a count", function()
  local cluster, client

  local function stop()
    cluster:kill(1)
    cluster:wait_end(1)
  end

  local function luaraft(words)
    return Cluster.sh(("%s %s --timeout 60s --to %s %s"):format(Cluster.COMMAND,
      words:match "^%S+", cluster.addresses[1], words:match " (.*)" or ""))
  end

  local function cron(name)
    return (luaraft("lock " .. name .. " --every 36500d -- true"))
  end

  after_each(function()
    client:close()
    cluster:close()
  end)

  it("go on after a restart, and after a restore", function()
    cluster = Cluster.new { count = 1 }
    cluster:start(1, nil, LOCK)
    cluster:ready()
    client = cluster:client { timeout = "60s" }
    local file, kept = cluster.dir .. "/backup", assert(client:lock("a", TWO))
    assert.equal(0, cron "kept")
    assert(raft.backup.save { to = cluster.addresses, file = file })
    stop()
    cluster:start(1, nil, LOCK)
    local lost = assert(client:lock("a", TWO))
    assert.same({ 76, 0 }, { cron "kept", cron "lost" })
    stop()
    shell.run("rm -r %s", cluster:dir_of(1))
    assert(raft.backup.restore { file = file, id = 1, dir = cluster:dir_of(1),
      members = cluster.addresses })
    cluster:start(1, nil, LOCK)
    cluster:wait("the loss", function() return not lost:held() end, client)
    assert.is_true(assert(client:lock("a", TWO)).token > lost.token)
    assert.is_true(kept:held())
    assert.same({ 76, 0 }, { cron "kept", cron "lost" })
  end)

  it("are told what the library of c24d013f lacks #full", function()
    local old = earlier.build "c24d013f"
    cluster = Cluster.new { count = 1 }
    old:store_version(cluster, LOCK)
    cluster:start(1)
    cluster:ready()
    client = cluster:client { timeout = "60s" }
    local plain = assert(client:lock("a", { ttl = "1h" }))
    assert.equal("unsupported", (select(3, client:lock("b", TWO))))
    assert.same({ 1, 1 }, { cron "c", (luaraft "locks") })
    assert(raft.admin(cluster:dir_of(1)):upgrade { machine = LOCK.machine,
      backup = false })
    assert.same({ true, true }, { plain:release() })
    assert(client:lock("a", TWO) and client:lock("a", TWO))
    assert.same({ 0, 76 }, { cron "c", cron "c" })
    assert.matches("holds.*holds.*claimed", (select(2, luaraft "locks")))
  end)
end)
