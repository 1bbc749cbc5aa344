-- SPDX-License-Identifier: MIT
--
-- Opens what version 1.10.0 stored. Never change the archive;
-- spec/fixture/services/1.10.0/make.lua says what it holds.

local Cluster = require "spec.real.cluster"
local Member = require "spec.real.stored_data.kept_member"
local Rig = require "spec.services.rig"
local kept = require "spec.services.kept"
local blockers = require "raft.internal.member.upgrade.checks.blockers"
local raft = require "raft"
local shell = require "raft.internal.support.shell"

local ALARMS = "spec/fixture/services/1.10.0/alarms.lua"
local HOUR = 3600 * 1000 * 1000

for _, library in ipairs { "the stored library", "today's library" } do
  describe("a service of 1.10.0 with " .. library, function()
    local dir, rig, known

    before_each(function()
      dir = Cluster.folder()
      shell.run("tar xzmf spec/fixture/services/1.10.0.tar.gz -C %s alarms",
        dir)
      rig, known = kept.rig(dir .. "/alarms/data"), kept.known(dir .. "/alarms")
      if library == "today's library" then
        local stored = rig
        rig = Rig.of(assert(raft.core.machine_open {
          machine = kept.renamed(ALARMS, dir) }))
        assert(rig:restore(stored))
        stored.machine:close()
      end
    end)

    after_each(function()
      rig.machine:close()
      shell.run("rm -rf %s", dir)
    end)

    for cancelled, left in ipairs { 2, 1 } do
      it("tells timers with close keys apart: " .. cancelled, function()
        assert.is_true(rig:run("cancel", known.keys[cancelled]))
        rig:pass(3 * HOUR)
        assert.same({ known.keys[left] }, rig:ask "rung")
      end)
    end

    it("lets only the late waiter take a lock before its turn", function()
      local acquire = { "acquire", "door", "bob", "1h" }
      assert.is_string(rig:run("line.try", acquire, "no ticket").ticket)
      assert.is_number(rig:run("line.try", acquire, known.ticket).result)
    end)
  end)
end

describe("an upgrade of the built-in services of 1.10.0 #once", function()
  local member, client

  before_each(function()
    member = Member.unpack("1.10.0", "services")
    client = member:serve "directory"
  end)

  after_each(function() member:close() end)

  local function run(...)
    return (select(2, assert(client:propose { ... })))
  end

  local function upgrade(force)
    return raft.admin(member.data):upgrade { machine = "raft.services",
      backup = false, force = force }
  end

  it("is not needed to count the runs of each query", function()
    assert(client:query { "holder", "door" })
    local ends, is_counted = raft.core.now() + Cluster.WAIT * 1e6, false
    while not is_counted do
      assert(raft.core.now() < ends, "expected a count of the query holder")
      assert(member.node:step "10ms")
      for _, row in ipairs(member:status().handlers or {}) do
        is_counted = is_counted or row.kind == "query" and row.name == "holder"
      end
    end
  end)

  it("stops for a client that renews its lock with a number", function()
    local token = run("acquire", "door", "ann", "1h")
    assert.is_true(run("renew", "door", token, HOUR))
    for i = 1, 600 do -- more than a dry run compares
      client:go(run, "set", "key", i)
    end
    client:run()
    local _, message, code = upgrade()
    assert.equal("machine", code)
    assert.matches('a client without a certificate has sent, as entry %d+,'
      .. ' %["renew","door",.*Update these clients first', message)
    assert.is_true(run("renew", "door", token, HOUR))
    assert(upgrade(true))
    assert.equal("invalid",
      select(3, client:propose { "renew", "door", token, HOUR }))
  end)

  it("stops for a command that waits with a number", function()
    run("acquire", "door", "ann", "1h")
    assert.is_string(run("line.try", { "acquire", "door", "bob", HOUR }).ticket)
    assert.matches('waits with ["acquire","door","bob",', select(2, upgrade()),
      1, true)
  end)

  it("goes on after calls that were refused before, or are well formed",
    function()
    run("acquire", "door", "ann", "1h")
    assert.is_nil((client:propose { "acquire", "door", "bob", HOUR }))
    assert.is_true(select(2, assert(upgrade())).changed)
  end)
end)

describe("the check of forms", function()
  it("forgets a command after ten minutes", function()
    local function count_kept(minutes)
      local sent = {}
      blockers.note_command(sent, { index = 1,
        time = raft.core.wall() - minutes * HOUR / 60,
        payload = select(2, raft.core.encode { "lease.grant", HOUR }) })
      return require("raft.ordered").count(sent)
    end
    assert.same({ 1, 0 }, { count_kept(9), count_kept(11) })
  end)
end)

describe("the leases of a store of 1.10.0", function()
  it("keep their times, keys and bytes with today's library", function()
    local dir = Cluster.folder()
    shell.run("tar xzmf spec/fixture/services/1.10.0-leases.tar.gz -C %s", dir)
    local stored = kept.rig(dir .. "/leases/data")
    local known = kept.known(dir .. "/leases")
    local rig = Rig.of(assert(raft.core.machine_open {
      machine = "raft.services.store" }))
    finally(function()
      stored.machine:close()
      rig.machine:close()
      shell.run("rm -rf %s", dir)
    end)
    assert(rig:restore(stored))
    assert.equal(stored.machine:usage(), rig.machine:usage())
    rig:pass(HOUR * 59 / 60)
    assert.equal(known.short, rig:ask("get", "short").lease)
    rig:pass(HOUR * 2 / 60)
    assert.same({ revision = 0 }, rig:ask("get", "short"))
    assert.same({ "long" }, rig:ask("lease.get", known.long).keys)
    assert.is_true(rig:run("lease.revoke", known.long))
    assert.equal(0, rig.machine:usage())
  end)
end)
