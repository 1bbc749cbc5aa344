-- SPDX-License-Identifier: MIT
--
-- Simulated upgrades of a service whose versions share the trees of their
-- compact maps, amid crashes and a lack of memory.

local helper = require "spec.support.helper"
local random_numbers = require "raft.internal.support.random"
local sim = require "raft.sim"
local version = require "raft.internal.member.upgrade.version"
local workshop = require "spec.support.workshop"

-- Each migrate moves amounts between records, and keeps their sum.
local SOURCE = [[
local service = require "raft.service"
local S = service.new()
S.version = %d
require("raft.records").define(S, "orders", { indexes = { by = { "amount" } } })
function S:init() self.seen = service.compact() end
function S.command:add(key)
  for _ = 1, self.seen[key] and 0 or 10 do self.orders:put { amount = 1 } end
  self.seen[key] = true
end
function S.query:check()
  local sum, keys = 0, {}
  for id = 1, self.orders:count() do sum = sum + self.orders:get(id).amount end
  for key in pairs(self.seen) do keys[#keys + 1] = key end
  return { sum = sum, keys = keys }
end
function S:migrate(image)
  self:restore(image)
  %s
end
return S]]
local MOVE = [[for id = 1, self.orders:count(), 2 do
  self.orders:update(id, { amount = self.orders:get(id).amount + 1 })
  self.orders:update(id + 1, { amount = self.orders:get(id + 1).amount - 1 })
end ]]
local MIGRATES = { "", MOVE, MOVE .. "self.seen[1] = nil error 'late'" }

local MS = 1000
local FAULTS = {
  function (cluster, id) cluster:crash(id) end,
  function (cluster, id) cluster:kill(id) end,
  function (cluster, id) cluster:snapshot(id) end,
  function (cluster, id) cluster:short_memory(id, "copy") end,
  function (cluster, id, random) cluster:fail_memory(id, random:number(20)) end,
}

local function holds(cluster, ok)
  local violation = cluster:result().violation
  assert(not violation, violation and violation.name .. ": " .. violation.text)
  return assert(ok, "it never happened")
end

-- Retries, since a member may just have failed.
local function call(cluster, method, value)
  for _ = 1, 10 do
    local client = cluster:client()
    client[method](client, value)
    local done = client:wait()
    if done and done.ok then
      return done.result
    end
  end
  return holds(cluster, false)
end

-- A fault strikes a member about when it converts its state. Returns the code
-- of the outcome, if the leader has given one.
local function upgrade(cluster, random, code, way)
  local leader, id = cluster:await_leader(), random:number(3)
  local last = cluster:status(leader).last
  local function is_over()
    local status = cluster:status(leader)
    return status.upgrade_code or status.state ~= "up"
  end
  cluster:upgrade(leader, code, way, 2000 * MS)
  cluster:run_until(function ()
    return is_over() or cluster:status(id).last > last
  end, 5000 * MS)
  cluster:run_for(random:number(3 * MS))
  FAULTS[random:number(#FAULTS)](cluster, id, random)
  cluster:run_until(is_over, 5000 * MS)
  local outcome = cluster:status(leader).upgrade_code
  cluster:short_memory(id, "off")
  cluster:fail_memory(id, 0)
  cluster:start(id)
  return outcome
end

describe("sim: upgrades with shared trees #slow", function ()
  local first, codes = nil, {}

  lazy_setup(function ()
    for number = 1, 2 * #MIGRATES do
      local path = workshop.write(
        SOURCE:format(number, MIGRATES[(number - 1) % #MIGRATES + 1]))
      codes[number] = assert(version.collect({ machine = path }, {}))
      os.remove(path)
    end
    first = workshop.write(SOURCE:format(0, ""))
  end)
  lazy_teardown(function () os.remove(first) end)

  it("keep the states of all members right and equal", function ()
    local outcomes = {}
    for seed in helper.seeds(helper.full and 40 or 2) do
      local cluster = sim.of(sim.open(sim.read_options({ seed = seed,
        members = 3, calm_us = 0 }, 1), { machine = first }), 3)
      local random, keys = random_numbers.new(seed), { 1 }
      cluster:start_all()
      call(cluster, "propose", { "add", 1 })
      for number, code in ipairs(codes) do
        local way = number > #MIGRATES and "close_first" or "beside"
        local outcome = upgrade(cluster, random, code, way)
        assert(outcome ~= "ok" or number % #MIGRATES ~= 0, "it has not failed")
        outcomes[way .. " " .. tostring(outcome)] = true
        keys[number + 1] = number + 1
        call(cluster, "propose", { "add", number + 1 })
        assert.same({ sum = 10 * #keys, keys = keys },
          call(cluster, "query", { "check" }))
      end
      holds(cluster, cluster:settle())
      cluster:close()
    end
    for _, way in ipairs { "beside", "close_first" } do
      assert(outcomes[way .. " ok"] and outcomes[way .. " machine"], way)
    end
  end)
end)
