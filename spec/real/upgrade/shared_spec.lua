-- SPDX-License-Identifier: MIT
--
-- Tests that a dry run and an upgrade tell of a migrate that converts a shared
-- table many times, and do not refuse that.

local Cluster = require "spec.real.cluster"
local Rig = require "spec.services.rig"
local raft = require "raft"
local workshop = require "spec.support.workshop"

local SHOP = [[
local Item = service.class("Item", {})
Item.__index = Item
function Item:to_cents() self.price = self.price * 100 end
local FREE = { quota = 5 }
function S:init() self.items, self.plans = {}, {} end
function S.command:fill(notes)
  local item = setmetatable({ price = 3, notes = notes }, Item)
  self.items, self.plans = { a = item, b = item }, { FREE, FREE }
end
function S.command:spread(count)
  local row = {}
  for i = 1, count do row[i], self.plans[i] = i, row end
end
]]
local EACH_PLACE = "for _, item in pairs(image.items) do item:to_cents() end"
local TWICE = "items.a.price is 30000, not 300"

describe("a conversion of shared tables", function()
  local cluster, client, dir, version

  local function file(name, more)
    return workshop.write(Rig.file_of(SHOP .. more), cluster.dir .. "/" .. name)
  end

  -- Each call makes a later version, whose step runs once.
  local function migrating(body)
    version = version + 1
    return file("new.lua", ([[S.version = %d
      function S:migrate(image, from, entry)
        if from.version ~= S.version then %s end
        self:restore(image)
      end]]):format(version, body))
  end

  local function upgrade(given)
    local _, result = assert(raft.admin(dir):upgrade(given))
    return result.shared_differences or result.shared_unchecked
  end

  before_each(function()
    cluster = Cluster.new { count = 1, member = { heartbeat = "5ms",
      election_timeout = "20ms", election_spread = "1ms" } }
    client, dir, version = cluster:client(), cluster:dir_of(1), 1
    cluster:start(1, nil, { machine = file("old.lua", "") })
    assert(client:propose { "fill",
      { { raft.core.null }, raft.core.map {} } })
  end)

  after_each(function()
    client:close()
    cluster:close()
  end)

  it("is named by a strict dry run and an upgrade, which pass", function()
    local path = migrating(EACH_PLACE)
    local code, out = cluster:luaraft("upgrade %s --dir %s --dry-run --strict",
      path, dir)
    assert.equal(0, code)
    assert.matches("remark: shared tables [^\n]*: " .. TWICE, out)
    local again, _, err = cluster:luaraft("upgrade %s --dir %s", path, dir)
    assert.equal(0, again)
    assert.matches("remark: shared tables [^\n]*: " .. TWICE, err)
  end)

  it("asks about a constant that has other values", function()
    local code, _, err = cluster:luaraft("upgrade %s --dir %s",
      file("new.lua", "FREE.quota = 6"), dir)
    assert.equal(1, code)
    assert.matches("rename:FREE: the state holds FREE, which has other", err)
  end)

  it("is named by serve --upgrade #once", function()
    cluster:kill(1)
    cluster:start(1, nil, { machine = migrating(EACH_PLACE), upgrade = true })
    cluster:await_log(1, TWICE)
  end)

  it("is named by an upgrade without a backup", function()
    assert.same({ TWICE },
      upgrade { machine = migrating(EACH_PLACE), backup = false })
  end)

  it("is named for a constant, and in a service's own restore", function()
    assert.same({ "plans[1].quota is 20, not 10" }, upgrade {
      accept = "constant:plans", machine = file("new.lua", [[
        local restore = S.restore
        function S:restore(image)
          for _, plan in ipairs(image.is_new and {} or image.plans) do
            plan.quota = plan.quota * 2
          end
          image.is_new = true
          restore(self, image)
        end]]) })
  end)

  it("is not named if each is converted once", function()
    local path = migrating [[
      local done = {}
      for _, item in pairs(image.items) do
        if not done[item] then done[item] = true item:to_cents() end
      end
      image.stamp = { entry.index, entry.time, math.random(1000000) }]]
    assert.is_nil(upgrade { machine = path, dry_run = true })
    assert.is_nil(upgrade { machine = path })
  end)

  it("passes, and says so, if it cannot be checked", function()
    assert.matches("at each place: .*two items", upgrade { machine
      = migrating 'assert(image.items.a == image.items.b, "two items")' })
    assert(client:propose { "spread", 700 })
    assert.matches("at each place: .*its limit", upgrade { dry_run = true,
      machine = migrating(EACH_PLACE), memory = "4MiB" })
  end)
end)
