-- SPDX-License-Identifier: MIT
--
-- Follows "Keep the line numbers" of docs/reference/upgrades.md. The state has
-- the text of an error, which only member 3 has in a snapshot.

local Cluster = require "spec.real.cluster"
local ledger = require "spec.real.upgrade.ledger"
local raft = require "raft"
local workshop = require "spec.support.workshop"

local SHOP = [[
local S = require("raft.service").new { defaults = "1.9" }
function S:init() self.orders = {} end%s
function S.command:remind(id) self:after("10ms", "reminder", id) end
function S.timer:reminder(id) self.orders[id].is_late = true end
function S.command:note(id)
  self.note = select(2, pcall(S.timer.reminder, self, id))
end
return S
]]
local SAME_LINE, NEW_LINE = " local _ = 'corrected'", "\nlocal _ = 'corrected'"

describe("a repair after an error was stored #once", function ()
  local cluster

  local function shop(name, correction)
    return workshop.write(SHOP:format(correction),
      ("%s/%s.lua"):format(cluster.dir, name))
  end

  local function repair(path)
    for id = 1, 3 do
      cluster:kill(id)
      cluster:wait_end(id)
    end
    for id = 1, 3 do
      cluster:start(id, nil, { machine = path, repair = 1 })
    end
    cluster:ready()
    return cluster:settle()
  end

  local function assert_upgrades(path)
    assert(ledger.upgrade(cluster, { machine = path }))
    ledger.await(cluster, 2)
  end

  local function start(has_note)
    cluster = Cluster.new {}
    local path = shop("first", "")
    for id = 1, 3 do
      cluster:start(id, nil, { machine = path })
    end
    cluster:ready()
    local client = cluster:client()
    assert(client:propose { "remind", 7 })
    if has_note then
      assert(client:propose { "note", 7 })
    end
    cluster:wait("the timer to fail", function ()
      local ok, failed = client:query { "timers.failed" }
      return ok and failed.timers[1]
    end)
    client:close()
    cluster:settle()
    assert(raft.admin(cluster:dir_of(3)):snapshot())
  end

  after_each(function () cluster:close() end)

  it("may move the line of a failed timer", function ()
    start(false)
    local rows = repair(shop("fixed", NEW_LINE))
    assert.equal(rows[1].state_hash, rows[3].state_hash)
  end)

  it("keeps the states equal if no line moves", function ()
    start(true)
    local rows = repair(shop("fixed", SAME_LINE))
    assert.equal(rows[1].state_hash, rows[3].state_hash)
    assert_upgrades(shop("tidy", NEW_LINE))
  end)

  it("needs one state for all members if a line has moved", function ()
    start(true)
    local path = shop("fixed", NEW_LINE)
    local rows = repair(path)
    assert.not_equal(rows[1].state_hash, rows[3].state_hash)
    for id = 2, 3 do
      cluster:transfer(1)
      cluster:kill(id)
      cluster:wait_end(id)
      cluster:start(id, nil,
        { machine = path, repair = 1, replace_state = true })
      cluster:wait("a snapshot from the leader", function ()
        local status = cluster:status(id)
        return status and status.snapshots_installed > 0
      end)
    end
    assert_upgrades(path)
  end)
end)
