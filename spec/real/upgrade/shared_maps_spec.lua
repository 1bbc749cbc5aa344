-- SPDX-License-Identifier: MIT
--
-- Upgrades under load of members of two releases, which share the trees of
-- compact maps between versions. An upgrade succeeds only if the members report
-- equal hashes.

local Cluster = require "spec.real.cluster"
local earlier = require "spec.support.earlier"
local ledger = require "spec.real.upgrade.ledger"
local raft = require "raft"
local workshop = require "spec.support.workshop"

-- A service that does what ledger.load expects. Its account is too high until
-- an upgrade counts it, which all members must do alike.
local SOURCE = [[
local service = require "raft.service"
local S = service.new()
local VERSION = %d
require("raft.records").define(S, "answers", { indexes = { by = { "sent" } } })
service.account(S, "skewed", function() return 0 end)
function S.command:note(sent)
  service.add_bytes(self, "skewed", 1)
  local answer = { sent, VERSION, self.index, self.answers:count() + 1 }
  self.answers:put { sent = sent, answer = answer }
  return answer
end
local queries = rawget(S, "question") or S.query -- in any release
function queries:from(first)
  local list = {}
  for id = first, math.min(first + 999, self.answers:count()) do
    list[#list + 1] = self.answers:get(id).answer
  end
  return list
end
local apply, query = S.apply, S.query
function S:apply(sent, entry)
  self.index = entry.index
  return apply(self, { "note", sent }, entry)
end
function S:query(first, view) return query(self, { "from", first }, view) end
%s
return S]]
local MIGRATE = "function S:migrate(image) self:restore(image) %s end"
local TOUCH = "self.answers:update(1, { sent = -1 })"

describe("members of two releases #full #once", function ()
  for old_id, leader in ipairs { "the previous one", "this one" } do
    it("upgrade under load while " .. leader .. " leads", function ()
      local old = earlier.build(earlier.PREVIOUS)
      local cluster = Cluster.new { steady = true }
      finally(function () cluster:close() end)
      local function write(number, more)
        return workshop.write(SOURCE:format(number, more),
          cluster.dir .. "/ledger.lua")
      end
      local member, starts = { machine = write(1, "") }, { 0 }
      for id = 1, 3 do
        old:start(cluster, id, member)
      end
      ledger.await(cluster, 1)
      for _, id in ipairs { 3 - old_id, 3 } do
        cluster:kill(id)
        cluster:start(id)
      end
      cluster:wait("member 1 to lead", function ()
        raft.admin(cluster:dir_of((cluster:ready()))):transfer(1)
        return cluster:ready() == 1
      end)
      local load = ledger.load(cluster)
      -- Only the previous release makes versions that its members can run.
      local function upgrade(more, closes_first)
        load:advance(200)
        local code, printed = Cluster.sh(("%s upgrade %s --dir %s %s"):format(
          old.command, write(#starts + 1, more), cluster:dir_of(1),
          closes_first and "--no-backup --close-first" or "--no-backup"))
        if code == 0 then
          starts[#starts + 1] = cluster:status(1).machine_version_index
        end
        return code == 0, printed
      end
      assert(upgrade "")
      assert(upgrade(MIGRATE:format ""))
      assert.matches("late", (select(2,
        upgrade(MIGRATE:format "self.answers:delete(1) error 'late'"))))
      assert(upgrade(MIGRATE:format(TOUCH), true))
      assert.equal(1, (cluster:leader()))
      load:advance(200)
      load:check(starts)
    end)
  end
end)
