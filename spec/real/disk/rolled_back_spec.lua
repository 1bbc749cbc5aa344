-- SPDX-License-Identifier: MIT
--
-- A member whose directory was replaced by an older copy has
-- lost writes that it acknowledged. It must stop before it votes.

local Cluster = require "spec.real.cluster"

describe("a real member with an older copy of its directory", function ()
  local cluster

  before_each(function ()
    cluster = Cluster.new { member = { machine = "raft.kv" } }
    cluster:start_all()
  end)

  after_each(function ()
    cluster:close()
  end)

  local function stop(id)
    cluster:kill(id, "TERM")
    cluster:wait_end(id)
  end

  local function copy(id)
    cluster.sh(("cp -r %s %s/copy"):format(cluster:dir_of(id), cluster.dir))
  end

  local function restore(id)
    cluster.sh(("rm -r %s; mv %s/copy %s"):format(cluster:dir_of(id),
      cluster.dir, cluster:dir_of(id)))
  end

  local function set(value)
    local client = cluster:client { timeout = "20s" }
    assert(client:propose { "set", "k", value })
    client:close()
  end

  it("ends, and no acknowledged write is lost", function ()
    local leader = cluster:ready()
    local restored, other = leader % 3 + 1, (leader + 1) % 3 + 1
    set "old"
    cluster:settle()
    stop(restored)
    copy(restored)
    cluster:start(restored)
    cluster:ready()
    -- On reconnecting, the restarted member sent its position (how far it has
    -- written its log) to its peers. The next command makes the other follower
    -- store that position.
    set "between"
    cluster:ready()
    stop(other)
    set "new"
    stop(leader)
    stop(restored)

    restore(restored)
    cluster:start(other)
    cluster:start(restored)
    assert.equal(1, cluster:exit_code(restored))
    local log = cluster:log_of(restored)
    assert.matches("older copy of the directory: member " .. other
      .. " knows batch %d+", log)
    assert.matches("luaraft join %-%-id 4 %-%-dir NEW %-%-to 127%.[%d.:]+, "
      .. "serve it, luaraft members %-%-dir LEADER "
      .. "%-%-voters %d,%d,4=HOST:PORT", log)
    assert.matches("rolled_back", log)
    cluster:wait_end(restored)
    cluster:start(restored)
    assert.equal(1, cluster:exit_code(restored), "it starts again")

    cluster:start(leader)
    local client = cluster:client { timeout = "20s" }
    assert.same({ true, "new" }, { client:query { "get", "k" } })
    client:close()
  end)

  it("can be replaced while the others serve", function ()
    local leader = cluster:ready()
    local restored = leader % 3 + 1
    set "old"
    cluster:settle()
    stop(restored)
    copy(restored)
    cluster:start(restored)
    cluster:settle()
    set "new"
    cluster:settle()
    stop(restored)
    local right = cluster.dir .. "/right"
    cluster.sh(("cp -r %s %s"):format(cluster:dir_of(restored), right))
    restore(restored)
    cluster:start(restored)
    assert.equal(1, cluster:exit_code(restored))
    cluster:wait_end(restored)

    -- The member acknowledged nothing while it ran on the old copy, so it can
    -- rejoin with its up-to-date directory.
    cluster.sh(("rm -r %s; mv %s %s"):format(cluster:dir_of(restored), right,
      cluster:dir_of(restored)))
    cluster:start(restored)
    cluster:settle()
  end)
end)
