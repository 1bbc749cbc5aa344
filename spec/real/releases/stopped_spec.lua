-- SPDX-License-Identifier: MIT
--
-- A whole cluster of an earlier release is stopped, and started with this one.

local Cluster = require "spec.real.cluster"
local ledger = require "spec.real.upgrade.ledger"
local old_logs = require "spec.real.old_logs"
local raft = require "raft"

local LASTING_KEYS = 2 ^ 17 -- the feature that 1.10 lacks
local CASES = {
  { "of 1.3.0", "cluster_1.3.0" },
  { "of 1.9.0", "cluster_1.9.0" },
  { "of 1.10.0 that holds its features in format 1", "held_cluster" },
}

for _, case in ipairs(CASES) do
  describe("a stopped cluster " .. case[1] .. " #once", function ()
    local cluster, known, file

    before_each(function ()
      cluster = Cluster.new { steady = true }
      known = old_logs.install(cluster, case[2])
      file = ledger.write(cluster, 1)
    end)

    after_each(function ()
      cluster:close()
    end)

    -- Returns the index at which each of the stored versions begins.
    local function starts()
      local list = { 0 }
      for _, answer in ipairs(known.answers) do
        list[answer[2]] = list[answer[2]] or answer[3] - 1
      end
      return list
    end

    it("keeps its results, doubles no retry, and takes an upgrade", function ()
      -- Member 3 lags, so it gets old entries from a member of this release.
      cluster:start(1, nil, { machine = file })
      cluster:start(3, nil, { machine = file })
      -- The stored session has long expired by the clock of the new entries.
      local _, retry = raft.core.encode { 60, known.session, 60, 60 }
      cluster:wait("the refusal of the retry", function ()
        local _, _, code = raft.core.ask(cluster.addresses[1], "propose", retry,
          10e6)
        return code == "session_expired"
      end)
      cluster:start(2, nil, { machine = file })
      cluster:ready()
      local versions = starts()
      local load = ledger.load(cluster, known.answers)
      load:advance(20)
      local _, result = assert(ledger.upgrade(cluster,
        { machine = ledger.write(cluster, #versions + 1),
          add_rollback = true }))
      versions[result.number] = result.index
      load:advance(20)
      load:check(versions)
    end)

    it("gets 1.10's features from a majority, and more from all", function ()
      local new = Cluster.new { count = 1, member = { machine = file } }
      finally(function () new:close() end)
      new:start(1)
      local wanted = select(2, new:ready()).features_agreed
      cluster:start(1, nil, { machine = file })
      cluster:start(2, nil, { machine = file })
      cluster:wait("the features of 1.10", function ()
        local agreed = (cluster:status(2) or {}).features_agreed
        return agreed == wanted - LASTING_KEYS
      end)
      cluster:start(3, nil, { machine = file })
      cluster:wait("all features", function ()
        return (cluster:status(2) or {}).features_agreed == wanted
      end)
    end)
  end)
end
