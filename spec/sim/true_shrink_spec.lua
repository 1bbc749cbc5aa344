-- SPDX-License-Identifier: MIT
--
-- A shrunk run is one that its scenario could have produced: it shows the
-- failure that was found, and passes once the bug is mended.

local sim_command = require "spec.support.sim_command"

local SEATS = [[
local S = require("raft.service").new()
function S:init() self.taken, self.orders = {}, {} end
function S.command:hold(seat)
  if self.taken[seat] then return false end
  self.orders[#self.orders + 1] = { seat = seat, state = "held" }
  self.taken[seat] = true
  self:after("100ms", "expire", #self.orders)
  return #self.orders
end
function S.command:pay(id)
  local order = self.orders[id]
  if not order or order.state ~= "held" then return false end
  if not BUG then self:cancel("expire", id) end
  order.state = "paid"
  return true
end
function S.timer:expire(id)
  self.orders[id].state, self.taken[self.orders[id].seat] = "gone", nil
end
return S
]]

local RUSH = [[
local raft = require "raft"
local workload = {}
function workload:client(cluster, process)
  local client, history = cluster:client { timeout = "1min" }, cluster:history()
  while cluster:is_running() do
    local seat = cluster:random(12)
    local id = client:propose { "hold", seat }
    if id then
      local op = history:invoke(process, "pay", seat, id, cluster:now())
      history:ok(op, client:propose { "pay", id }, cluster:now())
    end
    cluster:sleep "50ms"
  end
end
function workload:judge(history)
  local sold = {}
  for _, op in history:each() do
    if op.output and sold[op.key] then
      return nil, "seat " .. op.key .. " was sold twice"
    end
    sold[op.key] = sold[op.key] or op.output
  end
  return true
end
return raft.scenario { machine = "machine.lua", duration = "1s",
  workload = workload, expect = { rate = 40 },
  nemesis = raft.nemesis.pause { every = "300ms", lasts = "10ms" } }
]]

local SET = [[
local Set = {}
Set.__index = Set
function Set.new() return setmetatable({}, Set) end
function Set:apply(command, entry)
  local list = self[command[2] ] or {}
  self[command[2] ] = list
  if not (BUG and entry.index % 7 == 0) then
    table.insert(list, command[3])
    table.sort(list)
  end
end
function Set:query(question) return self[question[2] ] or {} end
return Set
]]

local ANSWERS = [[
local M = {}
M.__index = M
function M.new() return setmetatable({}, M) end
function M:apply() return BUG and "wrong" or "right" end
return M
]]

describe("a shrunk run #once", function()
  local command

  before_each(function() command = sim_command.open() end)
  after_each(function() command:close() end)

  -- Shrinks a failure of the machine with its bug. Returns the small file.
  local function check(machine, scenario, failure)
    command:write("test.lua", scenario)
    command:write("machine.lua", "local BUG = true\n" .. machine)
    local _, out = command:sim "test.lua"
    assert.matches(failure, out)
    local _, small = command:sim "test-1-small.lua --no-shrink"
    assert.matches(failure, small)
    command:write("machine.lua", "local BUG = false\n" .. machine)
    for _, path in ipairs { "test.lua", "test-1-small.lua" } do
      local code, mended = command:sim(path .. " --no-shrink")
      assert.equal(0, code, mended)
    end
    return command:read "test-1-small.lua"
  end

  it("keeps running a workload that uses ids from answers", function()
    local text = check(SEATS, RUSH, "workload: seat %d+ was sold twice")
    assert.matches('duration = "%d+ms",\n  concurrency = 1,\n  faults = false',
      text)
  end)

  it("keeps the final reads that a judge needs", function()
    check(SET, [[
      local raft = require "raft"
      return raft.scenario { machine = "machine.lua", duration = "500ms",
        workload = raft.workload.set {} }]], "set: %d+ of %d+ ack.* lost")
  end)

  it("keeps the members that the scenario's code relies on", function()
    check(ANSWERS, [[
      return require("raft").scenario { machine = "machine.lua",
        run = function(cluster)
          cluster:crash(cluster:await_leader())
          local _, answer = cluster:client():try("propose", 1)
          assert(answer == "right", "no right answer")
        end }]], "no right answer")
  end)

  it("keeps the calls that an invariant relies on", function()
    check([[
      local service = require "raft.service"
      local S = service.new()
      function S:init() self.inside = 0 end
      function S.command:enter() self.inside = self.inside + 1 end
      function S.command:leave()
        self.inside = self.inside - (BUG and 2 or 1)
      end
      service.invariant(S, "count", function(self) return self.inside >= 0 end)
      return S]], [[
      return require("raft").scenario { machine = "machine.lua",
        run = function(cluster)
          cluster:client():propose { "enter" }
          cluster:client():propose { "leave" }
        end }]], '"count" is broken')
  end)

  it("breaks the invariant that the first run broke", function()
    check([[
      local service = require "raft.service"
      local S = service.new()
      function S:init() self.seen, self.clients, self.calls = {}, 0, 0 end
      function S.command:see(client)
        if not self.seen[client] then self.clients = self.clients + 1 end
        self.seen[client], self.calls = true, self.calls + 1
      end
      service.invariant(S, "few clients", function(self)
        return not BUG or self.clients < 2
      end)
      service.invariant(S, "few calls", function(self)
        return not BUG or self.calls < 4
      end)
      return S]], [[
      local workload = { judge = function() return true end }
      function workload:client(cluster, process)
        local client, history = cluster:client(), cluster:history()
        for _ = 1, 4 do
          local op = history:invoke(process, "see", nil, nil, cluster:now())
          history:ok(op, client:propose { "see", process }, cluster:now())
          cluster:sleep "200ms"
        end
      end
      return require("raft").scenario { machine = "machine.lua",
        accept = { "no_read", "blind_judge" }, -- the invariants are the check
        workload = workload, duration = "1s" }]], '"few clients" is broken')
  end)

  it("fails with the words of the first failure", function()
    check(ANSWERS, [[
      local workload = {}
      function workload:client(cluster, process)
        local client, history = cluster:client(), cluster:history()
        local op = history:invoke(process, "ask", nil, nil, cluster:now())
        history:ok(op, client:propose(1), cluster:now())
      end
      function workload:judge(history)
        local operations = history.operations
        if #operations < 3 then return nil, "too few calls" end
        return operations[1].output == "right", "a wrong answer"
      end
      return require("raft").scenario { machine = "machine.lua",
        workload = workload, duration = "1s" }]], "a wrong answer")
  end)
end)
