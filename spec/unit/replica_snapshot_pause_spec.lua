-- SPDX-License-Identifier: MIT
--
-- A machine may have to pause while it takes a snapshot. To keep clients from
-- waiting, a leader with such a machine skips one snapshot, and transfers
-- leadership before the next (core/replica/snapshot/pause.c).

local harness = require "spec.harness"

local MS, SECOND = 1000, 1e6
local INTERVAL = 8 -- commands between two snapshots
local PROBES = 64 -- the feature bit for probes, which report the backlog
local COMMAND = ("x"):rep(900)

describe("replica: a leader whose snapshots pause its machine", function ()
  local made, count, first

  local function leader()
    return harness.leader(made, count)
  end

  local function taken(id)
    return made:status(id).snapshots_taken
  end

  local function transfers()
    return select(2, made:traces():gsub("replica.snapshot_transfer", ""))
  end

  local function write(commands)
    for _ = 1, commands do
      assert.is_nil(harness.client(made, leader()):apply(COMMAND).code)
      made:run(60 * MS)
    end
  end

  -- Starts a cluster and stores its leader's id in 'first'. Returns two other
  -- ids, which are the followers in a cluster of three. The lower id comes
  -- first, and is the member that the leader prefers as its successor.
  local function open(given)
    given = given or {}
    count = given.members or 3
    made = harness.new({ members = count, traces = true, limits = {
      snapshot_bytes = 7800, retained_entries = 2, segment_bytes = 8192,
      batch_bytes = 2048, snapshot_pause_us = given.limit,
      snapshot_percent = given.percent,
      transfer_interval_us = given.interval or 100 * MS } }, 2)
    if given.probes then
      for id = 1, count do
        made:crash(id)
        made:set_version(id, 1, 1, harness.FORMAT_2 + PROBES)
        made:start(id)
      end
      made:run(2 * SECOND)
      for id = 1, count do
        made:start_probes(id, id % count + 1)
      end
    end
    for id = 1, count do
      made:set_copy_us(id, given.copy or 200 * MS)
      made:set_image_hash(id, given.hash or 10)
    end
    first = leader()
    return first == 1 and 2 or 1, first == 3 and 2 or 3
  end

  local function assert_paused()
    assert.same({ first, 1 }, { leader(), taken(first) })
  end

  for name, hash in pairs { with = 10, without = 0 } do
    it("takes them as a follower, " .. name .. " state hashes", function ()
      open { hash = hash }
      for round = 1, 4 do
        local old, before = leader(), { taken(1), taken(2), taken(3) }
        write(INTERVAL)
        assert.equal(round == 1, leader() == old)
        for id = 1, 3 do
          assert.equal(id == leader() and 0 or 1, taken(id) - before[id])
        end
        local status = harness.client(made, old):ask("status", {}).result
        assert.equal(hash > 0 and status.snapshot_index or 0,
          status.state_compared_index)
      end
      made:run(12 * SECOND)
      assert.equal(3, transfers())
    end)
  end

  for name, given in pairs {
    ["the limit allows the pause"] = { limit = 200 * MS },
    ["it is alone"] = { members = 1 },
    ["it has only one follower"] = { members = 2 },
  } do
    it("skips none if " .. name, function ()
      open(given)
      write(INTERVAL)
      assert_paused()
    end)
  end

  it("takes one that an operator asks for", function ()
    open()
    write(1)
    assert.is_nil(harness.client(made, first):order("snapshot", {}).code)
    assert_paused()
  end)

  for name, wait in pairs {
    time = function () made:run(10 * SECOND) end,
    ["size of the log"] = function () write(INTERVAL / 2) end,
  } do
    it("waits for missing hashes up to a limited " .. name, function ()
      local second = open()
      made:crash(second)
      write(2 * INTERVAL)
      assert.equal(0, taken(first))
      wait()
      assert_paused()
    end)
  end

  it("waits for missing hashes for longer if the state is large", function ()
    local second, third = open { percent = 400 }
    write(2 * INTERVAL) -- the new leader's interval is 4 * INTERVAL
    assert.same({ second, 1 }, { leader(), taken(second) })
    made:crash(third)
    local commands = 0
    while taken(second) == 1 do
      write(1)
      commands = commands + 1
    end
    -- It skips a mark after 3 * INTERVAL, and waits for 1.5 of its intervals.
    assert.near((3 + 1.5 * 4) * INTERVAL, commands, INTERVAL / 2)
  end)

  it("tries the skipped snapshot as soon as its disk is full", function ()
    open()
    write(INTERVAL)
    made:set_capacity(first, 1)
    for _ = 1, 3 * INTERVAL do -- these fill the log, but are not applied
      harness.client(made, first):propose(COMMAND)
    end
    harness.cut_off(made, first, true)
    made:run(100 * MS)
    assert.matches("snapshot_failed", made:traces())
  end)

  it("does not transfer to members of priority 0", function ()
    local second, third = open()
    assert.is_nil(harness.client(made, first):order("set_members",
      { { priorities = { { second, 0 }, { third, 0 } } } }).code)
    write(2.5 * INTERVAL)
    assert_paused()
    assert.equal(0, transfers())
  end)

  it("observes transfer_interval", function ()
    open { interval = 60 * SECOND }
    write(4 * INTERVAL)
    assert.equal(1, transfers())
  end)

  it("holds calls until it can name the new leader", function ()
    local second, third = open()
    local client = harness.client(made, first, 2)
    client:greet()
    write(2 * INTERVAL - 1)
    made:hold_machine(first, true)
    client:apply(COMMAND)
    made:cut(second, third, true)
    made:hold_disk(first, true) -- the election now waits for this vote
    made:hold_machine(first, false)
    made:settle()
    assert.equal("follower", made:status(first).role)
    assert.is_nil(client:apply "held")
    assert.is_nil(client:query "held")
    made:hold_disk(first, false)
    made:run(MS)
    local answers = harness.answers(made)
    assert.equal(2, #answers)
    for _, answer in ipairs(answers) do
      assert.equal("not_leader", answer.code)
      assert.equal(leader(), answer.detail.leader)
    end
  end)

  -- Makes the leader begin a transfer to 'successor'. The disks of the leader
  -- and of the follower 'other' are held: they complete no write. So neither
  -- can store a vote for the successor until end_election is called. The
  -- optional function 'meanwhile' runs just before the transfer begins.
  local function begin_election(successor, other, meanwhile)
    write(2 * INTERVAL - 1)
    made:hold_machine(first, true)
    harness.client(made, first):apply(COMMAND)
    made:hold_disk(first, true)
    made:hold_disk(other, true)
    if meanwhile then
      meanwhile()
    end
    made:hold_machine(first, false)
    made:settle()
    assert.equal("candidate", made:status(successor).role)
  end

  -- Releases all disks, so that the election ends. Returns the answers to the
  -- calls that waited for the transfer, indexed by connection.
  local function end_election()
    for id = 1, count do
      made:hold_disk(id, false)
    end
    made:run(100 * MS)
    local answers = {}
    for _, answer in ipairs(harness.answers(made)) do
      answers[answer.connection] = answer
    end
    return answers
  end

  local function greeted(id, connection)
    local client = harness.client(made, id, connection)
    client:greet()
    return client
  end

  it("holds a read that was in progress when it stepped down", function ()
    local successor, other = open()
    begin_election(successor, other, function ()
      harness.cut_off(made, first, true)
      assert.is_nil(greeted(first, 2):query "in progress")
      harness.cut_off(made, first, false)
    end)
    assert.equal(successor, end_election()[2].detail.leader)
  end)

  it("has the other voters hold calls during the election", function ()
    local successor, other = open()
    begin_election(successor, other)
    assert.is_nil(greeted(successor, 2):apply "held")
    assert.is_nil(greeted(other, 3):apply "held")
    assert.is_nil(greeted(other, 4):query("held", "follower"))
    assert.is_nil(greeted(other, 5):ask("backup", {}))
    local answers = end_election()
    assert.equal(2 * INTERVAL + 1, answers[2].result)
    assert.equal(successor, answers[3].detail.leader)
    assert.is_nil(answers[4].code)
    assert.is_nil(answers[5].code)
  end)

  it("has them hold calls for a limited time", function ()
    local successor, other = open()
    begin_election(successor, other)
    assert.is_nil(greeted(successor, 2):apply "held")
    made:run(3 * SECOND)
    assert.equal("not_leader", harness.answers(made)[1].code)
  end)

  it("has no voter hold calls whose own snapshots are quick", function ()
    local successor, other = open()
    made:set_copy_us(other, MS)
    begin_election(successor, other)
    assert.equal("not_leader", greeted(other, 2):apply "refused".code)
  end)

  -- The request can arrive in either role, because a member requests a
  -- leadership transfer when it receives SIGTERM.
  for _, role in ipairs { "leader", "follower" } do
    it("lets a request for a transfer wait, as a " .. role, function ()
      local successor, other = open()
      begin_election(successor, other, function ()
        made:hold_disk(successor, role == "leader")
      end)
      assert.equal(role, made:status(first).role)
      assert.is_nil(harness.client(made, first, 2):order("transfer", {}))
      assert.same({ leader = successor }, end_election()[2].result)
    end)
  end

  it("transfers only to a member that has caught up with applying", function ()
    local second, third = open { copy = 10 * SECOND, probes = true }
    write(2 * INTERVAL - 2)
    made:hold_machine(second, true)
    made:hold_machine(third, true)
    write(1)
    made:run(500 * MS) -- the followers report their backlog
    write(1)
    assert.equal(0, transfers())
    made:hold_machine(third, false)
    made:run(SECOND)
    assert.equal(third, leader())
  end)

  it("serves held calls and takes the snapshot if a transfer fails", function ()
    local second, third = open()
    local client = harness.client(made, first, 2)
    write(2 * INTERVAL - 1)
    made:hold_machine(first, true)
    client:apply(COMMAND)
    made:cut(first, math.min(second, third), true)
    made:hold_machine(first, false)
    made:settle()
    assert.is_nil(client:apply "held")
    made:run(SECOND)
    assert.equal(2 * INTERVAL + 1, harness.answers(made)[1].result)
    assert_paused()
    assert.equal(1, transfers())
  end)

  it("takes one that a follower needs for a comparison", function ()
    local odd = open()
    made:set_image_hash(odd, 11)
    -- Without a hash of its own, the leader does not see that states differ.
    made:set_image_hash(first, 0)
    made:set_copy_us(first, 0)
    write(INTERVAL)
    made:set_copy_us(first, 200 * MS)
    made:crash(odd)
    made:start(odd)
    made:run(3 * SECOND)
    assert.is_true(taken(first) > 1)
    assert.is_nil(made:traces():find "snapshot_skipped")
  end)

  it("skips none while it knows that states differ", function ()
    local odd = open()
    made:set_image_hash(odd, 11) -- a difference that stops no member
    write(5 * INTERVAL)
    assert.equal(1, select(2, made:traces():gsub("snapshot_skipped", "")))
  end)

  for _, role in ipairs { "leader", "follower" } do
    it("does not hide a " .. role .. " whose state differs", function ()
      local follower = open()
      local odd = role == "leader" and first or follower
      made:set_image_hash(odd, 20)
      write((role == "leader" and 4.5 or 3.5) * INTERVAL)
      made:run(SECOND)
      assert.equal("stopped", (made:state(odd)))
      assert.equal(role == "leader" and 1 or 0, transfers())
    end)
  end
end)
