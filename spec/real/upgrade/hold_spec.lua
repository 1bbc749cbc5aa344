-- SPDX-License-Identifier: MIT
--
-- Tests --hold-features with real members: an update can be taken back.
-- spec/unit/replica/versions_spec.lua tests it with features of later builds.

local Cluster = require "spec.real.cluster"
local earlier = require "spec.support.earlier"
local raft = require "raft"

local HOLD = { hold_features = true }

local function new_cluster(given)
  local cluster = Cluster.new(given)
  finally(function () cluster:close() end)
  return cluster
end

local function restart(cluster, id, options)
  cluster:kill(id)
  cluster:start(id, nil, options)
  cluster:ready()
end

describe("--hold-features #once", function ()
  it("holds the semantics, and shows in the status", function ()
    local cluster = new_cluster { steady = true,
      member = { machine = "raft.kv" } }
    -- Without member 3, version 1 does not get the newest semantics.
    cluster:start(1)
    cluster:start(2)
    local client = cluster:client()
    assert(client:propose { "set", "a", 1 })
    client:close()
    cluster:start(3)
    cluster:ready()
    restart(cluster, 2, HOLD)
    local _, out = cluster:luaraft("status --to %s", cluster.addresses[1])
    assert.matches("features: held by member 2", out)
    local admin = raft.admin(cluster:dir_of(1))
    local upgrade = { machine = "docs/examples/lease.lua", backup = false }
    assert.matches("needs semantics 4.*without %-%-hold%-features",
      (select(2, admin:upgrade(upgrade))))
    restart(cluster, 2)
    assert(admin:upgrade(upgrade))
  end)

  it("is named by a new cluster, which still serves", function ()
    local cluster = new_cluster { count = 1, member = { machine = "raft.kv" } }
    cluster:start(1, nil, HOLD)
    local client = cluster:client()
    assert(client:propose { "set", "a", 1 })
    local _, message, code = client:propose({ "set", "a", 2 }, { key = "k" })
    client:close()
    assert.equal("unsupported", code)
    assert.matches("--hold-features", message, 1, true)
    assert.matches("--hold-features", cluster:status(1).machine_version_pending,
      1, true)
  end)

  it("does not keep a restored cluster from opening sessions", function ()
    local cluster = new_cluster { count = 1, member = { machine = "raft.kv" } }
    local dir, at = cluster:dir_of(1), cluster.addresses[1]
    cluster:start(1, nil, HOLD)
    cluster:leader()
    assert(raft.backup.save { to = at, file = dir .. ".backup" })
    cluster:kill(1)
    cluster:wait_end(1)
    Cluster.sh("rm -r " .. dir)
    assert.equal(0, (cluster:luaraft("restore %s.backup --id 1 --dir %s"
      .. " --members 1=%s", dir, dir, at)))
    cluster:start(1, nil, HOLD)
    local client = cluster:client()
    assert(client:propose { "set", "a", 1 })
    client:close()
  end)
end)

-- Commit ee2d2a7 lacks random session numbers.
for commit, machine in pairs { c24d013f = "raft.services", ee2d2a7 = "raft.kv" }
do
  describe("a cluster of commit " .. commit .. " #full #once", function ()
    it("goes to this build and back", function ()
      local old = earlier.build(commit)
      local cluster = new_cluster { member = { machine = machine } }
      local count = 0
      -- Each write opens a session.
      local function write()
        local client = cluster:client()
        count = count + 1
        assert(client:propose { "set", "key" .. count, count })
        client:close()
      end
      local function ready()
        return cluster:wait("all members to catch up", function ()
          local last = select(2, cluster:leader()).last
          for id = 1, 3 do
            local status = cluster:status(id)
            if not status or not Cluster.has_caught_up(status, last) then
              return nil
            end
          end
          return cluster:status(1)
        end)
      end
      old:init(cluster)
      for id = 1, 3 do
        old:start(cluster, id)
      end
      local before = ready()
      for id = 1, 3 do
        write()
        cluster:kill(id)
        cluster:start(id, nil, HOLD)
        ready()
      end
      write()
      for id = 1, 3 do
        assert(raft.admin(cluster:dir_of(id)):snapshot())
      end
      assert.equal(before.features_agreed, ready().features_agreed)
      for id = 1, 3 do
        write()
        cluster:kill(id)
        old:start(cluster, id)
        ready()
      end
      write()
      local rows = cluster:settle()
      assert.equal(rows[1].state_hash, rows[2].state_hash)
      assert.equal(rows[1].state_hash, rows[3].state_hash)
      assert.equal(before.machine_version_hash, rows[1].machine_version_hash)
    end)
  end)
end
