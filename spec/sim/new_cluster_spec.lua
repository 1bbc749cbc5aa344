-- SPDX-License-Identifier: MIT
--
-- When a new cluster writes version 1, and with which code and state.

local sim = require "raft.sim"

local SECOND = 1000 * 1000
-- The editions of core/sim/member/machine_versions.h that version 1 can have.
local AS_IN_FILE, NEWER = 0, 2

describe("sim: a new cluster", function ()
  local cluster

  local function open(given)
    cluster = sim.new(sim.mix({ seed = 1, members = 3,
      editions = 1, calm_us = 0,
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

  local function restart(id)
    cluster:kill(id)
    cluster:start(id)
    cluster:run_for(5 * SECOND)
  end

  it("gets the newer code at once, although a member is absent", function ()
    open()
    assert.equal(1, cluster:status(1).machine_version)
    assert.same({ NEWER, 0 }, write())
    assert.equal(1, cluster:status(3).machine_version)
  end)

  it("refuses commands until a majority has the same code", function ()
    open { renamed = 2 }
    local client = cluster:client()
    local done = client:wait(client:propose { "set", "x", 1 })
    assert.matches("commands cannot run without a version", done.message)
    assert.equal(0, cluster:result().commands)
    cluster:start(3)
    assert.same({ NEWER, 0 }, write())
  end)

  it("is used after a command, so it needs all and keeps its code", function ()
    open { sourceless = 1 }
    local client = cluster:client()
    assert.is_true(client:wait(client:propose { "set", "x", 0 }).ok)
    restart(1)
    restart(2)
    cluster:start(3)
    cluster:run_for(5 * SECOND)
    assert.equal(0, cluster:status(1).machine_version)
    restart(3)
    assert.equal(1, cluster:status(1).machine_version)
    assert.same({ AS_IN_FILE, 0 }, write())
  end)

  it("does not leave an odd member waiting for an absent one", function ()
    open { members = 5, renamed = 4 }
    cluster:start(3)
    cluster:start(4)
    cluster:run_for(10 * SECOND)
    assert.equal(1, cluster:status(4).machine_version)
  end)

  it("is still new after snapshots and restarts", function ()
    open { renamed = 2 }
    snapshot(1)
    snapshot(2)
    restart(1)
    assert.equal(0, cluster:status(1).machine_version)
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
          sim_options = { clients = 1, editions = 1, renamed = odd,
            duration = "5s", settle_us = 0,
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
