-- SPDX-License-Identifier: MIT

local harness = require "spec.support.harness"
local members_harness = require "spec.support.members_harness"
local probe = require "raft.probe"

-- Returns the leader's matchIndex for member 'id'.
local function match_of(cluster, leader, id)
  local client = harness.client(cluster, leader, 900)
  return client:ask("status", {}).result.members[id].match
end

describe("replica: peers", function ()
  it("that return wiped are refused by all members that knew them", function ()
    local cluster = harness.new { members = 3 }
    local leader = harness.leader(cluster, 3)
    local wiped = leader % 3 + 1
    assert.equal(1, harness.client(cluster, leader):apply("command").result)
    cluster:run(1e6)
    cluster:wipe(wiped)
    assert(cluster:init(wiped))
    cluster:start(wiped)
    cluster:run(3e6)
    assert.is_true(cluster:refused() > 0)
    local state, code, text = cluster:state(wiped)
    assert.same({ "stopped", "wiped" }, { state, code })
    assert.matches("this directory was made anew", text, 1, true)
    assert.matches("^member %d at .*discarded cluster.*stop it$", text)
    assert.equal("up", (cluster:state(leader)))
  end)

  it("are still known as wiped after the others restarted", function ()
    local cluster = harness.new { members = 3 }
    cluster:run(1e6)
    cluster:wipe(3)
    for id = 1, 2 do
      cluster:crash(id, 0)
      cluster:start(id)
    end
    assert(cluster:init(3))
    cluster:start(3)
    cluster:run(3e6)
    assert.is_true(cluster:refused() > 0)
    assert.same("wiped", (select(2, cluster:state(3))))
  end)

  it("are known as wiped by a member whose log lacks their id", function ()
    local cluster, leader, operator = members_harness.new(4)
    local late = leader % 3 + 1
    cluster:crash(late, 0)
    assert(members_harness.set(cluster, operator,
      { voters = members_harness.members { 1, 2, 3, 4 } }).result)
    cluster:crash(leader, 0)
    cluster:crash(late % 3 + 1, 0)
    cluster:start(late)
    cluster:run(2e6)
    cluster:wipe(4)
    cluster:crash(late, 0)
    cluster:start(late)
    assert(cluster:init(4))
    cluster:start(4)
    cluster:run(3e6)
    assert.equal("wiped", (select(2, cluster:state(4))))
  end)

  it("that were never added may return wiped, also to a busy disk", function ()
    local cluster = harness.new { members = 4, voters = 3 }
    local leader = harness.leader(cluster, 3)
    cluster:run(2e6)
    cluster:wipe(4)
    cluster:hold_disk(leader % 3 + 1, true)
    assert(harness.client(cluster, leader):apply "command")
    assert(cluster:init(4))
    cluster:start(4)
    cluster:run(1e6)
    assert.equal("up", (cluster:state(4)))
  end)

  it("are ignored until their incarnation is durable", function ()
    local cluster = probe.cluster { members = 3 }
    assert(cluster:init())
    cluster:start(1)
    cluster:start(2)
    cluster:run(2e6)
    local leader = harness.leader(cluster, 2)
    assert.is_truthy(harness.client(cluster, leader):apply "command")
    cluster:hold_disk(leader, true)
    cluster:start(3)
    cluster:run(4e5)
    assert.equal(0, match_of(cluster, leader, 3))
    cluster:hold_disk(leader, false)
    cluster:run(4e5)
    assert.is_true(match_of(cluster, leader, 3) > 2)
  end)

  it("on another VM are refused", function ()
    local cluster = probe.cluster { members = 2 }
    assert(cluster:init())
    cluster:set_vm(2, "Lua 5.1")
    cluster:start(1)
    cluster:start(2)
    cluster:run(3e6)
    assert.is_true(cluster:refused() > 0)
    for id = 1, 2 do
      assert.not_equal("leader", cluster:status(id).role)
    end
  end)

  it("share the tickets of the log with the engine", function ()
    -- Peers connect one by one while terms and entries are being written.
    local cluster = probe.cluster { members = 5 }
    assert(cluster:init())
    for id = 1, 5 do
      cluster:start(id, true)
      cluster:run(6e5)
    end
    local client = harness.client(cluster, harness.leader(cluster, 5))
    for i = 1, 10 do
      assert.equal(i, client:apply("command").result)
    end
  end)
end)

describe("replica: results that differ", function ()
  local function skewed(members, skews)
    local cluster = harness.new { members = members, hash_interval = 4,
      traces = true }
    local leader = harness.leader(cluster, members)
    local client = harness.client(cluster, leader)
    assert.is_number(client:apply("before").result)
    skews(cluster, leader)
    for _ = 1, 12 do
      client:propose "after"
    end
    cluster:run(1e6)
    return cluster, leader
  end

  it("stop the follower that computed them", function ()
    local cluster, leader = skewed(3, function (cluster, leader)
      cluster:skew(leader % 3 + 1, 6)
    end)
    local state, code, text = cluster:state(leader % 3 + 1)
    assert.same({ "stopped", "diverged" }, { state, code })
    assert.matches("the result of entry 6 differs from that of a majority:"
      .. " result hash %x+ here, %x+ there", text)
    assert.is_truthy(cluster:traces():find(
      ("replica.diverged peer=%d lo=6 hi=6"):format(leader % 3 + 1), 1, true))
    assert.equal("up", (cluster:state(leader)))
    assert.equal("up", (cluster:state((leader + 1) % 3 + 1)))
  end)

  it("stop the leader that computed them, which steps down first", function ()
    local cluster, leader = skewed(3, function (cluster, leader)
      cluster:skew(leader, 6)
    end)
    local state, code, text = cluster:state(leader)
    assert.same({ "stopped", "diverged" }, { state, code })
    assert.matches("the result of entry 6 differs", text)
    local traces = cluster:traces()
    local down = traces:find("raft.role from=leader to=follower", 1, true)
    local stop = traces:find("replica.stopped", 1, true)
    assert.is_true(down and stop and down < stop)
    cluster:run(3e6)
    assert.not_equal(leader, harness.leader(cluster, 3))
  end)

  it("are only reported if no majority agrees",
    function ()
      local cluster, leader = skewed(2, function (cluster, leader)
        cluster:skew(3 - leader, 6)
      end)
      local client = harness.client(cluster, leader)
      assert.equal(14, client:apply("accepted").result)
      assert.equal(14, client:query("question").result)
      local page = client:ask("status", {}).result
      assert.is_true(page.diverged)
      assert.equal(6, page.diverged_index)
      assert.is_truthy(cluster:traces():find("replica.diverged peer=none lo=6"
        .. " hi=6", 1, true))
    end)

  it("are no longer reported when a majority agrees again", function ()
    local cluster, leader = skewed(2, function (cluster, leader)
      cluster:skew(3 - leader, 6)
    end)
    local client = harness.client(cluster, leader)
    local term = cluster:status(leader).term
    cluster:kill(3 - leader)
    cluster:skew(3 - leader, 1000)
    cluster:start(3 - leader)
    cluster:run(1e6)
    assert.equal(term, cluster:status(leader).term)
    assert.is_false(client:ask("status", {}).result.diverged)
  end)

  it("are found again after a restart and a change of leader", function ()
    local cluster, leader = skewed(3, function (cluster, leader)
      cluster:skew(leader % 3 + 1, 6)
    end)
    cluster:start(leader % 3 + 1)
    cluster:run(3e6)
    local state, code = cluster:state(leader % 3 + 1)
    assert.same({ "stopped", "diverged" }, { state, code })
  end)

  it("are reported again to a new leader",
    function ()
      local cluster = harness.new { members = 3, hash_interval = 4 }
      local old = harness.leader(cluster, 3)
      local wrong, new = old % 3 + 1, (old + 1) % 3 + 1
      cluster:skew(wrong, 4)
      cluster:hold_machine(wrong, true)
      cluster:hold_machine(new, true)
      local client = harness.client(cluster, old)
      client:propose "3"
      client:propose "4"
      cluster:run(2e5)
      cluster:kill(old)
      cluster:hold_machine(wrong, false)
      cluster:hold_machine(new, false)
      cluster:run(3e6)
      cluster:start(old)
      cluster:run(3e6)
      local state, code = cluster:state(wrong)
      assert.same({ "stopped", "diverged" }, { state, code })
      assert.equal("up", (cluster:state(new)))
      assert.equal("up", (cluster:state(old)))
    end)

  it("name the first differing entry, anywhere in an interval", function ()
    for index = 5, 9 do
      -- The member that diverges is the leader (behind = 0) or a follower (1).
      for behind = 0, 1 do
        local cluster, leader = skewed(3, function (cluster, leader)
          cluster:skew((leader + behind - 1) % 3 + 1, index)
        end)
        local _, code, text = cluster:state((leader + behind - 1) % 3 + 1)
        assert.equal("diverged", code)
        assert.matches(("result of entry %d differs"):format(index), text)
      end
    end
  end)

  it("name that entry even if the leader applies it last", function ()
    local cluster = harness.new { members = 3, hash_interval = 4,
      traces = true }
    local leader = harness.leader(cluster, 3)
    cluster:skew(leader, 6)
    cluster:hold_machine(leader, true)
    local client = harness.client(cluster, leader)
    for _ = 1, 9 do
      client:propose "after"
    end
    cluster:run(2e5)
    assert.equal("up", (cluster:state(leader)))
    cluster:hold_machine(leader, false)
    cluster:run(1e6)
    local _, code, text = cluster:state(leader)
    assert.equal("diverged", code)
    assert.matches("the result of entry 6 differs", text)
  end)

  it("are located by a lagging leader even without a majority",
    function ()
      local cluster = harness.new { members = 2, hash_interval = 4,
        traces = true }
      local leader = harness.leader(cluster, 2)
      cluster:skew(leader, 7)
      cluster:hold_machine(leader, true)
      local client = harness.client(cluster, leader)
      for _ = 1, 9 do
        client:propose "after"
      end
      cluster:run(2e5)
      cluster:hold_machine(leader, false)
      cluster:run(1e6)
      assert.is_truthy(cluster:traces():find("replica.diverged peer=none lo=7"
        .. " hi=7", 1, true))
    end)

  it("that are equal are compared on all members", function ()
    local cluster = skewed(3, function () end)
    for id = 1, 3 do
      assert.equal("up", (cluster:state(id)))
      assert.is_true(cluster:status(id).compared >= 12)
    end
  end)

  it("are not decided by voters that have been removed", function ()
    assert.same({ "open", "open", "open", "decided" },
      probe.digest_poll({ 1, 2, 3, 4, 5 }, { { 4, 4, 8 }, { 5, 4, 8 },
        { 1, 4, 7, { 1, 2, 3 } }, { 2, 4, 7 } }, 4))
  end)

  it("are compared when one of 15 voters has been replaced", function ()
    local old, new_voters, reports = {}, {}, {}
    for id = 1, 15 do
      old[id], new_voters[id], reports[id] = id, id + 1, { id, 4, 7 }
    end
    reports[16] = { 16, 4, 7, new_voters }
    assert.equal("decided", probe.digest_poll(old, reports, 4)[16])
  end)

  it("are decided by a majority of the voters", function ()
    local poll = probe.digest_poll
    local five = { 1, 2, 3, 4, 5 }
    for _, row in ipairs {
      { { 1 }, { { 1, 4, 7 } }, { "decided" } },
      { { 1, 2, 3 }, { { 1, 4, 7 }, { 2, 4, 7 } }, { "open", "decided" } },
      { { 1, 2, 3 }, { { 1, 4, 7 }, { 2, 4, 8 }, { 3, 4, 9 } },
        { "open", "open", "undecidable" } },
      { { 1, 2, 3 }, { { 1, 4, 7 }, { 1, 4, 7 } }, { "open", "open" } },
      { { 1, 2 }, { { 1, 4, 7 }, { 2, 4, 8 } }, { "open", "undecidable" } },
      { five, { { 1, 4, 7 }, { 2, 4, 8 }, { 3, 4, 7 }, { 4, 4, 8 },
        { 5, 4, 8 } }, { "open", "open", "open", "open", "decided" } },
      { five, { { 1, 4, 7 }, { 2, 4, 8 }, { 3, 4, 9 }, { 4, 4, 6 } },
        { "open", "open", "open", "undecidable" } },
      { { 1, 2, 3 }, { { 9, 4, 7 }, { 1, 5, 7 }, { 1, 0, 7 } },
        { "ignored", "ignored", "ignored" } },
      { { 1, 2, 3 }, { { 1, 36, 7 }, { 2, 4, 7 } }, { "open", "ignored" } },
    } do
      assert.same(row[3], poll(row[1], row[2], 4))
    end
  end)
end)
