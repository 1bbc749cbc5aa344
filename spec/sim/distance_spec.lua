-- SPDX-License-Identifier: MIT
--
-- Tests what reads and snapshots cost if members are far apart, or if syncs are
-- slow. All times are simulated.

local raft = require "raft"

local MS = 1000

local function set_round_trip(cluster, us)
  for _, from in ipairs(cluster:members()) do
    for _, to in ipairs(cluster:others(from)) do
      cluster:slow_link(from, to, ("%.0fus"):format(us / 2))
    end
  end
end

-- Returns the result of body(cluster, leader), and that of the scenario.
local function run(options, body)
  local value
  local result = raft.scenario { machine = "raft.kv", members = 3,
    settle = false, sim_options = options,
    run = function(cluster)
      value = body(cluster, cluster:await_leader())
    end }:run { seed = 1 }
  assert(result.ok, result.violation and result.violation.text)
  return value, result
end

describe("sim: concurrent reads", function()
  -- Starts a read every 2 ms, and returns their mean duration.
  local function read(cluster, leader, kind, count)
    local client = cluster:client(leader, { only = true })
    local sum, tasks = 0, {}
    for i = 1, count do
      tasks[i] = cluster:spawn(function()
        local began = cluster:now()
        client:query({ "get", "k" }, { read = kind })
        sum = sum + cluster:now() - began
      end)
      cluster:sleep "2ms"
    end
    for _, task in ipairs(tasks) do
      task:wait()
    end
    return sum / count
  end

  local function round_trips(rest)
    return run({ delay_max_us = 200, apply_us = 20 },
      function(cluster, leader)
        set_round_trip(cluster, 40 * MS)
        cluster:sleep(rest)
        return read(cluster, leader, "linear", 100) / (40 * MS)
      end)
  end

  for name, rest in pairs { active = "3s", idle = "20s" } do
    it("take one round trip in an " .. name .. " cluster", function()
      assert.near(1.1, round_trips(rest), 0.1)
    end)
  end

  it("let a lease be renewed if the round trip jumps", function()
    local mean_us = run({ delay_max_us = 200, apply_us = 20,
      lease_us = 200 * MS }, function(cluster, leader)
      set_round_trip(cluster, 8 * MS)
      cluster:sleep "3s"
      set_round_trip(cluster, 80 * MS)
      cluster:spawn(function() read(cluster, leader, "linear", 200) end)
      return read(cluster, leader, "lease", 200)
    end)
    assert.is_true(mean_us < MS, mean_us)
  end)
end)

describe("sim: a snapshot of 4 MiB #all", function()
  -- Returns how long a follower takes to catch up, and the scenario's result.
  local function send(given)
    return run({ checks = 0, delay_max_us = 200,
      sync_min_us = 8 * MS, sync_max_us = 8 * MS, read_ahead_bytes = "512KiB",
      limits = { segment_bytes = "1MiB", batch_bytes = "256KiB",
        snapshot_bytes = "1GiB", retained_entries = 0 } },
      function(cluster, leader)
        local away, client = cluster:others(leader)[1], cluster:client(leader)
        cluster:kill(away)
        for key = 1, 63 do
          client:propose { "set", "k" .. key, ("x"):rep(65536) }
        end
        cluster:snapshot(leader)
        cluster:sleep "2s"
        local goal, began = cluster:status(leader).applied, cluster:now()
        cluster:restart(away)
        if given.delay then
          cluster:slow_link(away, leader, given.delay)
        end
        while (cluster:status(away).applied or 0) < goal do
          if given.is_busy then
            client:start("propose", { "set", "k", 1 })
          end
          cluster:sleep "4ms"
        end
        return cluster:now() - began
      end)
  end

  it("is hardly slowed by the leader's writes", function()
    assert.near(1, send { is_busy = true } / send {}, 0.5)
  end)

  it("is sent once to a distant follower", function()
    local _, result = send { delay = "450ms" }
    -- It takes about 670 messages, and 750 if blocks in flight are repeated.
    assert.is_true(result.messages < 710, result.messages)
  end)
end)
