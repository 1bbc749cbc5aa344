-- SPDX-License-Identifier: MIT

local harness = require "spec.support.harness"
local helper = require "spec.support.helper"
local probe = require "raft.probe"

describe("replica: memory", function ()
  it("takes no allocation per entry, session 0", function ()
    local cluster = harness.new {}
    local client = harness.client(cluster, 1)
    local function burst(batches)
      for _ = 1, batches do
        for i = 1, 100 do
          client:propose("command " .. i)
        end
        cluster:settle()
        assert.equal(100, #cluster:answers())
      end
    end
    burst(20) -- warm up, so that tables reach their final size
    local before = cluster:memory(1)
    burst(100)
    local calls = cluster:memory(1) - before
    print(("10000 entries: %d allocations"):format(calls))
    assert.is_true(calls < 10000 / 10)
    assert.equal(12000, #cluster:applied(1))
  end)

  it("releases the result buffer after a large result", function ()
    local cluster = harness.new {}
    local client = harness.client(cluster, 1)
    local function kept_after(command)
      client:propose(command)
      cluster:settle()
      assert.equal(1, #cluster:answers())
      client:propose "small"
      cluster:settle()
      cluster:answers()
      return (select(4, cluster:memory(1)))
    end
    assert.equal(0, kept_after("big" .. ("x"):rep(500)))
    local kept = kept_after("big" .. ("x"):rep(100))
    assert.is_true(kept >= 100000 and kept <= 256 * 1024, kept)
  end)

  it("takes no allocation per entry in sessions and for reads", function ()
    local cluster = harness.new {}
    local client = harness.client(cluster, 1)
    local session = client:open_session()
    local sequence = 0
    local function burst(batches)
      for _ = 1, batches do
        local first = sequence + 1
        for _ = 1, 50 do
          sequence = sequence + 1
          client:propose("command", session, sequence, first)
          client:send("query", { "question", "linear" })
        end
        cluster:settle()
        assert.equal(100, #cluster:answers())
      end
    end
    burst(20)
    local before = cluster:memory(1)
    burst(100)
    assert.is_true(cluster:memory(1) - before < 10000 / 10)
  end)
end)

-- A Life is one run of a cluster in which allocations of member 1 fail. Each
-- call must get at most one answer, and results must be correct. Member 1 must
-- stay up or stop with a reason, and acknowledged commands must survive a
-- restart.
local Life = {}
Life.__index = Life

-- Creates and initialises a test cluster, but starts no member.
function Life.new(members, seed)
  local self = setmetatable({ members = members, acknowledged = {},
    seen = {} }, Life)
  self.cluster = probe.cluster { members = members, seed = seed,
    limits = { cached_bytes = 600, segment_bytes = 65536 } }
  assert(self.cluster:init())
  return self
end

function Life:look()
  for _, answer in ipairs(harness.answers(self.cluster)) do
    if not answer.hang_up then
      local name = answer.from .. ":" .. answer.id
      assert.is_nil(self.seen[name], "answered twice")
      self.seen[name] = true
      if not answer.code and answer.id < 100 then
        table.insert(self.acknowledged, "command " .. answer.id)
      end
    end
  end
end

-- Starts the members and sends requests to member 'to'. Meanwhile 'count'
-- allocations of member 1 fail, starting with the nth. Returns the number of
-- allocations that member 1 made.
function Life:play(to, nth, count)
  local cluster = self.cluster
  cluster:fail_memory(1, nth, count)
  local before = cluster:memory(1)
  for id = 1, self.members do
    cluster:start(id)
  end
  cluster:run(2e6)
  local client = harness.client(cluster, to)
  client:greet()
  for i = 1, 6 do
    client.request = i - 1
    client:send_quietly("propose", { "command " .. i })
    client.request = 100 + i
    client:send_quietly("query", { "question", "linear" })
    client.request = 200 + i
    client:send_quietly(i == 2 and "open_session" or "status",
      i == 3 and { "state_hash" } or {})
    cluster:run(2e4)
    self:look()
  end
  cluster:run(1e6)
  local needed = cluster:memory(1) - before
  cluster:fail_memory(1, 0)
  cluster:run(2e6)
  self:look()
  return needed
end

-- Checks the cluster after allocations have stopped failing.
function Life:check()
  local cluster = self.cluster
  local state, code, text = cluster:state(1)
  assert.is_true(state == "up" or code == "no_memory",
    state .. " " .. code .. " " .. text)
  cluster:crash(1, 0)
  cluster:start(1)
  cluster:run(3e6)
  assert.equal("up", (cluster:state(1)))
  local found = {}
  for _, command in ipairs(harness.applied(cluster, 1)) do
    found[command] = (found[command] or 0) + 1
    assert.equal(1, found[command])
  end
  for _, command in ipairs(self.acknowledged) do
    assert.equal(1, found[command])
  end
  for id = 1, self.members do
    assert.equal(cluster:status(1).result_hash, cluster:status(id).result_hash)
  end
end

describe("replica: the Nth allocation fails", function ()
  -- Finds the first seed that makes member 1 the leader, or a follower if
  -- 'leads' is false.
  local function seed_with(members, leads)
    for seed = 1, 50 do
      local life = Life.new(members, seed)
      life:play(1, 0, 0)
      if (life.cluster:status(1).role == "leader") == leads then
        return seed
      end
    end
  end

  local function enumerate(members, leads, step, count)
    local seed = seed_with(members, leads)
    local clean = Life.new(members, seed)
    local to
    clean:play(1, 0, 0)
    to = harness.leader(clean.cluster, members)
    clean = Life.new(members, seed)
    local needed = clean:play(to, 0, 0)
    clean:check()
    assert.equal(6, #clean.acknowledged)
    for nth = 1, needed, step do
      local life = Life.new(members, seed)
      life:play(to, nth, count)
      life:check()
    end
    return needed
  end

  it("for a second: the member waits without spinning, and recovers",
      function ()
    local cluster = harness.new {}
    local client = harness.client(cluster, 1)
    cluster:hold_disk(1, true)
    client:propose "command"
    cluster:settle()
    cluster:fail_memory(1, 1, 1e9)
    cluster:hold_disk(1, false)
    local before = cluster:memory(1)
    cluster:run(1e6)
    assert.is_true(cluster:memory(1) - before < 2000)
    cluster:fail_memory(1, 0)
    cluster:run(1e6)
    assert.equal("up", (cluster:state(1)))
    assert.is_number(client:apply("another").result)
  end)

  it("once, in one member", function ()
    assert.is_true(enumerate(1, true, 1, 1) > 50)
  end)

  it("once, in a leader of three #slow", function ()
    assert.is_true(enumerate(3, true, 1, 1) > 50)
  end)

  it("once, in a follower of three", function ()
    assert.is_true(enumerate(3, false, 1, 1) > 30)
  end)

  it("and so do several allocations after it #slow", function ()
    for _, count in ipairs { 2, 10, 60 } do
      enumerate(1, true, helper.stride(3), count)
      enumerate(3, true, helper.stride(3), count)
      enumerate(3, false, helper.stride(3), count)
    end
  end)
end)
