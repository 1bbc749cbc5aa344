-- SPDX-License-Identifier: MIT
--
-- Replaces the members of the previous release one by one, under writes.

local Cluster = require "spec.real.cluster"
local earlier = require "spec.support.earlier"
local raft = require "raft"

local NEWEST = require("raft.machine.semantics").NEWEST
local SHOP = select(2, Cluster.sh "pwd"):match "[^\n]+"
  .. "/spec/fixture/services/93dc9ac4/shop.lua"

describe("a cluster of the previous release #full #once", function()
  local old, cluster, client, calls

  -- Waits until each member has applied a new command. Further commands are
  -- under way all the time, and also when this function returns.
  local function write_until_all_follow()
    assert(client:propose { "top_up", "ann", 0 })
    local index = select(2, cluster:leader()).applied
    for id = 1, 3 do
      cluster:wait("member " .. id .. " to catch up", function()
        local status = cluster:status(id)
        calls[#calls + 1] = client:send_propose { "top_up", "ann", 1 }
        return status and status.applied >= index and status.links_up == 2
      end, client)
    end
  end

  local function snapshot(id)
    cluster:wait("a snapshot of member " .. id, function()
      return raft.admin(cluster:dir_of(id)):snapshot()
    end, client)
  end

  -- Each build reads a snapshot and a later log that the other has written.
  local function replace_all(start)
    for id = 1, 3 do
      snapshot(id)
      write_until_all_follow()
      cluster:kill(id)
      start(id)
      write_until_all_follow()
    end
  end

  local function check_state()
    for _, call in ipairs(calls) do
      assert(call:wait())
    end
    assert.same({ credit = #calls, has_plan = true, order = { true, false },
      ticket = { false, true } },
      (select(2, assert(client:query { "user", "ann", "paid" }))))
    local rows = cluster:settle()
    assert.equal(rows[1].state_hash, rows[2].state_hash)
    assert.equal(rows[1].state_hash, rows[3].state_hash)
  end

  local function upgrade()
    return raft.admin(cluster:dir_of(cluster:leader())):upgrade {
      machine = SHOP, set_options = { currency = "EUR" }, backup = false,
      add_rollback = true }
  end

  before_each(function()
    old = earlier.build(earlier.PREVIOUS)
    cluster = Cluster.new { member = { machine = SHOP } }
    client, calls = cluster:client(), {}
    old:init(cluster)
    for id = 1, 3 do
      old:start(cluster, id)
    end
    cluster:ready()
    assert(client:propose { "join", "ann", "paid", 500 })
  end)

  after_each(function()
    client:close()
    cluster:close()
  end)

  it("goes to this build under writes, and then upgrades", function()
    replace_all(function(id) cluster:start(id) end)
    check_state()
    assert(upgrade())
    write_until_all_follow()
    check_state()
  end)

  it("goes back after --hold-features, even after its own upgrade", function()
    replace_all(function(id)
      cluster:start(id, nil, { hold_features = true })
    end)
    assert.matches("needs semantics " .. NEWEST, (select(2, upgrade())))
    local code, printed = Cluster.sh(("%s upgrade %s --dir %s --set-options %s")
      :format(old.command, SHOP, cluster:dir_of(cluster:leader()),
        [['{"currency":"EUR"}']]))
    assert.equal(0, code, printed)
    write_until_all_follow()
    replace_all(function(id) old:start(cluster, id) end)
    check_state()
  end)
end)
