-- SPDX-License-Identifier: MIT
--
-- Tests how far a member replays its log if it restarts without a leader.

local core = require "raft.core"
local harness = require "spec.support.harness"
local probe = require "raft.probe"

local COMMANDS = { "command1", "command2" }

describe("replica: a member that restarts alone", function ()
  local made, id, second, third, last

  before_each(function ()
    made = probe.cluster { members = 3, limits = { apply_entries = 1 } }
    assert(made:init())
    for member = 1, 3 do
      made:set_source(member, "one")
      made:start(member)
    end
    made:run(3e6)
    id = harness.leader(made, 3)
    second, third = id % 3 + 1, (id + 1) % 3 + 1
    harness.fill(made, id, 2)
    made:run(1e6)
    last = made:status(id).commit
  end)

  local function kill_all()
    for member = 1, 3 do
      made:kill(member)
    end
  end

  -- Returns a function that puts the member's present log back.
  local function copy(member)
    local files = {}
    for name in made:files(member):gmatch "[^%z]+" do
      files[name] = made:read(member, name)
    end
    return function ()
      for name in made:files(member):gmatch "[^%z]+" do
        made:remove(member, name)
      end
      for name, bytes in pairs(files) do
        made:write(member, name, bytes)
      end
    end
  end

  -- Returns the commands that the member applies.
  local function restart(meanwhile)
    kill_all()
    if meanwhile then
      meanwhile()
    end
    made:start(id)
    made:run(2e6)
    assert.equal("up", (made:state(id)))
    return harness.applied(made, id)
  end

  local function assert_refused(set_back)
    kill_all()
    set_back()
    made:start(id)
    assert.equal("rolled_back", (select(2, made:state(id))))
    assert.same({}, harness.applied(made, id))
  end

  local function append_uncommitted()
    harness.cut_off(made, id, true)
    harness.client(made, id):apply "uncommitted"
    assert.equal(last + 1, made:status(id).last)
  end

  it("applies what it had applied, and nothing more", function ()
    append_uncommitted()
    assert.same(COMMANDS, restart())
    assert.same(COMMANDS, restart())
  end)

  it("makes stale reads and backups wait for the replay", function ()
    kill_all()
    harness.start_held(made, id)
    local client = harness.client(made, id)
    client:send("query", { "x", "stale" })
    client:send("query", { "x", "stale", { index = last } })
    local backup = client:send("backup", { "stale" })
    made:run(1e5)
    assert.same({}, harness.answers(made))
    made:hold_machine(id, false)
    made:run(1e6)
    local results = {}
    for _, answer in ipairs(harness.answers(made)) do
      results[answer.id] = assert(answer.result, answer.message)
    end
    local expected = client:query("x", "stale").result
    assert.same({ expected, expected }, { results[1], results[2] })
    assert.equal(last, results[backup].index)
  end)

  it("lets clients repeat a stale read during a long replay", function ()
    kill_all()
    harness.start_held(made, id)
    made:run(20e6)
    local client = harness.client(made, id)
    assert.equal("not_leader", client:query("x", "stale").code)
    assert.equal("too_stale",
      client:ask("query", { "x", "stale", { index = last + 1 } }).code)
  end)

  it("applies nothing if its log ends before the record", function ()
    local set_back = copy(id)
    harness.fill(made, id, 1)
    assert_refused(set_back)
  end)

  it("applies nothing if its log has another term there", function ()
    append_uncommitted()
    local set_back = copy(id)
    made:run(3e6)
    harness.cut_off(made, id, false)
    made:run(3e6)
    assert.equal(last + 1, made:status(id).commit) -- the next leader's no-op
    assert_refused(set_back)
  end)

  it("serves no replay that differs, and does not repeat it", function ()
    restart(function () made:skew(id, 1) end)
    assert.equal("not_leader",
      harness.client(made, id):query("x", "stale").code)
    assert.same({}, restart())
  end)

  it("commits nothing with --replace-state", function ()
    made:replace_state(id, true)
    restart()
    assert.equal(0, made:status(id).commit)
  end)

  it("serves the old version while an upgrade has no verdict", function ()
    made:hold_machine(second, true)
    made:hold_machine(third, true)
    local _, code = assert(core.encode { name = "next" })
    harness.client(made, id, 2):administer("upgrade", { { code = code } })
    made:run(1e5)
    assert.same(COMMANDS, restart())
    local client = harness.client(made, id)
    local status = client:ask("status", {}).result
    assert.same({ last + 1, 1 }, { status.applied, status.machine_version })
    assert.is_nil(client:query("x", "stale").code)
  end)

  it("keeps entries that a leader lacks, until a forced start", function ()
    local set_backs = { copy(second), copy(third) }
    harness.fill(made, id, 1, "lost")
    kill_all()
    for i, member in ipairs { second, third } do
      set_backs[i]()
      made:start(member)
    end
    made:run(5e6)
    made:start(id)
    made:run(5e6)
    assert.equal("lost_commits", (select(2, made:state(id))))
    assert.same({}, restart())
  end)
end)
