-- SPDX-License-Identifier: MIT

local harness = require "spec.support.harness"
local members_harness = require "spec.support.members_harness"
local probe = require "raft.probe"

-- Returns the leader's matchIndex for member 'id'.
local function match_of(made, leader, id)
  local client = harness.client(made, leader, 900)
  return client:ask("status", {}).result.members[id].match
end

describe("replica: peers", function ()
  it("that return wiped are refused by all members that knew them", function ()
    local made = harness.new { members = 3 }
    local leader = harness.leader(made, 3)
    local wiped = leader % 3 + 1
    assert.equal(1, harness.client(made, leader):apply("command").result)
    made:run(1e6)
    made:wipe(wiped)
    assert(made:init(wiped))
    made:start(wiped)
    made:run(3e6)
    assert.is_true(made:refused() > 0)
    local state, code, text = made:state(wiped)
    assert.same({ "stopped", "wiped" }, { state, code })
    assert.matches("this directory was made anew", text, 1, true)
    assert.matches("^member %d at .*discarded cluster.*stop it$", text)
    assert.equal("up", (made:state(leader)))
  end)

  it("are still known as wiped after the others restarted", function ()
    local made = harness.new { members = 3 }
    made:run(1e6)
    made:wipe(3)
    for id = 1, 2 do
      made:crash(id, 0)
      made:start(id)
    end
    assert(made:init(3))
    made:start(3)
    made:run(3e6)
    assert.is_true(made:refused() > 0)
    assert.same("wiped", (select(2, made:state(3))))
  end)

  it("are known as wiped by a member whose log lacks their id", function ()
    local made, leader, operator = members_harness.new(4)
    local late = leader % 3 + 1
    made:crash(late, 0)
    assert(members_harness.set(made, operator,
      { voters = members_harness.members { 1, 2, 3, 4 } }).result)
    made:crash(leader, 0)
    made:crash(late % 3 + 1, 0)
    made:start(late)
    made:run(2e6)
    made:wipe(4)
    made:crash(late, 0)
    made:start(late)
    assert(made:init(4))
    made:start(4)
    made:run(3e6)
    assert.equal("wiped", (select(2, made:state(4))))
  end)

  it("that were never added may return wiped, also to a busy disk", function ()
    local made = harness.new { members = 4, voters = 3 }
    local leader = harness.leader(made, 3)
    made:run(2e6)
    made:wipe(4)
    made:hold_disk(leader % 3 + 1, true)
    assert(harness.client(made, leader):apply "command")
    assert(made:init(4))
    made:start(4)
    made:run(1e6)
    assert.equal("up", (made:state(4)))
  end)

  it("are ignored until their incarnation is durable", function ()
    local made = probe.cluster { members = 3 }
    assert(made:init())
    made:start(1)
    made:start(2)
    made:run(2e6)
    local leader = harness.leader(made, 2)
    assert.is_truthy(harness.client(made, leader):apply "command")
    made:hold_disk(leader, true)
    made:start(3)
    made:run(4e5)
    assert.equal(0, match_of(made, leader, 3))
    made:hold_disk(leader, false)
    made:run(4e5)
    assert.is_true(match_of(made, leader, 3) > 2)
  end)

  it("on another VM are refused", function ()
    local made = probe.cluster { members = 2 }
    assert(made:init())
    made:set_vm(2, "Lua 5.1")
    made:start(1)
    made:start(2)
    made:run(3e6)
    assert.is_true(made:refused() > 0)
    for id = 1, 2 do
      assert.not_equal("leader", made:status(id).role)
    end
  end)

  it("share the tickets of the log with the engine", function ()
    -- Peers connect one by one while terms and entries are being written.
    local made = probe.cluster { members = 5 }
    assert(made:init())
    for id = 1, 5 do
      made:start(id, true)
      made:run(6e5)
    end
    local client = harness.client(made, harness.leader(made, 5))
    for i = 1, 10 do
      assert.equal(i, client:apply("command").result)
    end
  end)
end)

describe("replica: results that differ", function ()
  local function skewed(members, skews)
    local made = harness.new { members = members, hash_interval = 4,
      traces = true }
    local leader = harness.leader(made, members)
    local client = harness.client(made, leader)
    assert.is_number(client:apply("before").result)
    skews(made, leader)
    for _ = 1, 12 do
      client:propose "after"
    end
    made:run(1e6)
    return made, leader
  end

  it("stop the follower that computed them", function ()
    local made, leader = skewed(3, function (made, leader)
      made:skew(leader % 3 + 1, 6)
    end)
    local state, code, text = made:state(leader % 3 + 1)
    assert.same({ "stopped", "diverged" }, { state, code })
    assert.matches("the result of entry 6 differs from that of a majority:"
      .. " result hash %x+ here, %x+ there", text)
    assert.is_truthy(made:traces():find(
      ("replica.diverged peer=%d lo=6 hi=6"):format(leader % 3 + 1), 1, true))
    assert.equal("up", (made:state(leader)))
    assert.equal("up", (made:state((leader + 1) % 3 + 1)))
  end)

  it("stop the leader that computed them, which steps down first", function ()
    local made, leader = skewed(3, function (made, leader)
      made:skew(leader, 6)
    end)
    local state, code, text = made:state(leader)
    assert.same({ "stopped", "diverged" }, { state, code })
    assert.matches("the result of entry 6 differs", text)
    local traces = made:traces()
    local down = traces:find("raft.role from=leader to=follower", 1, true)
    local stop = traces:find("replica.stopped", 1, true)
    assert.is_true(down and stop and down < stop)
    made:run(3e6)
    assert.not_equal(leader, harness.leader(made, 3))
  end)

  it("are only reported if no majority agrees",
    function ()
      local made, leader = skewed(2, function (made, leader)
        made:skew(3 - leader, 6)
      end)
      local client = harness.client(made, leader)
      assert.equal(14, client:apply("accepted").result)
      assert.equal(14, client:query("question").result)
      local page = client:ask("status", {}).result
      assert.is_true(page.diverged)
      assert.equal(6, page.diverged_index)
      assert.is_truthy(made:traces():find("replica.diverged peer=none lo=6"
        .. " hi=6", 1, true))
    end)

  it("are no longer reported when a majority agrees again", function ()
    local made, leader = skewed(2, function (made, leader)
      made:skew(3 - leader, 6)
    end)
    local client = harness.client(made, leader)
    local term = made:status(leader).term
    made:kill(3 - leader)
    made:skew(3 - leader, 1000)
    made:start(3 - leader)
    made:run(1e6)
    assert.equal(term, made:status(leader).term)
    assert.is_false(client:ask("status", {}).result.diverged)
  end)

  it("are found again after a restart and a change of leader", function ()
    local made, leader = skewed(3, function (made, leader)
      made:skew(leader % 3 + 1, 6)
    end)
    made:start(leader % 3 + 1)
    made:run(3e6)
    local state, code = made:state(leader % 3 + 1)
    assert.same({ "stopped", "diverged" }, { state, code })
  end)

  it("are reported again to a new leader",
    function ()
      local made = harness.new { members = 3, hash_interval = 4 }
      local old = harness.leader(made, 3)
      local wrong, new = old % 3 + 1, (old + 1) % 3 + 1
      made:skew(wrong, 4)
      made:hold_machine(wrong, true)
      made:hold_machine(new, true)
      local client = harness.client(made, old)
      client:propose "3"
      client:propose "4"
      made:run(2e5)
      made:kill(old)
      made:hold_machine(wrong, false)
      made:hold_machine(new, false)
      made:run(3e6)
      made:start(old)
      made:run(3e6)
      local state, code = made:state(wrong)
      assert.same({ "stopped", "diverged" }, { state, code })
      assert.equal("up", (made:state(new)))
      assert.equal("up", (made:state(old)))
    end)

  it("name the first differing entry, anywhere in an interval", function ()
    for index = 5, 9 do
      -- The member that diverges is the leader (behind = 0) or a follower (1).
      for behind = 0, 1 do
        local made, leader = skewed(3, function (made, leader)
          made:skew((leader + behind - 1) % 3 + 1, index)
        end)
        local _, code, text = made:state((leader + behind - 1) % 3 + 1)
        assert.equal("diverged", code)
        assert.matches(("result of entry %d differs"):format(index), text)
      end
    end
  end)

  it("name that entry even if the leader applies it last", function ()
    local made = harness.new { members = 3, hash_interval = 4, traces = true }
    local leader = harness.leader(made, 3)
    made:skew(leader, 6)
    made:hold_machine(leader, true)
    local client = harness.client(made, leader)
    for _ = 1, 9 do
      client:propose "after"
    end
    made:run(2e5)
    assert.equal("up", (made:state(leader)))
    made:hold_machine(leader, false)
    made:run(1e6)
    local _, code, text = made:state(leader)
    assert.equal("diverged", code)
    assert.matches("the result of entry 6 differs", text)
  end)

  it("are located by a lagging leader even without a majority",
    function ()
      local made = harness.new { members = 2, hash_interval = 4, traces = true }
      local leader = harness.leader(made, 2)
      made:skew(leader, 7)
      made:hold_machine(leader, true)
      local client = harness.client(made, leader)
      for _ = 1, 9 do
        client:propose "after"
      end
      made:run(2e5)
      made:hold_machine(leader, false)
      made:run(1e6)
      assert.is_truthy(made:traces():find("replica.diverged peer=none lo=7"
        .. " hi=7", 1, true))
    end)

  it("that are equal are compared on all members", function ()
    local made = skewed(3, function () end)
    for id = 1, 3 do
      assert.equal("up", (made:state(id)))
      assert.is_true(made:status(id).compared >= 12)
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
