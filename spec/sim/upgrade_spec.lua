-- SPDX-License-Identifier: MIT
--
-- Tests upgrades of the register machine (core/sim/member/machine_versions.h),
-- one failure at a time. The invariants are checked after each event.

local helper = require "spec.support.helper"
local sim = require "raft.sim"

local MS = 1000

describe("sim: a schedule with upgrades", function ()
  it("replays to the same trace", function ()
    for seed = 1, 3 do
      local result = sim.run(sim.mix(sim.profiles.upgrades,
        { seed = seed, record = 1 }))
      assert.equal(result.trace_hash, sim.replay(result.schedule).trace_hash)
    end
  end)

  it("drops a snapshot for an upgrade, also without memory", function ()
    local result = require("raft").scenario {
      members = 3, machine = "register", seed = 1,
      sim_options = { bits_by_time = 1, clients = 0, duration_us = 431325,
        editions = 1, forwards = 1, heartbeat_us = 25000,
        settle_us = 0, limits = { batch_bytes = 1024, snapshot_bytes = 128 } },
      schedule = {
        { at = "361ms", "slow", 2, 16507 },
        { at = "375393us", "invoke", 1, "write",
          { "set", "k1", 68, ("x"):rep(790) } },
        { at = "390393us", "upgrade", 1, "second", "beside", 84832 },
        { at = "414989us", "fail", 2, "machine", 1 } },
    }:run()
    assert.is_true(result.ok)
    assert.equal(1, result.machine_failures)
  end)
end)

describe("sim: an upgrade", function ()
  local cluster, leader, client, other

  local function holds(ok)
    local violation = cluster:result().violation
    assert(not violation, violation and violation.name .. ": "
      .. violation.text)
    assert(ok, "it never happened")
  end

  local function await(id, key, value)
    holds(cluster:run_until(function ()
      return cluster:status(id)[key] == value
    end, 20000 * MS))
    return cluster:status(id)
  end

  -- Makes a write, and returns the machine version that applied it.
  local function write()
    client:propose { "set", "x", cluster:now() }
    local done = client:wait()
    holds(done and done.ok)
    return done.result[1]
  end

  -- Member 2 leads by default. Members with even ids cannot try an upgrade in
  -- the background, so that even a bad one gets into the log.
  local function open(given, wanted)
    if cluster then
      cluster:close()
    end
    cluster = sim.new(sim.mix({ seed = 1, members = 3, editions = 1,
      calm_us = 0 }, given or {}))
    cluster:start_all()
    leader, client = wanted or 2, cluster:client()
    other = cluster:others(leader)[1]
    assert.equal(1, write())
    if cluster:leader() ~= leader then
      cluster:transfer(cluster:leader(), leader)
      holds(cluster:run_for(100 * MS) and cluster:leader() == leader)
      assert.equal(1, write())
    end
  end

  local function outcome()
    holds(cluster:run_until(function ()
      return cluster:status(leader).upgrade_code
    end, 20000 * MS))
    return cluster:status(leader).upgrade_code,
      cluster:status(leader).upgrade_text
  end

  local function upgrade(...)
    cluster:upgrade(leader, ...)
    return outcome()
  end

  local function assert_refused(pattern, ...)
    local code, text = upgrade(...)
    assert.equal("machine", code)
    assert.matches("^nothing changed, version 1 stays: " .. pattern, text)
    assert.equal(1, write())
  end

  after_each(function ()
    holds(cluster:settle())
    cluster:close()
    cluster = nil
  end)

  it("holds commands, which the new version then applies", function ()
    open()
    local last = cluster:status(leader).last
    cluster:upgrade(leader, "third")
    await(leader, "last", last + 1)
    assert.equal(2, write())
    assert.equal("ok", outcome())
    assert.equal("ok", upgrade "third")
    assert.equal(2, write()) -- repeating the upgrade changed nothing
  end)

  it("is refused if a conversion fails, differs or never ends", function ()
    open()
    for _, way in ipairs { "beside", "close_first" } do
      assert_refused("migrate has raised an error %(member %d%)", "raises", way)
      assert_refused("the states of members %d and %d differ", "unsteady", way)
      assert_refused(".* timeout of 500 ms", "endless", way, 500 * MS)
    end
  end)

  it("does not count as a stall, however long it takes", function ()
    open()
    local term = cluster:status(leader).term
    assert_refused(".* timeout", "endless", "beside", 15000 * MS)
    assert.equal(term, cluster:status(leader).term)
  end)

  it("keeps queries from the machine, where they would be a stall", function ()
    open()
    local term = cluster:status(leader).term
    cluster:upgrade(leader, "endless", "beside", 15000 * MS)
    holds(cluster:run_for(100 * MS))
    client:query({ "get", "x" }, { timeout = "20s" })
    assert.equal("machine", (outcome()))
    assert.is_true(client:wait().ok)
    assert.equal(term, cluster:status(leader).term)
  end)

  it("waits while the leader writes a snapshot", function ()
    open()
    local last = cluster:status(leader).last
    cluster:slow(leader, 100 * MS)
    cluster:snapshot(leader)
    cluster:upgrade(leader, "third")
    assert.equal(last, await(leader, "last", last + 1).snapshot_index)
    cluster:slow(leader, 0)
    assert.equal("ok", (outcome()))
  end)

  it("names a member without memory, and may close first", function ()
    open()
    cluster:short_memory(other, "copy")
    assert_refused("out of memory %(member " .. other, "third")
    assert.equal("ok", upgrade("third", "close_first"))
    await(other, "machine_version", 2)
  end)

  it("closes no state of which it has no snapshot", function ()
    open({ members = 1 }, 1)
    cluster:fill(leader, 1) -- the log goes on in the segment that it has
    assert_refused("this upgrade needs a snapshot", "in_place")
  end)

  it("stops a member that cannot follow, at each start", function ()
    open()
    cluster:kill(other)
    cluster:short_memory(other, "any")
    assert.equal("ok", upgrade "third")
    assert.equal(2, write())
    for _ = 1, 2 do
      cluster:start(other)
      assert.matches("^cannot change to version 2 .* out of memory",
        await(other, "code", "no_memory").detail)
    end
    cluster:short_memory(other, "copy")
    cluster:start(other)
    await(other, "machine_version", 2)
  end)

  it("waits five seconds for a slow member", function ()
    open()
    cluster:slow(other, 60000 * MS)
    local began = cluster:now()
    assert.equal("ok", upgrade "third")
    assert.near(5000 * MS, cluster:now() - began, 200 * MS)
    cluster:kill(other)
  end)

  it("is refused if only a minority has converted in time", function ()
    open()
    for _, id in ipairs(cluster:others(leader)) do
      -- The followers need 200 ms to learn that the upgrade entry is committed,
      -- but the upgrade times out after 150 ms.
      cluster:slow_link(leader, id, 100 * MS)
    end
    assert_refused(".* timeout of 150 ms %(member [^" .. leader .. "]", "third",
      "beside", 150 * MS)
  end)

  it("excludes another upgrade, and a change of members", function ()
    open { spares = 1 }
    cluster:upgrade(leader, "endless", "beside", 500 * MS)
    assert.same({ "busy", "another upgrade is in progress" },
      { upgrade "third" })
    cluster:set_members(leader, { leader, other })
    holds(cluster:run_for(1000 * MS))
    assert.equal(0, cluster:result().configurations)
    cluster:set_members(leader, { leader, other })
    assert.same({ "busy", "a change of members is in progress" },
      { upgrade "third" })
  end)

  it("is void if its leader is lost", function ()
    open()
    cluster:upgrade(leader, "endless")
    holds(cluster:run_for(200 * MS))
    cluster:partition({ leader }, cluster:others(leader))
    assert.equal("unknown", outcome())
    assert.equal(1, write())
  end)

  for how, retained in pairs { log = 1000, snapshot = 0 } do
    it("reaches absent and new members by " .. how, function ()
      open { spares = 1, limits = { retained_entries = retained,
        cached_bytes = 256, append_entries = 1 } }
      cluster:kill(other)
      cluster:kill(4)
      for number, edition in ipairs { "third", "in_place", "first" } do
        assert.equal("ok", upgrade(edition))
        assert.equal(number + 1, write())
      end
      cluster:start(other)
      cluster:start(4)
      cluster:set_members(leader, { 1, 2, 3, 4 })
      await(other, "machine_version", 4)
      await(4, "machine_version", 4)
      assert.equal(how == "snapshot", cluster:result().snapshots_installed > 0)
    end)
  end

  it("needs version 1, which a used log gets from all members", function ()
    local function add_sources(id)
      cluster:kill(id)
      cluster:start(id)
      holds(cluster:run_for(2000 * MS))
    end
    open { sourceless = 1 }
    add_sources(1)
    add_sources(2)
    cluster:transfer(cluster:leader(), leader)
    holds(cluster:run_for(2000 * MS))
    local code, text = upgrade "third"
    assert.equal("unsupported", code)
    assert.matches("no version 1 yet: member 3 ", text)
    add_sources(3)
    for id = 1, 3 do
      await(id, "snapshot_index", await(id, "machine_version", 1).applied)
    end
  end)

  it("is forwarded, and happens once although messages repeat", function ()
    open { forwards = 1, duplicate = 1000 }
    for number, edition in ipairs { "third", "first" } do
      cluster:upgrade(other, edition)
      assert.equal(number + 1,
        await(other, "upgrade_code", "ok").machine_version)
    end
  end)

  it("has an unknown outcome if a forwarded request is cut off", function ()
    open { forwards = 1 }
    cluster:upgrade(other, "endless")
    holds(cluster:run_for(100 * MS))
    cluster:kill(leader)
    await(other, "upgrade_code", "unknown")
  end)

  it("holds no commands while the leader tries the code", function ()
    open({ members = 1 }, 1)
    cluster:upgrade(leader, "endless", "beside", 5000 * MS)
    assert.equal(1, write())
    assert.is_nil(cluster:status(leader).upgrade_code)
    assert.matches("timeout of 5000 ms", (select(2, outcome())))
    local last = cluster:status(leader).last
    assert_refused("migrate has raised an error %(member 1%)", "raises")
    assert.equal(last + 1, cluster:status(leader).last) -- only the write
    assert.equal("ok", upgrade "third")
  end)

  local FAULTS = {
    ["a snapshot"] = function () cluster:snapshot(other) end,
    ["a transfer"] = function () cluster:transfer(leader, other) end,
    ["a crash of the leader"] = function () cluster:crash(leader) end,
    ["a crash of all members"] = function ()
      for id = 1, 3 do
        cluster:crash(id)
      end
    end,
    ["a failed allocation"] = function () cluster:fail_memory(leader, 1) end,
  }

  -- Starts an upgrade, and calls 'fault' after 'step' simulator events. Returns
  -- false if the upgrade and its snapshot were already complete by then.
  local function interrupt(fault, step, way)
    open({}, way == "beside" and 1 or 2) -- with a trial, and without
    cluster:upgrade(leader, "third", way)
    for _ = 1, step do
      cluster:step()
    end
    local before = cluster:status(leader)
    fault()
    holds(cluster:run_for(20 * MS) and cluster:settle())
    local version = write()
    assert(version == 2 or cluster:status(leader).upgrade_code ~= "ok")
    return before.machine_version < 2 or before.snapshot_index < before.applied
  end

  for name, fault in pairs(FAULTS) do
    it(("survives %s at any step"):format(name), function ()
      local stride = helper.stride(5)
      for _, way in ipairs { "beside", "close_first" } do
        local step = helper.seed % stride
        while interrupt(fault, step, way) do
          step = step + stride
          assert(step < 1000, "the upgrade does not end")
        end
        assert.is_true(step > 20)
      end
    end)
  end
end)

describe("cluster:upgrade", function ()
  local core = require "raft.core"
  local raft = require "raft"
  local version = require "raft.internal.member.upgrade.version"
  local workshop = require "spec.support.workshop"

  local SOURCE = "return require \"raft.services.rate\" -- "

  local function code_of(path)
    return assert(version.collect({ machine = path },
      { code = version.encode {} }))
  end

  -- Writes a machine whose hash is so small that a Lua number can hold it.
  local function write_small_hash(path)
    local code = code_of(workshop.write(SOURCE .. "mark100000", path))
    local before, after = code:match "^(.*)mark100000(.*)$"
    for number = 100000, 999999 do
      local mark = "mark" .. number
      if core.machine_hash(before .. mark .. after):find "^000" then
        return workshop.write(SOURCE .. mark, path)
      end
    end
  end

  it("succeeds whatever the hash of the new version", function ()
    local old, new = workshop.write(SOURCE), os.tmpname()
    finally(function () os.remove(old) os.remove(new) end)
    write_small_hash(new)
    local ok, answer
    raft.scenario { machine = old, run = function (cluster)
      ok, answer = cluster:upgrade(new)
    end }:run { seed = 1 }
    assert(ok, answer)
    assert.matches("^000", answer.hash)
  end)
end)
