-- SPDX-License-Identifier: MIT
--
-- Tests how far a member replays its log if it restarts without a leader.

local core = require "raft.core"
local harness = require "spec.support.harness"
local probe = require "raft.probe"

local COMMANDS = { "command1", "command2" }

describe("replica: a member that restarts alone", function ()
  local cluster, id, second, third, last

  before_each(function ()
    cluster = probe.cluster { members = 3, limits = { apply_entries = 1 } }
    assert(cluster:init())
    for member = 1, 3 do
      cluster:set_source(member, "one")
      cluster:start(member)
    end
    cluster:run(3e6)
    id = harness.leader(cluster, 3)
    second, third = id % 3 + 1, (id + 1) % 3 + 1
    harness.fill(cluster, id, 2)
    cluster:run(1e6)
    last = cluster:status(id).commit
  end)

  local function kill_all()
    for member = 1, 3 do
      cluster:kill(member)
    end
  end

  -- Returns a function that puts the member's present log back.
  local function copy(member)
    local files = {}
    for name in cluster:files(member):gmatch "[^%z]+" do
      files[name] = cluster:read(member, name)
    end
    return function ()
      for name in cluster:files(member):gmatch "[^%z]+" do
        cluster:remove(member, name)
      end
      for name, bytes in pairs(files) do
        cluster:write(member, name, bytes)
      end
    end
  end

  -- Returns the commands that the member applies.
  local function restart(meanwhile)
    kill_all()
    if meanwhile then
      meanwhile()
    end
    cluster:start(id)
    cluster:run(2e6)
    assert.equal("up", (cluster:state(id)))
    return harness.applied(cluster, id)
  end

  local function assert_refused(set_back)
    kill_all()
    set_back()
    cluster:start(id)
    assert.equal("rolled_back", (select(2, cluster:state(id))))
    assert.same({}, harness.applied(cluster, id))
  end

  local function append_uncommitted()
    harness.cut_off(cluster, id, true)
    harness.client(cluster, id):apply "uncommitted"
    assert.equal(last + 1, cluster:status(id).last)
  end

  it("applies what it had applied, and nothing more", function ()
    append_uncommitted()
    assert.same(COMMANDS, restart())
    assert.same(COMMANDS, restart())
  end)

  it("makes stale reads and backups wait for the replay", function ()
    kill_all()
    harness.start_held(cluster, id)
    local client = harness.client(cluster, id)
    client:send("query", { "x", "stale" })
    client:send("query", { "x", "stale", { index = last } })
    local backup = client:send("backup", { "stale" })
    cluster:run(1e5)
    assert.same({}, harness.answers(cluster))
    cluster:hold_machine(id, false)
    cluster:run(1e6)
    local results = {}
    for _, answer in ipairs(harness.answers(cluster)) do
      results[answer.id] = assert(answer.result, answer.message)
    end
    local expected = client:query("x", "stale").result
    assert.same({ expected, expected }, { results[1], results[2] })
    assert.equal(last, results[backup].index)
  end)

  it("lets clients repeat a stale read during a long replay", function ()
    kill_all()
    harness.start_held(cluster, id)
    cluster:run(20e6)
    local client = harness.client(cluster, id)
    assert.equal("not_leader", client:query("x", "stale").code)
    assert.equal("too_stale",
      client:ask("query", { "x", "stale", { index = last + 1 } }).code)
  end)

  it("applies nothing if its log ends before the record", function ()
    local set_back = copy(id)
    harness.fill(cluster, id, 1)
    assert_refused(set_back)
  end)

  it("applies nothing if its log has another term there", function ()
    append_uncommitted()
    local set_back = copy(id)
    cluster:run(3e6)
    harness.cut_off(cluster, id, false)
    cluster:run(3e6)
    assert.equal(last + 1, cluster:status(id).commit) -- the next leader's no-op
    assert_refused(set_back)
  end)

  it("serves no replay that differs, and does not repeat it", function ()
    restart(function () cluster:skew(id, 1) end)
    assert.equal("not_leader",
      harness.client(cluster, id):query("x", "stale").code)
    assert.same({}, restart())
  end)

  it("commits nothing with --replace-state", function ()
    cluster:replace_state(id, true)
    restart()
    assert.equal(0, cluster:status(id).commit)
  end)

  it("serves the old version while an upgrade has no verdict", function ()
    cluster:hold_machine(second, true)
    cluster:hold_machine(third, true)
    local _, code = assert(core.encode { name = "next" })
    harness.client(cluster, id, 2):administer("upgrade", { { code = code } })
    cluster:run(1e5)
    assert.same(COMMANDS, restart())
    local client = harness.client(cluster, id)
    local status = client:ask("status", {}).result
    assert.same({ last + 1, 1 }, { status.applied, status.machine_version })
    assert.is_nil(client:query("x", "stale").code)
  end)

  it("keeps entries that a leader lacks, until a forced start", function ()
    local set_backs = { copy(second), copy(third) }
    harness.fill(cluster, id, 1, "lost")
    kill_all()
    for i, member in ipairs { second, third } do
      set_backs[i]()
      cluster:start(member)
    end
    cluster:run(5e6)
    cluster:start(id)
    cluster:run(5e6)
    assert.equal("lost_commits", (select(2, cluster:state(id))))
    assert.same({}, restart())
  end)
end)
