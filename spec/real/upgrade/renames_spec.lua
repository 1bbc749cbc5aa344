-- SPDX-License-Identifier: MIT
--
-- Each path of an upgrade asks what a stored thing becomes, and takes the
-- answer. spec/services/links/renames_spec.lua tests the rule.

local Cluster = require "spec.real.cluster"
local ledger = require "spec.real.upgrade.ledger"
local raft = require "raft"
local workshop = require "spec.support.workshop"

local SHOP = [[local S = require("raft.service").new()
local Plan = { __index = { price = function() return 5 end } }
local IS = { ["a=b"] = { label = "opne" } }
function S:init() self.plan, self.is = setmetatable({}, Plan), IS["a=b"] end
function S.command:bill() return self.is == IS["a=b"] and self.plan.price() end
return S]]
local EDITED = SHOP:gsub("Plan", "Tier"):gsub("opne", "open")
local ANSWERS = { Plan = "Tier", ['IS["a=b"]'] = 'IS["a=b"]' }

describe("a stored thing that the new code has renamed #once", function ()
  local cluster, client, path

  local function bill()
    return (select(2, assert(client:propose { "bill" })))
  end

  local function upgrade(flags)
    return cluster:luaraft("upgrade %s --dir %s %s", path, cluster:dir_of(1),
      flags)
  end

  before_each(function ()
    cluster = Cluster.new { count = 1 }
    client = cluster:client()
    path = workshop.write(SHOP, cluster.dir .. "/shop.lua")
    cluster:start(1, nil, { machine = path })
    assert.equal(5, bill())
    workshop.write(EDITED, path)
  end)

  after_each(function ()
    client:close()
    cluster:close()
  end)

  it("refuses the command until it has the answers that it shows", function ()
    local code, _, err = upgrade "--force"
    assert.equal(1, code)
    assert.matches("the state holds IS.* and 1 more", err)
    local pasted = {}
    for _, flags in ipairs { "", "--dry-run", "--accept rename:Plan" } do
      local status, _, text = upgrade(flags)
      assert.equal(1, status)
      pasted = {}
      for flag in text:gmatch "rename:[^\n]*\n +([^\n]*)" do
        table.insert(pasted, flag)
      end
      assert.equal(2, #pasted, text)
    end
    assert.equal(0, (upgrade("--dry-run " .. table.concat(pasted, " "))))
    assert.equal(0, (upgrade(table.concat(pasted, " "))))
    assert.equal(0, (upgrade "--limits '{\"sessions\":77}'"))
    ledger.restart_single(cluster, { machine = path })
    assert.same({ 5, 3 }, { bill(), cluster:status(1).machine_version })
  end)

  it("gives a program the questions as data", function ()
    local admin = raft.admin(cluster:dir_of(1))
    local _, _, code, detail = admin:upgrade { machine = path }
    assert.equal("machine", code)
    assert.same({ old = "Plan", new = "Tier", flag = "--rename 'Plan=Tier'" },
      detail.objections[2].answers[1])
    assert(admin:upgrade { machine = path, renames = ANSWERS })
    assert.equal(5, bill())
  end)

  it("needs the answers at a start too", function ()
    local options = { machine = path, upgrade = true, awaits_upgrade = true }
    ledger.restart_single(cluster, options)
    cluster:await_log(1, "rename:IS")
    options.renames = ANSWERS
    for _ = 1, 2 do
      ledger.restart_single(cluster, options)
      assert.same({ 5, 2 }, { bill(), cluster:status(1).machine_version })
    end
  end)
end)
