-- SPDX-License-Identifier: MIT
--
-- What waits for what while a member's code changes (common/activity.c).

local core = require "raft.core"
local harness = require "spec.support.harness"
local probe = require "raft.probe"

local MS, SECOND = 1e3, 1e6
local SOURCES = { "one", "two", "three" }

local cluster, leader, follower

local function start(id, source)
  cluster:set_source(id, source)
  cluster:start(id)
end

-- Starts as many of three members as there are sources. With ticks, a majority
-- decides on version 1.
local function open(sources, has_ticks)
  cluster = probe.cluster { members = 3, limits = { retained_entries = 2,
    segment_bytes = 4096, batch_bytes = 1024 } }
  assert(cluster:init())
  for id = 1, 3 do
    cluster:set_ticks(id, has_ticks)
  end
  for id, source in ipairs(sources) do
    start(id, source)
  end
  cluster:run(3 * SECOND)
  leader = harness.leader(cluster, #sources)
  follower = leader % #sources + 1
  for id = 1, 3 do
    cluster:performed(id)
  end
end

local function status(id)
  return harness.client(cluster, id, 9):ask("status", {}).result
end

local function upgrade(request)
  request = request or {}
  request.code = select(2, assert(core.encode { name = "next" }))
  harness.client(cluster, leader, 2):administer("upgrade", { request })
  cluster:settle()
end

-- Makes the leader remove the entries that a cut-off follower lacks.
local function compact()
  for _ = 1, 2 do
    harness.fill(cluster, leader, 20)
    for id = 1, 3 do
      cluster:snapshot(id)
    end
    cluster:run(SECOND)
  end
end

local function release(id)
  cluster:hold_machine(id, false)
  cluster:run(3 * SECOND)
  return cluster:performed(id)
end

describe("replica: the code of version 1", function ()
  it("is loaded after a snapshot that is being written", function ()
    open({ "one", "two" }, true)
    cluster:hold_machine(follower, true)
    cluster:snapshot(follower)
    start(3, SOURCES[leader])
    cluster:run(SECOND)
    -- The snapshot is blank, so version 1 replaces it, and its state.
    assert.equal("snapshot pull open restore restored"
      .. " open snapshot apply pull apply", release(follower))
  end)

  it("is loaded once", function ()
    open({ "one", "two" }, true)
    cluster:hold_machine(follower, true)
    start(3, SOURCES[leader])
    cluster:run(SECOND)
    assert.equal("open apply", release(follower))
  end)

  it("comes with the snapshot that a member installs", function ()
    open(SOURCES, true)
    local third = 6 - leader - follower
    harness.cut_off(cluster, third, true)
    start(follower, SOURCES[leader])
    cluster:run(2 * SECOND)
    compact()
    cluster:performed(third)
    harness.cut_off(cluster, third, false)
    cluster:run(3 * SECOND)
    assert.equal("open restore push restored apply", cluster:performed(third))
    assert.equal(1, status(third).machine_version)
  end)

  it("is not declared missing by a leader that awaits a snapshot", function ()
    open { "one", "one", "one" }
    compact()
    harness.cut_off(cluster, leader, true)
    harness.fill(cluster, leader, 1) -- so only this member can be elected
    cluster:kill(follower)
    cluster:replace_state(leader, true)
    cluster:lose_file(leader)
    start(leader, "")
    harness.cut_off(cluster, leader, false)
    cluster:run(10 * SECOND)
    assert.equal("up", (cluster:state(leader)))
    assert.equal(1, status(leader).machine_version)
  end)

  it("may be truncated, and then no query finds the machine empty", function ()
    open(SOURCES, true)
    local third = 6 - leader - follower
    start(follower, SOURCES[leader])
    cluster:settle()
    cluster:hold_disk(leader, true)
    cluster:hold_disk(follower, true)
    cluster:run(200 * MS) -- only the third member stores version 1
    harness.cut_off(cluster, third, true)
    cluster:crash(leader, 0)
    cluster:crash(follower, 0)
    for _, id in ipairs { leader, follower } do
      cluster:hold_disk(id, false)
      start(id, "other " .. id)
    end
    cluster:lose_file(third)
    start(third, "")
    cluster:run(3 * SECOND)
    cluster:hold_machine(third, true)
    cluster:performed(third)
    harness.cut_off(cluster, third, false)
    cluster:run(SECOND)
    harness.client(cluster, third, 7):query("q", "stale")
    assert.equal("open", release(third))
  end)
end)

describe("replica: a conversion", function ()
  it("is not finished in the middle of a restore", function ()
    open { "one", "one", "one" }
    cluster:hold_machine(follower, true)
    upgrade()
    cluster:run(7 * SECOND)
    harness.cut_off(cluster, follower, true)
    compact()
    harness.cut_off(cluster, follower, false)
    cluster:run(SECOND)
    assert.equal("prepare open restore push restored", release(follower))
  end)

  it("that is refused lasts until the old state is back", function ()
    open { "one", "one", "one" }
    cluster:hold_machine(leader, true)
    upgrade { close_first = true, timeout_us = SECOND }
    cluster:run(500 * MS)
    assert.equal("snapshot pull prepare", cluster:performed(follower))
    cluster:hold_machine(follower, true)
    cluster:run(2 * SECOND)
    assert.is_not_nil(status(follower).upgrade)
    assert.equal("open restore restored", release(follower))
    assert.is_nil(status(follower).upgrade)
  end)

  it("is followed by no tick before the new code runs", function ()
    open({ "one", "one", "one" }, true)
    local switch = cluster:status(leader).last + 2
    cluster:hold_machine(leader, true)
    upgrade()
    cluster:step_machine(leader)
    assert.equal("prepare", cluster:performed(leader))
    cluster:run(200 * MS)
    assert.equal(switch, cluster:status(leader).last)
    assert.matches("^switch", release(leader))
  end)
end)

describe("replica: a follower's snapshot", function ()
  local operator

  local function begin(method)
    harness.fill(cluster, leader, 1)
    cluster:run(200 * MS)
    cluster:hold_machine(follower, true)
    cluster:performed(follower)
    operator:administer(method, {})
    cluster:run(200 * MS)
  end

  local function answer()
    for _, found in ipairs(harness.answers(cluster)) do
      if found.connection == operator.connection then
        return found.result
      end
    end
  end

  before_each(function ()
    open { "one", "one", "one" }
    operator = harness.client(cluster, follower, 3)
  end)

  for _, method in ipairs { "snapshot", "backup" } do
    it("gives way to an upgrade, and then answers " .. method, function ()
      local version = cluster:status(leader).last + 2
      begin(method)
      upgrade()
      cluster:run(200 * MS)
      assert.matches("^snapshot drop prepare switch snapshot pull",
        release(follower))
      assert.equal(version + 1, answer().index)
    end)
  end

  it("that can undo the upgrade is written to its end", function ()
    begin "snapshot"
    upgrade { close_first = true }
    cluster:run(200 * MS)
    assert.matches("^snapshot drop snapshot pull prepare switch",
      release(follower))
  end)

  it("goes on if the log needs the space that it frees", function ()
    begin "snapshot"
    cluster:set_capacity(follower, 1)
    upgrade() -- the entry takes the last spare segment
    cluster:run(200 * MS)
    assert.is_true(status(follower).disk_full)
    assert.is_not_nil(status(follower).upgrade)
    cluster:set_capacity(follower, 1e9)
    assert.matches("^snapshot pull prepare", release(follower))
  end)

  it("gives way to three failing upgrades in a row", function ()
    -- Returns whether the snapshot has given way.
    local function fail_upgrade()
      local performed = ""
      cluster:hold_machine(leader, true)
      upgrade { timeout_us = SECOND }
      for _, last in ipairs { "prepare", "discard" } do
        for _ = 1, 20 do
          cluster:run(100 * MS)
          if not performed:find(last) then
            cluster:step_machine(follower)
            performed = performed .. cluster:performed(follower)
          end
        end
      end
      release(leader)
      return performed:find "drop" ~= nil
    end
    for _ = 1, 2 do
      cluster:hold_machine(follower, false)
      begin "snapshot"
      assert.same({ true, true, true, false },
        { fail_upgrade(), fail_upgrade(), fail_upgrade(), fail_upgrade() })
      assert.is_number(answer().index)
    end
  end)

  it("for an erasure gives way, and the erasure ends", function ()
    local function erase()
      harness.client(cluster, leader, 4):order("erase_history", { 7 })
      cluster:run(200 * MS)
    end
    cluster:hold_machine(follower, true)
    erase()
    erase()
    upgrade()
    cluster:run(200 * MS)
    assert.matches("^snapshot drop prepare", release(follower))
    for _ = 1, 3 do
      erase()
    end
    local done = operator:order("erasure", {}).result
    assert.same({ 7, "" }, { done.id, done.left })
  end)
end)
