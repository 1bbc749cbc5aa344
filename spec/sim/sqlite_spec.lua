-- SPDX-License-Identifier: MIT
--
-- Tests a replicated SQL database in the simulator. Members lose power, restart
-- from snapshots and compare all results. Each start of a member gets a new
-- database in an anonymous temporary file.

local helper = require "spec.support.helper"
local raft = require "raft"

local FIRST = { { "CREATE TABLE IF NOT EXISTS count (n)" },
  { "INSERT INTO count SELECT 0 WHERE NOT EXISTS (SELECT * FROM count)" },
  { "CREATE TABLE IF NOT EXISTS t (k INTEGER PRIMARY KEY, r)" } }

local function scenario(given)
  given.machine, given.sandbox = "scripts/machines/sqlite.lua", false
  given.sim_options = { limits = { snapshot_bytes = "4KiB",
    retained_entries = 4 } }
  return raft.scenario(given)
end

local function add(client)
  return client:try("propose", { { "UPDATE count SET n = n + 1" },
    { "INSERT INTO t (r) VALUES (:random)" } })
end

local function count_of(client)
  local row = client:query "SELECT n, (SELECT count(*) FROM t) m FROM count"[1]
  assert(row.n == row.m)
  return row.n
end

describe("sqlite: simulated members #long", function ()
  it("that lose power one after the other count each command once",
    function ()
      local story = scenario { members = 3, run = function (cluster)
        local client = cluster:client { timeout = "60s" }
        client:propose(FIRST)
        for round = 1, 6 do
          local id = (round - 1) % 3 + 1
          cluster:crash(id)
          for _ = 1, 10 do
            assert(add(client))
          end
          cluster:restart(id)
          for _ = 1, 10 do
            assert(add(client))
          end
        end
        cluster:settle()
        assert(count_of(client) == 120)
        assert(#cluster:events "raft%.snapshot" > 0)
      end }
      for seed in helper.seeds(helper.full and 20 or 1) do
        local result = story:run { seed = seed }
        assert.is_nil(result.violation and result.violation.text)
        assert.is_true(result.ok)
      end
    end)

  it("among mixed faults count what was acknowledged, and no more than was"
    .. " asked", function ()
    local asked, done = 0, 0
    local workload = {}
    function workload.setup(_, cluster)
      asked, done = 0, 0
      cluster:client { timeout = "60s" }:propose(FIRST)
    end
    function workload.client(_, cluster)
      local client = cluster:client()
      while cluster:is_running() do
        asked = asked + 1
        if add(client) then
          done = done + 1
        end
        cluster:sleep "50ms"
      end
    end
    function workload.finish(_, cluster)
      local n = count_of(cluster:client { timeout = "60s" })
      assert(n >= done and n <= asked and done > 20, n)
    end
    local story = scenario { members = 3, workload = workload,
      duration = helper.full and "4s" or "2s",
      nemesis = raft.nemesis.mix { raft.nemesis.crash(),
        raft.nemesis.partition(), raft.nemesis.pause() } }
    for seed in helper.seeds(helper.full and 20 or 1) do
      local result = story:run { seed = seed }
      assert.is_nil(result.violation and result.violation.text)
      assert.is_true(result.ok)
    end
  end)
end)
