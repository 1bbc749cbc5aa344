-- SPDX-License-Identifier: MIT
--
-- Tests upgrades of real members under load: with SIGKILL at random moments,
-- and from a log in format 1 that has no version.

local Cluster = require "spec.real.cluster"
local helper = require "spec.support.helper"
local ledger = require "spec.real.upgrade.ledger"
local old_logs = require "spec.real.old_logs"
local raft = require "raft"

local function restart(cluster, id, more)
  cluster:kill(id)
  cluster:wait_end(id)
  cluster:start(id, nil, more)
  cluster:wait("member " .. id, function ()
    return cluster:status(id)
  end)
end

-- Each round starts an upgrade, and kills one member or all of them during the
-- upgrade or just after it. Each killed member restarts at random either with
-- the newest machine file or with no machine file.
local function upgrade_amid_kills(rounds)
  local random = helper.random(helper.seed)
  local cluster = Cluster.new {}
  finally(function () cluster:close() end)
  local path, starts = ledger.write(cluster, 1), { 0 }
  for id = 1, 3 do
    cluster:start(id, nil, { machine = path })
  end
  ledger.await(cluster, 1)
  local load = ledger.load(cluster)
  for number = 2, rounds + 1 do
    load:advance(20)
    ledger.write(cluster, number, "for _ = 1, 3e6 do end")
    local leader = cluster:leader()
    local command = assert(io.popen(("%s upgrade %s --dir %s %s 2>&1; : > %s")
      :format(Cluster.COMMAND, path, cluster:dir_of(leader),
        random:boolean() and "--close-first" or "", path .. number)))
    local is_late = number > 3 and random:one_in(3)
    cluster:wait("the upgrade", function ()
      local status = cluster:status(leader) or {}
      return status.upgrade and not is_late or status.machine_version == number
        or raft.core.file_look(path .. number)
    end)
    local victims = ({ { 1, 2, 3 }, { leader % 3 + 1 }, { leader } })[
      number % 3 + 1]
    for _, id in ipairs(victims) do
      cluster:kill(id)
    end
    for _, id in ipairs(victims) do
      restart(cluster, id, { machine = random:boolean() and path or nil })
    end
    command:read "*a"
    command:close()
    local _, result = assert(ledger.upgrade(cluster, { machine = path }))
    assert.equal(number, result.number)
    starts[number] = result.index
  end
  for id = 1, 3 do
    load:advance(20)
    restart(cluster, id)
  end
  load:check(starts)
end

describe("upgrades under load with SIGKILL #long", function ()
  it("lose and change no answer", function ()
    upgrade_amid_kills(2)
  end)

  it("lose and change no answer in 45 rounds #search", function ()
    upgrade_amid_kills(45)
  end)
end)

-- Starts a cluster that member 1 leads, and requests an upgrade from the member
-- with the id 'through'. The new code's function migrate never returns. The
-- sandbox is off, because otherwise the leader would try the code in a child
-- process first, and never log the upgrade.
-- @return the cluster, and a pipe with the output of luaraft upgrade
local function start_endless_upgrade(through)
  local cluster = Cluster.new { steady = true }
  finally(function () cluster:close() end)
  local path = ledger.write(cluster, 1)
  for id = 1, 3 do
    cluster:start(id, nil, { machine = path, sandbox = false })
  end
  ledger.await(cluster, 1)
  local command = assert(io.popen(("%s upgrade %s --dir %s 2>&1"):format(
    Cluster.COMMAND, ledger.write(cluster, 2, "while true do end"),
    cluster:dir_of(through))))
  cluster:wait("the upgrade", function ()
    return (cluster:status(1) or {}).upgrade
  end)
  return cluster, command
end

describe("a follower #long", function ()
  it("without a vote forwards an upgrade, and proposes its file", function ()
    local cluster = Cluster.new {}
    finally(function () cluster:close() end)
    local path = ledger.write(cluster, 1)
    for id = 1, 3 do
      cluster:start(id, nil, { machine = path })
    end
    ledger.await(cluster, 1)
    local load = ledger.load(cluster)
    local learner = cluster:leader() % 3 + 1
    cluster:wait("a learner", function ()
      return raft.admin(cluster:dir_of((cluster:leader()))):set {
        voters = { learner % 3 + 1, (learner + 1) % 3 + 1 },
        learners = { learner } }
    end)
    assert.matches("^nothing changed, version 1 stays: ledger.lua:17: no ",
      (select(2, ledger.upgrade(cluster, { force = true, -- skips the trial
        machine = ledger.write(cluster, 2, "error 'no'") }, learner))))
    local _, second = assert(ledger.upgrade(cluster,
      { machine = ledger.write(cluster, 2, (" "):rep(1e6)) }, learner))
    -- Wait until the learner has version 2. Otherwise, after its restart, it
    -- would ask to replace the outdated version 1, and the leader would refuse.
    ledger.await(cluster, 2)
    restart(cluster, learner,
      { machine = ledger.write(cluster, 3), upgrade = true })
    ledger.await(cluster, 3)
    local _, third = assert(ledger.upgrade(cluster, { machine = path }))
    load:check { 0, second.index, third.index }
  end)

  it("does not interrupt the leader's upgrade #full", function ()
    local cluster, command = start_endless_upgrade(1)
    -- A backup may have to wait until the first upgrade has timed out.
    local _, _, code = raft.admin(cluster:dir_of(2))
      :upgrade { machine = "raft.kv", backup = false }
    cluster:kill(1)
    command:close()
    assert.equal("busy", code)
  end)
end)

describe("a new cluster #long", function ()
  it("has version 1 before its last member starts", function ()
    local cluster = Cluster.new {}
    finally(function () cluster:close() end)
    for id = 1, 2 do
      cluster:start(id, nil, { machine = "raft.kv" })
    end
    local client = cluster:client { timeout = "60s" }
    -- Only the first raft.kv takes null for a value, and would answer false.
    assert.same({ true, true }, { client:propose { "cas", "x", raft.null, 1 } })
    client:close()
    cluster:start(3, nil, { machine = ledger.write(cluster, 1) })
    local rows = cluster:settle()
    assert.equal(rows[1].state_hash, rows[3].state_hash)
  end)

  it("names a member that lacks memory for a missed upgrade", function ()
    local cluster = Cluster.new {}
    finally(function () cluster:close() end)
    local path = ledger.write(cluster, 1)
    for id = 1, 2 do
      cluster:start(id, nil, { machine = path })
    end
    ledger.await(cluster, 1)
    assert(ledger.upgrade(cluster, { machine = ledger.write(cluster, 2,
      "string.rep('x', 2^22)", 'require "raft.no_rollback" ') })) -- no credit
    -- Member 3 reports its failure to the leader just before it exits. That
    -- message can be lost, so restart the member until the leader has it.
    cluster:wait("trouble in the status", function ()
      cluster:start(3, nil, { memory = "2MiB" })
      assert.equal(1, cluster:exit_code(3))
      return select(3, cluster:luaraft("status --to %s",
        cluster.addresses[cluster:leader()]))
        :find "trouble on member %d: member 3 has stopped before the upgrade"
    end)
    cluster:start(3)
    ledger.await(cluster, 2)
  end)
end)

describe("a forwarded upgrade #full", function ()
  it("has an unknown outcome if the leader is lost", function ()
    local cluster, command = start_endless_upgrade(2)
    cluster:kill(1)
    assert.matches("can be repeated %(unknown%)", command:read "*a")
    command:close()
  end)
end)

describe("a stored cluster without a version #long #once", function ()
  it("gets version 1 under load, and then new code", function ()
    local cluster = Cluster.new {}
    finally(function () cluster:close() end)
    local known = old_logs.install(cluster, "held_cluster")
    local path, other = ledger.write(cluster, 1), cluster.dir .. "/other.lua"
    Cluster.sh(("cp %s %s"):format(path, other))
    for id = 1, 3 do
      cluster:start(id, nil, { machine = id == 3 and other or path })
    end
    local load = ledger.load(cluster, known.answers)
    load:advance(100)
    cluster:wait("the leader to name the other file", function ()
      local status = select(2, cluster:leader())
      return (status.machine_version_pending or ""):find "member %d.* name"
    end)
    assert.equal("unsupported",
      (select(3, ledger.upgrade(cluster, { machine = path }))))
    restart(cluster, 3, { machine = path })
    ledger.await(cluster, 1)
    ledger.write(cluster, 2)
    for id = 1, 3 do -- old entries must not be replayed with the changed file
      restart(cluster, id, { machine = path })
      load:advance(100)
    end
    local _, result = assert(ledger.upgrade(cluster,
      { machine = path, add_rollback = true }))
    load:advance(100)
    load:check { 0, result.index }
  end)

  it("keeps its raft.kv until that is upgraded", function ()
    local cluster = Cluster.new { count = 1 }
    finally(function () cluster:close() end)
    old_logs.install(cluster, "nulls")
    cluster:start(1, nil, { machine = "raft.kv" })
    ledger.await(cluster, 1)
    local client = cluster:client { timeout = "60s" }
    assert.same({ true, false }, { client:propose { "cas", 4, raft.null, 1 } })
    assert.same({ true, 3 }, { client:query { "size" } })
    assert(ledger.upgrade(cluster, { machine = "raft.kv" }))
    assert.same({ true, true }, { client:propose { "cas", 4, raft.null, 1 } })
    assert.same({ true, 1 }, { client:query { "size" } })
    client:close()
  end)
end)
