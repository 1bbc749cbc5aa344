-- SPDX-License-Identifier: MIT
--
-- Crosses the events in a cluster's life with the features that its clients
-- use. Members 1 and 2 vote, and member 3 is a learner.

local Cluster = require "spec.real.cluster"
local old_logs = require "spec.real.old_logs"
local raft = require "raft"
local users = require "spec.real.crossings.users"

local function stop(cluster, ...)
  for _, id in ipairs { ... } do
    cluster:kill(id)
    cluster:wait_end(id)
  end
end

local function wipe(cluster)
  stop(cluster, 1, 2, 3)
  Cluster.sh(("cd %s && rm -r 1 2 3"):format(cluster.dir))
end

local function change(cluster, through, wanted)
  cluster:wait("a change of the members", function ()
    return raft.admin(cluster:dir_of(through)):set(wanted)
  end)
  cluster:ready()
end

-- Starts a cluster that is new. The learner becomes one afterwards.
local function start_new(cluster)
  cluster.steady_count = 3
  cluster:start_all()
  cluster:ready()
  change(cluster, 1, { voters = { 1, 2 }, learners = { 3 } })
end

local function backup(cluster)
  assert(raft.backup.save { to = cluster.addresses, tls = cluster.member.tls,
    file = cluster.dir .. "/backup" })
end

local function restore(cluster)
  wipe(cluster)
  for id = 1, 3 do
    assert(raft.backup.restore { file = cluster.dir .. "/backup", id = id,
      dir = cluster:dir_of(id), members = cluster.addresses })
  end
end

-- Replaces all certificates by those of a cluster with another name.
local function rename_certificates(cluster, name)
  local tls = cluster.member.tls
  Cluster.sh("rm -r " .. tls)
  assert(raft.cert.authority { tls = tls, name = name })
  assert(raft.cert.client { tls = tls, name = "spec", role = "admin" })
  for id = 1, 3 do
    assert(raft.cert.member { tls = tls, id = id, hosts = cluster.host })
  end
end

-- 'between' runs after the early writes and before the late ones. 'early' and
-- 'late' say what the event keeps of them, see Users:check.
local EVENTS = {
  { name = "a first start at the same addresses", early = "nothing",
    late = "nothing", run = function (cluster)
      wipe(cluster)
      for id = 1, 3 do
        assert(raft.init { id = id, dir = cluster:dir_of(id), name = "spec",
          members = cluster.addresses })
      end
      start_new(cluster)
    end },
  { name = "a restore", early = "state", late = "nothing", between = backup,
    run = function (cluster)
      restore(cluster)
      if cluster.member.tls then
        rename_certificates(cluster, "spec-restored")
      end
      start_new(cluster)
    end },
  { name = "a recovery from a learner that lagged", early = "all",
    late = "nothing", between = function (cluster)
      cluster:ready()
      stop(cluster, 3)
    end, run = function (cluster)
      stop(cluster, 1, 2)
      Cluster.sh(("cd %s && mv 3 old"):format(cluster.dir))
      assert(raft.recover { dir = cluster.dir .. "/old", lost = { 1, 2 },
        into = cluster:dir_of(3), accept_loss = true,
        tls = cluster.member.tls })
      cluster:start(3)
      cluster:ready()
    end },
  { name = "a move", early = "all", late = "all",
    run = function (cluster, next_addresses)
      stop(cluster, 1, 2, 3)
      for id = 1, 3 do
        assert(raft.move { dir = cluster:dir_of(id),
          addresses = next_addresses })
      end
      cluster.addresses = next_addresses
      cluster.watcher:close()
      cluster.watcher = cluster:client { timeout = "1s", session = false }
      -- The leader may have sent an entry that it had not yet written, so both
      -- voters stand for election. Neither can depose the other afterwards.
      local options = Cluster.make_steady { election_spread = "200ms" }
      for id = 1, 3 do
        cluster:start(id, nil, options)
      end
      cluster:wait("the new addresses to be committed", function ()
        return not raft.core.file_look(cluster:dir_of(1) .. "/moved.json")
      end)
    end },
  { name = "an upgrade", early = "all", late = "all", version = 2,
    run = function (cluster)
      assert(raft.admin(cluster:dir_of(3)):upgrade {
        machine = users.write_machine(cluster, 2) })
    end },
}

-- Adds member 4 as a learner, which has to get the state from the leader.
local function add_learner(cluster, address)
  local leader, status = cluster:ready()
  local tls, sets = cluster.member.tls, { voters = {}, learners = {} }
  for _, member in ipairs(status.members) do
    table.insert(member.voter and sets.voters or sets.learners, member.id)
  end
  table.insert(sets.learners, { 4, address })
  if tls then
    assert(raft.cert.member { tls = tls, id = 4, hosts = cluster.host })
  end
  assert(raft.join { id = 4, dir = cluster:dir_of(4), to = cluster.addresses,
    tls = tls })
  cluster:start(4, nil, { listen = address })
  assert(raft.admin(cluster:dir_of(leader)):set(sets))
end

local function cross(event, tls)
  local cluster = Cluster.new { tls = tls }
  local all, next_addresses = {}, {}
  for id, at in ipairs(cluster.addresses) do
    next_addresses[id] = ("%s:720%d"):format(cluster.host, id)
    all[id], all[id + 3] = at, next_addresses[id]
  end
  local used = users.new(cluster, all)
  finally(function ()
    used:close()
    cluster:close()
  end)
  cluster.member.machine = users.write_machine(cluster, 1)
  local first = used:begin_write() -- no member runs yet
  start_new(cluster)
  used:end_write(first, "all")
  local at_learner = used:client { all[3], all[6] }
  local early = used:write_group()
  assert.same({ true, 1 },
    { at_learner:query(early.keyed[1], { read = "follower" }) })
  if event.between then
    event.between(cluster)
  end
  local late = used:write_group()

  local pending = used:begin_write(first.client)
  event.run(cluster, next_addresses)

  used:crowd()
  used:end_write(pending, event.late)
  used:check(late, event.late)
  used:check(early, event.early)
  local last = used:write(early.clients[1])
  assert.equal(event.version or 1, last.version)
  add_learner(cluster, cluster.host .. ":7104")
  for _, client in ipairs { at_learner,
    used:client { cluster.host .. ":7104" } } do
    assert.same({ true, 1 }, { client:query(last.word, { read = "follower" }) })
    assert.same({ true, event.early == "nothing" and 0 or 1 },
      { client:query(early.answers[1].word, { read = "follower" }) })
  end
end

describe("clients that keep running #once", function ()
  for _, event in ipairs(EVENTS) do
    it("get true answers with TLS after " .. event.name, function ()
      cross(event, true)
    end)
    it("get true answers without TLS after " .. event.name .. " #full",
      function ()
        cross(event, false)
      end)
  end
end)

describe("a recovery during a move #once", function ()
  it("looks for lost members at both addresses, and moves on", function ()
    local cluster = Cluster.new { steady = true,
      member = { machine = "raft.kv" } }
    local new = {}
    for id = 1, 3 do
      new[id] = ("%s:720%d"):format(cluster.host, id)
    end
    local client = assert(raft.client { cluster.addresses[1], new[1],
      timeout = "60s" })
    finally(function ()
      client:close()
      cluster:close()
    end)
    local function recover_beside(at)
      cluster:wait("a member at " .. at, function ()
        return raft.core.ask(at, "status", "\144", 60e6)
      end)
      return select(2, raft.recover { dir = cluster.dir .. "/old",
        into = cluster:dir_of(1), lost = { 2, 3 }, accept_loss = true })
    end
    cluster:start_all()
    assert(client:propose { "add", "x", 1 })
    stop(cluster, 1, 3)
    assert(raft.move { dir = cluster:dir_of(1), addresses = new })
    Cluster.sh(("cd %s && mv 1 old"):format(cluster.dir))
    assert.matches("member 2 answers at .*:7102",
      recover_beside(cluster.addresses[2]))
    stop(cluster, 2)
    assert(raft.move { dir = cluster:dir_of(2), addresses = new })
    cluster:start(2)
    assert.matches("member 2 answers at .*:7202", recover_beside(new[2]))
    stop(cluster, 2)
    assert(raft.recover { dir = cluster.dir .. "/old",
      into = cluster:dir_of(1), lost = { 2, 3 }, accept_loss = true })
    cluster:start(1)
    assert.same({ true, 2 }, { client:propose { "add", "x", 1 } })
    cluster:wait("the new address to be committed", function ()
      return select(2, assert(client:status(new[1]))).members[1].address
        == new[1]
    end)
  end)
end)

describe("an operator who keeps running #once", function ()
  it("changes nothing by the numbers of a discarded log", function ()
    local cluster = Cluster.new { count = 1 }
    finally(function () cluster:close() end)
    local dir = cluster:dir_of(1)
    local function upgrade(admin, version, replaces)
      return admin:upgrade { machine = users.write_machine(cluster, version),
        replaces = replaces, backup = false }
    end
    local operator = raft.admin(dir)
    cluster:start(1, nil, { machine = users.write_machine(cluster, 1) })
    local old_id = select(2, cluster:ready()).cluster
    backup(cluster)
    assert(operator:set { priorities = "1=200" })
    local index = select(2, assert(operator:members())).index
    local number = select(2, assert(upgrade(operator, 2))).number

    stop(cluster, 1)
    Cluster.sh("rm -r " .. dir)
    cluster.addresses = { cluster.host .. ":7201" }
    cluster.watcher:close()
    cluster.watcher = cluster:client { timeout = "1s", session = false }
    assert(raft.backup.restore { file = cluster.dir .. "/backup", id = 1,
      dir = dir, members = cluster.addresses })
    cluster:start(1)
    local _, status = cluster:ready()
    assert.same({ index, number }, { status.configuration,
      select(2, assert(upgrade(raft.admin(dir), 3))).number })

    assert.equal("conflict",
      (select(3, operator:set { lease = "on", expected = index })))
    assert.equal("conflict", (select(3, upgrade(operator, 4, number))))
    for _, command in ipairs { "members --lease on --expected " .. index,
      "upgrade raft.kv --replaces " .. number } do
      local code, _, err = cluster:luaraft("%s --dir %s --cluster %s", command,
        dir, old_id)
      assert.equal(1, code)
      assert.matches("expected cluster " .. old_id .. ".*wrong_cluster", err)
    end
    assert.equal(0, (cluster:luaraft("members --lease on --expected %d --dir %s"
      .. " --cluster %s", index, dir, status.cluster)))
    assert(operator:set { lease = "off",
      expected = select(2, assert(operator:members())).index })
    number = select(2, assert(upgrade(operator, 4))).number
    assert(upgrade(operator, 5, number))
  end)
end)

describe("a restored cluster #once", function ()
  local cluster, used

  -- The backup is of a cluster that went on to number its sessions by indexes.
  local INDEXES = { 3, 4, 5, 6, 7, 8, 9, 10 }

  before_each(function ()
    cluster = Cluster.new { steady = true, member = { machine = "raft.kv" } }
    used = users.new(cluster, cluster.addresses)
    local old = cluster.dir .. "/old"
    assert(raft.core.file_directory(old))
    old_logs.unpack("blank_kv", old)
    assert(os.rename(old .. "/1/snapshot-0000000000000002",
      cluster.dir .. "/backup"))
  end)

  after_each(function ()
    used:close()
    cluster:close()
  end)

  local function open_sessions()
    local list = {}
    for i = 1, 8 do
      list[i] = used:ask("open_session", {})
    end
    return list
  end

  local function restore_without_member_3()
    restore(cluster)
    cluster.steady_count = 3
    cluster:start(1)
    cluster:start(2)
  end

  it("reuses no session, twice, although a member is absent", function ()
    local earlier = INDEXES
    for _ = 1, 2 do
      restore_without_member_3()
      local later = open_sessions()
      for _, session in ipairs(earlier) do
        assert.equal("session_expired",
          used:ask("propose", { { "set", "x", 1 }, session, 1, 1 }))
      end
      earlier = later
    end
    cluster:start(3)
    assert.equal(0x28510, select(2, cluster:ready()).features_agreed)
  end)

  it("reuses no session if it restarts before its first one", function ()
    restore_without_member_3()
    cluster:leader()
    for id = 1, 2 do
      cluster:kill(id)
      cluster:wait_end(id)
    end
    cluster:start(1)
    cluster:start(2)
    assert.is_true(used:ask("open_session", {}) >= 1e13)
    assert.equal("session_expired",
      used:ask("propose", { { "set", "x", 1 }, INDEXES[#INDEXES], 1, 1 }))
  end)
end)
