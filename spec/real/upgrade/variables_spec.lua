-- SPDX-License-Identifier: MIT
--
-- Real members keep their variables and cycles through restarts, backups and
-- upgrades, and no path of an upgrade decides about a variable by itself.

local Cluster = require "spec.real.cluster"
local ledger = require "spec.real.upgrade.ledger"
local workshop = require "spec.support.workshop"

local SHOP = [[local S = require("raft.service").new()
local last_id = 0
function S:init() self.orders = {} end
function S.command:order()
  last_id = last_id + 1
  self.orders[last_id] = { all = self.orders }
  return last_id
end
return S
-- ]]
local REFUSED = "variables have changed: last_id; .*%-%-variables"

describe("a changed variable #once", function ()
  local cluster, client

  local function write(edition)
    return workshop.write(SHOP .. edition, cluster.dir .. "/shop.lua")
  end

  local function order()
    return (select(2, assert(client:propose { "order" })))
  end

  local function upgrade(flags)
    return cluster:luaraft("upgrade %s/shop.lua --dir %s %s", cluster.dir,
      cluster:dir_of(1), flags)
  end

  before_each(function ()
    cluster = Cluster.new { count = 1 }
    client = cluster:client()
    cluster:start(1, nil, { machine = write "1" })
    assert.equal(1, order())
    write "2"
  end)

  after_each(function ()
    client:close()
    cluster:close()
  end)

  it("refuses an upgrade and its dry run until it has a choice", function ()
    for _, flags in ipairs { "", "--dry-run" } do
      local code, _, err = upgrade(flags)
      assert.equal(1, code)
      assert.matches(REFUSED, err)
    end
    assert.equal(0, (upgrade "--dry-run --variables last_id=keep"))
    assert.equal(0, (upgrade "--variables last_id=keep"))
    assert.equal(2, order())
    assert.equal(0, (upgrade "")) -- the same file again changes nothing
    assert.equal(2, cluster:status(1).machine_version)
    ledger.restart_single(cluster, { machine = write "2" })
    assert.equal(3, order())
    assert(ledger.upgrade(cluster, { machine = write "3",
      variables = { ["*"] = "reset" } }))
    assert.equal(1, order())
  end)

  it("needs the choice at a start too, which serves without it", function ()
    local options = { machine = write "2", upgrade = true,
      awaits_upgrade = true }
    ledger.restart_single(cluster, options)
    cluster:await_log(1, REFUSED)
    assert.equal(2, order())
    options.variables = { last_id = "keep" }
    for id = 3, 4 do
      ledger.restart_single(cluster, options)
      assert.same({ id, 2 }, { order(), cluster:status(1).machine_version })
    end
  end)
end)
