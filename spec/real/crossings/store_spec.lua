-- SPDX-License-Identifier: MIT
--
-- Leases and mirrors of real clients, which keep running while the member
-- restarts, is restored from a backup, or changes its library.

local Cluster = require "spec.real.cluster"
local earlier = require "spec.support.earlier"
local raft = require "raft"
local shell = require "raft.internal.support.shell"

local STORE = { machine = "raft.services.store" }

describe("the clients of a real store", function()
  local cluster, client, view, mirror

  local function start(given)
    cluster = Cluster.new { count = 1, tls = given and given.tls }
    cluster:start(1, nil, STORE)
    cluster:ready()
    client = cluster:client { timeout = "60s" }
  end

  local function stop()
    cluster:kill(1)
    cluster:wait_end(1)
  end

  local function await_keys(wanted)
    cluster:wait("the mirror to have " .. wanted, function()
      if mirror:is_done() then
        error(select(2, mirror:wait()))
      end
      local keys = {}
      for key in pairs(view or { none = true }) do
        keys[#keys + 1] = key
      end
      table.sort(keys)
      return table.concat(keys, " ") == wanted
    end, client)
  end

  local function follow()
    view, mirror = nil, client:mirror("", function(items) view = items end)
  end

  after_each(function()
    client:close()
    cluster:close()
  end)

  it("hold leases and mirror keys with raft.plain, under TLS", function()
    start { tls = true }
    local plain = cluster:client({ timeout = "60s" }, "raft.plain")
    finally(function() plain:close() end)
    local kept, lost = plain:lease { ttl = "1h" }, plain:lease { ttl = "1h" }
    assert(kept:set("a", 1) and lost:set("b", 2))
    local left = kept:left()
    assert.same({ true, true }, { kept:renew() })
    assert.is_true(kept:left() > left - 60)
    local seen, call = {}, nil
    call = plain:mirror("", function(_, changes)
      seen[#seen + 1] = changes
      if #seen == 1 then
        assert(client:propose { "lease.revoke", lost.id })
      else
        call:cancel()
      end
    end)
    assert.equal("cancelled", (select(3, call:wait())))
    assert.same({ kept.id, { b = false } }, { seen[1].a.lease, seen[2] })
    lost:wait()
    assert.is_false(lost:held())
    assert.equal("lease_ended", (select(3, lost:set("b", 3))))
    assert.same({ true, true }, { kept:revoke() })
    kept:wait()
  end)

  it("count a lease of raft.plain on while the clock is set back", function()
    start()
    local socket = require "socket"
    local plain, gettime = cluster:client({ timeout = "60s" }, "raft.plain"),
      socket.gettime
    finally(function()
      socket.gettime = gettime
      plain:close()
    end)
    local lease = assert(plain:lease { ttl = "1h" })
    local left = lease:left()
    function socket.gettime() return gettime() - 0.5 end
    socket.sleep(0.3)
    assert.is_true(lease:left() < left - 0.25)
  end)

  it("go on after a restart, and after a restore", function()
    start()
    follow()
    local file, kept = cluster.dir .. "/backup", client:lease { ttl = "1h" }
    assert(kept:set("kept", 1))
    assert(raft.backup.save { to = cluster.addresses, file = file })
    stop()
    cluster:start(1, nil, STORE)
    local lost = assert(client:lease { ttl = "1h" })
    assert(lost:set("lost", 1))
    await_keys "kept lost"
    stop()
    shell.run("rm -r %s", cluster:dir_of(1))
    assert(raft.backup.restore { file = file, id = 1, dir = cluster:dir_of(1),
      members = cluster.addresses })
    cluster:start(1, nil, STORE)
    await_keys "kept"
    lost:wait()
    assert.same({ true, false }, { kept:held(), lost:held() })
    cluster:wait("a session", function() return kept:revoke() end, client)
    await_keys ""
  end)

  it("are told what the library of c24d013f lacks #full", function()
    local old = earlier.build "c24d013f"
    cluster = Cluster.new { count = 1 }
    old:store_version(cluster, STORE)
    cluster:start(1)
    cluster:ready()
    client = cluster:client { timeout = "60s" }
    assert(client:propose { "set", "old", 1 })
    assert.equal("unsupported", (select(3, client:lease())))
    assert.equal("unsupported", (select(3, client:mirror("", error):wait())))
    assert(raft.admin(cluster:dir_of(1)):upgrade { machine = STORE.machine,
      backup = false })
    follow()
    local lease = assert(client:lease { ttl = "1h" })
    assert(lease:set("new", 1))
    await_keys "new old"
    assert(lease:revoke())
    await_keys "old"
  end)
end)
