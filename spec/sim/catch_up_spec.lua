-- SPDX-License-Identifier: MIT
--
-- Tests members that catch up although they are far, slow or far behind.

local raft = require "raft"
local sim = require "raft.sim"

local MS = 1000
local SLOW_SNAPSHOTS = { snapshot_rate = 256 * 1024, retained_entries = 1,
  segment_bytes = 128 * 1024, batch_bytes = 64 * 1024 }

local function run(options, story, seed)
  local result = raft.scenario { sim_options = options, timeout = "5min",
    run = function(cluster)
      story(cluster, cluster:await_leader())
    end }:run { seed = seed or 1 }
  assert(result.ok, tostring(result))
end

-- Returns the result of body(), during which a client writes without a pause.
local function under_writes(cluster, body)
  local is_done = false
  local writer = cluster:spawn(function()
    local client = cluster:client()
    while not is_done do
      client:try("propose", { "set", "x", 1 })
      cluster:sleep "40ms"
    end
  end)
  cluster:sleep "1s"
  local ok, why = body()
  is_done = true
  writer:wait()
  return ok, why
end

-- Makes a snapshot that takes over 2 s to send at the rate above.
local function fill(cluster, leader)
  local client = cluster:client(leader, { timeout = "30s" })
  for n = 1, 10 do
    client:propose { "set", "big" .. n, ("x"):rep(60000) }
  end
  assert(cluster:snapshot(leader))
end

local function slow_disk(time)
  return function(cluster) cluster:disk(4, { slow = time }) end
end

local function far(cluster)
  for id = 1, 3 do
    cluster:slow_link(id, 4, "200ms")
    cluster:slow_link(4, id, "200ms")
  end
end

describe("sim: under steady writes, a member becomes a voter", function()
  for _, row in ipairs { { "far away", far },
    { "with syncs of 300 ms", slow_disk "300ms" },
    { "with syncs of 900 ms", slow_disk "900ms" } } do
    local what, hinder = row[1], row[2]

    it(what .. ", by set_members", function()
      run({ spares = 1 }, function(cluster)
        hinder(cluster)
        assert(under_writes(cluster, function()
          return cluster:set_members({ 1, 2, 3, 4 }, {}, { timeout = "20s" })
        end))
      end)
    end)
  end
end)

describe("sim: under steady writes, a learner gets a seat", function()
  local cluster, client, leader

  local function write(seconds)
    for _ = 1, 20 * seconds do
      client:propose { "set", "x", 1 }
      assert(cluster:run_for(50 * MS))
    end
  end

  before_each(function()
    cluster = sim.new { members = 3, spares = 1, replace_after_us = 4000 * MS }
    client = cluster:client()
    for id = 1, 4 do
      cluster:start(id)
    end
    write(3)
    leader = cluster:leader()
    cluster.handle:set_self(leader, 4, "learner")
    write(1)
  end)

  after_each(function()
    cluster:close()
  end)

  local function votes()
    local voters = cluster:status(leader).voters
    return voters[#voters] == 4
  end

  local function replaces_a_voter()
    cluster:crash(leader % 3 + 1)
    write(15)
    assert.is_true(votes())
  end

  it("as a spare that is far away", function()
    for id = 1, 3 do
      cluster:slow_link(id, 4, 200 * MS)
      cluster:slow_link(4, id, 200 * MS)
    end
    replaces_a_voter()
  end)

  it("as a spare with syncs of 900 ms", function()
    cluster:slow(4, 900 * MS)
    replaces_a_voter()
  end)

  it("at its own request, with syncs of 1.5 s", function()
    cluster:slow(4, 1500 * MS)
    write(5)
    cluster:set_members(leader, { leader, leader % 3 + 1 }, { 4 })
    for _ = 1, 5 do
      write(2)
      cluster.handle:set_self(leader, 4, "voter")
    end
    assert.is_true(votes())
  end)
end)

describe("sim: a snapshot in flight", function()
  it("is no reason to stay with a follower that is cut off", function()
    run({ balancer = true, limits = SLOW_SNAPSHOTS }, function(cluster, leader)
      local late = cluster:others(leader)[1]
      cluster:kill(late)
      fill(cluster, leader)
      cluster:restart(late)
      cluster:await_moment("snapshot_half_sent", late)
      local client = cluster:client(late, { timeout = "5s" })
      local call = client:start("propose", { "set", "x", 0 })
      cluster:sleep "300ms"
      cluster:partition({ late }, cluster:others(late))
      assert(call:try())
    end)
  end)
end)

describe("sim: a new voter that needs one snapshot after another", function()
  it("ends the change with that reason #long", function()
    local cluster = sim.new { members = 3, spares = 1,
      limits = { snapshot_bytes = 64 * 1024, retained_entries = 1,
        catch_up = "4s" } }
    for id = 1, 4 do
      cluster:start(id)
    end
    local leader, client = cluster:await_leader(), cluster:client()
    local function write(count)
      for n = 1, count do
        client:wait(client:propose { "set", n .. ("x"):rep(8000), 1 })
        assert(cluster:run_for(50 * MS))
      end
    end
    write(120)
    cluster:slow(4, 500 * MS)
    cluster:set_members(leader, { 1, 2, 3, 4 })
    for _ = 1, 200 do
      if not cluster:status(leader).order_code then
        write(10)
      end
    end
    local status = cluster:status(leader)
    cluster:close()
    assert.equal("timeout", status.order_code, status.order_text)
    assert.matches("^member 4 does not catch up: .* one snapshot after "
      .. "another, because it is slower than the load", status.order_text)
  end)
end)

describe("sim: a member whose disk has lied", function()
  -- A crash may also keep the write, or damage the log visibly.
  it("stops when a peer reports a position that it lacks", function()
    local refusals = 0
    for seed = 1, 20 do
      run({}, function(cluster, leader)
        local liar = cluster:others(leader)[1]
        cluster:settle()
        cluster:disk(liar, { lies = true })
        cluster:client(leader):propose { "set", "x", 1 }
        cluster:sleep "1s"
        cluster:crash(liar)
        cluster:start(liar)
        cluster:sleep "3s"
        refusals = refusals + #cluster:events "stopped code=rolled_back"
      end, seed)
    end
    assert.is_true(refusals > 0)
  end)
end)
