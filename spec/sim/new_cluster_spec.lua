-- SPDX-License-Identifier: MIT
--
-- When a new cluster writes version 1, and with which code and state.

local sim = require "raft.sim"

local SECOND = 1000 * 1000
-- The editions of core/sim/member/editions.h that version 1 can have.
local FOR_ANY, NEWER = 1, 2

describe("sim: a new cluster with TLS", function ()
  local cluster

  local function open(given)
    cluster = sim.new(sim.mix({ seed = 1, members = 3, settings = 2,
      editions = 1, tls_start = 1, calm_us = 0,
      limits = { retained_entries = 0, cached_bytes = 64 } }, given or {}))
    cluster:start(1)
    cluster:start(2)
    cluster:run_for(30 * SECOND)
  end

  after_each(function ()
    cluster:close()
  end)

  -- Returns the edition and the lineage that all members apply a command with.
  local function write()
    local client = cluster:client()
    client:propose { "set", "x", 1 }
    local done = client:wait()
    assert(cluster:settle(), (cluster:result().violation or {}).text)
    return { done.result[2], done.result[3] }
  end

  local function snapshot(id)
    cluster:snapshot(id)
    cluster:run_for(SECOND)
    assert.is_true(cluster:status(id).snapshot_index > 0)
  end

  it("gets the newer code however late its last member is", function ()
    open()
    assert.equal(0, cluster:status(1).machine_version)
    cluster:start(3)
    cluster:run_for(5 * SECOND)
    assert.equal(1, cluster:status(1).machine_version)
    assert.same({ NEWER, 0 }, write())
  end)

  it("chooses at the first command if a member stays absent", function ()
    open()
    assert.same({ FOR_ANY, 0 }, write())
  end)

  it("does not leave an odd member waiting for an absent one", function ()
    open { members = 5, renamed = 4 }
    cluster:start(3)
    cluster:start(4)
    cluster:run_for(10 * SECOND)
    assert.equal(1, cluster:status(4).machine_version)
  end)

  it("is still new after snapshots and restarts", function ()
    open()
    for id = 1, 2 do
      snapshot(id)
      cluster:kill(id)
      cluster:start(id)
    end
    cluster:start(3)
    cluster:run_for(5 * SECOND)
    assert.same({ NEWER, 0 }, write())
  end)

  for odd = 1, 2 do
    for _, how in ipairs { "restarts", "keeps running" } do
      it(("drops the first state of member %d, which %s"):format(odd, how),
        function ()
          open { renamed = odd }
          snapshot(odd)
          if how == "restarts" then
            cluster:kill(odd)
            cluster:start(odd)
          end
          cluster:start(3)
          cluster:run_for(5 * SECOND)
          assert.same({ NEWER, 0 }, write())
        end)
    end
  end
end)

-- Some of these crashes come just after member 1 has announced its code.
describe("sim: a first leader whose file is the odd one #slow", function ()
  it("passes over a member of the majority that has died", function ()
    for odd = 2, 5 do
      for ms = 300, 450, 10 do
        local result = sim.replay { members = 5, seed = 1,
          sim_options = { clients = 1, editions = 1, format = 2, renamed = odd,
            tls_start = 1, settings = 2, duration = "5s", settle_us = 0,
            delay_min_us = "5ms" },
          schedule = {
            { at = ms .. "ms", "crash", 1 },
            { at = "1500ms", "invoke", 1, "write", { "set", "k", 1 } },
          } }
        assert.is_nil(result.violation)
        assert.same({ 1, 1 }, { result.acknowledged, result.versions })
      end
    end
  end)
end)
