-- SPDX-License-Identifier: MIT
--
-- Kills real members while a snapshot is written, sent, received or installed,
-- and damages a snapshot file.

local Cluster = require "spec.real.cluster"
local core = require "raft.core"

local LUA = rawget(_G, "jit") and "luajit" or "lua" .. _VERSION:match "%d.%d"
local MIB = 6

describe("real snapshots #once", function ()
  local cluster

  local function new(count, limits)
    limits.snapshot_bytes = "1GiB"
    cluster = Cluster.new { count = count, steady = true, member = {
      machine = "scripts/machines/pieces.lua", limits = limits } }
    finally(function () cluster:close() end)
    cluster:start_all()
    return cluster:ready()
  end

  local function fill(count, pieces)
    local client = cluster:client { timeout = "30s" }
    for _ = 1, count do
      assert(client:propose { "fill", pieces or 16 })
    end
    cluster:close_last(client)
  end

  local function begin(id)
    Cluster.sh(("%s scripts/luaraft snapshot --dir %s > /dev/null 2>&1 &")
      :format(LUA, cluster:dir_of(id)))
  end

  local function take(id)
    local code, out = Cluster.sh(("%s scripts/luaraft snapshot --dir %s")
      :format(LUA, cluster:dir_of(id)))
    assert.equal(0, code, out)
  end

  local function has(id, pattern)
    return table.concat(core.file_list(cluster:dir_of(id)), " "):match(pattern)
  end

  local function await(id, pattern)
    return cluster:wait(pattern, function () return has(id, pattern) end)
  end

  -- Takes a snapshot and waits until the first log segment is removed. The
  -- member can then no longer rebuild its state from the log alone.
  local function take_for_good(id)
    take(id)
    cluster:wait("the log's beginning to go", function ()
      return not has(id, "log%-0000000001")
    end)
  end

  local function kill(id)
    cluster:kill(id)
    cluster:wait_end(id)
  end

  it("that are interrupted by a kill leave no files", function ()
    -- With this snapshot_rate, the snapshot is still unfinished when the member
    -- is killed.
    new(1, { retained_entries = 2, snapshot_rate = "64KiB" })
    fill(MIB)
    local before = cluster:settle()[1].state_hash
    begin(1)
    await(1, "snapshot%-new")
    kill(1)
    assert.truthy(has(1, "snapshot%-new"))
    cluster.member.limits.snapshot_rate = nil
    cluster:start(1)
    cluster:leader()
    assert.equal(before, cluster:settle()[1].state_hash)
    cluster:wait("the leftover to go", function ()
      return not has(1, "snapshot%-")
    end)
    take(1)
    assert.equal(1, cluster:status(1).snapshots_taken)
  end)

  it("reach a member although sender or receiver is killed", function ()
    local leader = new(3, { retained_entries = 2, snapshot_rate = "3MiB" })
    local away = leader % 3 + 1
    kill(away)
    fill(MIB)
    for id = 1, 3 do
      if id ~= away then
        begin(id)
      end
    end
    for id = 1, 3 do
      cluster:wait("the log to be compacted", function ()
        return id == away or cluster:status(id).log_base > 2
      end)
    end
    -- Kill the receiver during the transfer, then the sender, and then the
    -- receiver during the installation.
    cluster:start(away)
    await(away, "snapshot%-new")
    kill(away)
    cluster:start(away)
    await(away, "snapshot%-new")
    kill(leader)
    cluster:start(leader)
    await(away, "snapshot%-%d+")
    kill(away)
    cluster:start(away)
    local rows = cluster:settle()
    assert.equal(rows[1].state_hash, rows[2].state_hash)
    assert.equal(rows[1].state_hash, rows[3].state_hash)
    assert.is_true(rows[away].log_base > 2)
    cluster:wait("the partial file to be removed", function ()
      return not has(away, "snapshot%-new")
    end)
  end)

  it("that are damaged are refused with file and offset", function ()
    new(1, { retained_entries = 1000 })
    fill(2)
    take(1)
    fill(2)
    take(1)
    local before = cluster:settle()[1]
    local name = ("snapshot-%016d"):format(before.snapshot_index)
    local function restart()
      kill(1)
      Cluster.sh(("printf X | dd of=%s/%s bs=1 seek=70000 conv=notrunc")
        :format(cluster:dir_of(1), name))
      cluster:start(1)
    end
    restart()
    cluster:leader()
    local after = cluster:settle()[1]
    assert.equal(before.state_hash, after.state_hash)
    assert.is_true(after.snapshot_index < before.snapshot_index)
    local text = name:gsub("%-", "%%-")
      .. ": the block at offset 66056 is damaged"
    cluster:await_log(1, text)
  end)

  it("that are damaged stop a member that has no other source", function ()
    new(1, { retained_entries = 2, segment_bytes = "4KiB" })
    fill(30, 1)
    take_for_good(1)
    local name = ("snapshot-%016d"):format(cluster:status(1).snapshot_index)
    kill(1)
    Cluster.sh(("printf X | dd of=%s/%s bs=1 seek=70000 conv=notrunc")
      :format(cluster:dir_of(1), name))
    cluster:start(1)
    assert.not_equal(0, cluster:exit_code(1))
    assert.matches(name:gsub("%-", "%%-") .. ": the block at offset 66056 is "
      .. "damaged: the state is lost: remove this member, add a new one "
      .. "%(what is whole: term, vote, entries %d+ to %d+%) %(corrupt%)\n",
      cluster:log_of(1))
  end)

  it("that are damaged are replaced by the leader", function ()
    new(3, { retained_entries = 2, segment_bytes = "4KiB" })
    fill(30, 1)
    local leader = cluster:leader()
    local broken = leader % 3 + 1
    take_for_good(broken)
    kill(broken)
    Cluster.sh(("for name in %s/snapshot-*; do printf rot | dd of=$name bs=1 "
      .. "seek=600 conv=notrunc; done"):format(cluster:dir_of(broken)))
    local code, out = Cluster.sh(("%s scripts/luaraft wal --dir %s verify 2>&1")
      :format(LUA, cluster:dir_of(broken)))
    assert.equal(1, code, out)
    assert.matches("snapshots with %d+ blocks: 1 damaged\n", out)
    cluster:start(broken)
    local rows = cluster:settle()
    assert.equal(rows[leader].state_hash, rows[broken].state_hash)
    assert.equal(0, rows[broken].snapshot_awaited)
    assert.equal(1, rows[broken].snapshots_installed)
    cluster:await_log(broken,
      "snapshot%-%d+: the block at offset 512 is damaged")
    cluster:await_log(broken, "replica%.snapshot_awaited")
  end)
end)
