-- SPDX-License-Identifier: MIT
--
-- Only the leader's memory decides whether a command may add to the state, and
-- all members obey the mark in its entry.

local helper = require "spec.support.helper"
local random_numbers = require "raft.internal.support.random"
local sim = require "raft.sim"
local workshop = require "spec.support.workshop"

local SECOND = 1000000

local SOURCE = [[
local S = require("raft.service").new()
function S:init() self.seats, self.files = {}, {} end
function S.command:book(seat)
  self.seats[seat] = { seat }
  self:after("300ms", "remind", seat)
  return true
end
function S.command:store(name)
  self.files[name] = ("x"):rep(500000) .. name
  return true
end
function S.command:discard(name)
  self.files[name], self.last = nil, { discarded = name }
  return true
end
function S.query:has(name) return self.files[name] ~= nil end
function S.command:cancel(seat) self.seats[seat] = nil return true end
function S.timer:remind(seat)
  if self.seats[seat] then self.seats[seat].is_reminded = true end
end
function S.query:seats() return self.seats end
return S]]

describe("sim: a full memory", function ()
  local path, cluster, client

  local function open(options, memory)
    options.members, options.calm_us = 3, 0
    cluster = sim.of(sim.open(sim.read_options(options, 1),
      { machine = path, memory = memory, memory_step = memory }), 3)
    cluster:start_all()
    client = cluster:client()
  end

  -- Returns the result, or the code of a refusal.
  local function call(method, ...)
    client[method](client, { ... })
    local done = assert(client:wait(), "no answer")
    if done.ok then
      return done.result
    end
    return assert(done.message:match "^refused%((%a+)%)", done.message)
  end

  lazy_setup(function () path = workshop.write(SOURCE) end)
  lazy_teardown(function () os.remove(path) end)
  after_each(function ()
    assert.is_nil(cluster:result().violation)
    cluster:close()
  end)

  it("counts only on the leader", function ()
    open { seed = 1 }
    local leader = cluster:await_leader()
    local heir = cluster:others(leader)[1]
    cluster:fill_memory(heir, "on")
    assert.is_true(call("propose", "book", "a"))
    cluster:transfer(leader, heir)
    assert(cluster:run_until(function ()
      return cluster:leader() == heir
    end, 5 * SECOND))
    assert.equal("full", call("propose", "book", "b"))
    cluster:run_for(3 * SECOND)
    assert.same({ a = { "a" } }, call("query", "seats"))
    assert.is_true(call("propose", "cancel", "a"))
    cluster:fill_memory(heir, "off")
    assert.is_true(call("propose", "book", "b"))
  end)

  -- The members have 4, 6 and 8 MiB, and each burst stores 10 MB.
  it("carries unequal members through bursts and restarts #slow", function ()
    for seed in helper.seeds(helper.full and 20 or 2) do
      if cluster then
        cluster:close()
      end
      open({ seed = seed }, 2 * 1024 * 1024)
      local random, outcomes = random_numbers.new(seed), {}
      local function fill(state)
        for id = 1, 3 do
          cluster:fill_memory(id, state)
        end
      end
      local clients = {}
      for name = 1, 20 do
        clients[name] = cluster:client()
      end
      for _ = 1, 3 do
        fill "off"
        for name, sender in ipairs(clients) do
          sender:propose { "store", name }
        end
        assert(clients[1]:wait().ok)
        fill "on"
        local stored = { true }
        for name = 2, #clients do
          stored[name] = assert(clients[name]:wait()).ok or false
        end
        outcomes[call("propose", "store", 0)] = true
        local id = random:number(3)
        if random:number(2) == 1 then
          cluster:snapshot(id)
          cluster:run_for(SECOND)
        end
        cluster:crash(id)
        cluster:start(id)
        fill "on"
        for name, is_stored in ipairs(stored) do
          assert.equal(is_stored, call("query", "has", name))
          assert.is_true(call("propose", "discard", name))
        end
      end
      cluster:run_for(5 * SECOND)
      assert.same({ full = true }, outcomes)
      for id = 2, 3 do
        assert.equal(cluster:status(1).result_hash,
          assert(cluster:status(id).result_hash))
      end
      assert.is_nil(cluster:result().violation)
    end
  end)

  it("leaves all members with what the clients were told", function ()
    for seed in helper.seeds(helper.full and 40 or 2) do
      if cluster then
        cluster:close()
      end
      open { seed = seed }
      local random, booked, outcomes = random_numbers.new(seed), {}, {}
      for step = 1, 40 do
        local id = random:number(3)
        if step % 5 == 0 then
          for each = 1, 3 do
            local is_full = step % 15 == 0 or step % 15 == 5 and each == id
            cluster:fill_memory(each, is_full and "on" or "off")
          end
        end
        local fault = ({ "crash", "kill", "snapshot" })[random:number(8)]
        if fault then
          cluster[fault](cluster, id)
        end
        if fault == "crash" or fault == "kill" then
          cluster:start(id)
        end
        local outcome = call("propose", "book", "s" .. step)
        outcomes[outcome], booked["s" .. step] = true, outcome == true or nil
        if step % 3 == 0 then
          local seat = "s" .. random:number(step)
          assert.is_true(call("propose", "cancel", seat))
          booked[seat] = nil
        end
      end
      for id = 1, 3 do
        cluster:fill_memory(id, "off")
      end
      cluster:run_for(5 * SECOND)
      for seat in pairs(booked) do
        booked[seat] = { seat, is_reminded = true }
      end
      assert.same({ [true] = true, full = true }, outcomes)
      assert.same(booked, call("query", "seats"))
      for id = 2, 3 do
        assert.equal(cluster:status(1).result_hash,
          assert(cluster:status(id).result_hash))
      end
      assert.is_nil(cluster:result().violation)
    end
  end)
end)
