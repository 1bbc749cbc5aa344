-- SPDX-License-Identifier: MIT
--
-- A machine with rollback finishes a command that exceeds its memory.

local Rig = require "spec.services.rig"
local old_version = require "spec.support.old_version"
local workshop = require "spec.support.workshop"

local MIB = 1024 * 1024
local MEMORY = 8 * MIB

local SOURCE = [[
function S:init() self.files, self.samples = {}, {} end
function S.command:store(name, mebibytes)
  self.files[name] = name:rep(math.floor(mebibytes * 1024 * 1024 / #name))
  return true
end
function S.command:delete(name) self.files[name] = nil return true end
function S.command:record(count)
  local samples = self.samples
  for i = #samples + 1, #samples + count do samples[i] = i end
  return #samples
end
function S.query:size(name) return #(self.files[name] .. "!") - 1 end
function S.query:waste() return #("x"):rep(32 * 1024 * 1024) end
]]
-- With these limits, the credit is little more than its share of the memory.
local TIGHT = [[
local atomic = require "raft.atomic"
atomic.limit(2e5)
atomic.limit_strings(2 ^ 20)
]]

describe("the credit", function()
  local machines

  local function open(top, memory)
    local machine = assert(workshop.open(Rig.file_of(top .. SOURCE),
      { memory = memory or MEMORY, no_credit = false }))
    table.insert(machines, machine)
    return Rig.of(machine)
  end

  before_each(function()
    machines = {}
  end)
  after_each(function()
    for _, machine in ipairs(machines) do
      machine:close()
    end
  end)

  it("carries a state through queries, a restart and an upgrade", function()
    local rig, restarted = open "", open ""
    assert.is_true(rig:run("store", "a", 40))
    assert.equal(40 * MIB, rig:ask("size", "a"))
    assert(restarted:restore(rig))
    restarted:upgrade(SOURCE)
    assert.equal(40 * MIB, restarted:ask("size", "a"))
    assert.is_true(restarted:apply { command = { "delete", "a" }, full = true })
  end)

  -- Each of these closes the old state first, as the replay of a log does.
  local function prepare(rig, source, is_trial)
    local path = workshop.write(Rig.file_of(source))
    local code = old_version { machine = path }
    os.remove(path)
    return rig.machine:prepare { code = code, number = 2, index = 9,
      time = rig.time, closes_first = true, trial = is_trial }
  end

  it("carries a state through an upgrade that closes it first", function()
    local rig = open ""
    assert.is_true(rig:run("store", "a", 12))
    assert(prepare(rig, SOURCE, true))
  end)

  it("is for each replay of an upgrade, which may have had it", function()
    local source = SOURCE .. [[
      function S:migrate() self.files.a = ("a"):rep(32 * 1024 * 1024) end]]
    local _, _, code = prepare(open("", 24 * MIB), source, true)
    assert.equal("no_memory", code)
    assert(prepare(open("", 24 * MIB), source, false))
  end)

  it("lets a list double that takes three quarters #slow", function()
    local rig = open(TIGHT, 44 * MIB)
    repeat
      assert(rig:run("record", 4000))
    until rig.machine:status().bytes > 64 * MIB
  end)

  it("ends, so that a member with too little memory stops", function()
    local rig = open(TIGHT)
    local count = 0
    assert.error_matches(function()
      while count < 60 do
        assert(rig:run("store", ("x"):rep(1000) .. count, 1))
        count = count + 1
      end
    end, "needs more than its limit of 8388608 bytes")
    assert.is_true(count >= 20, count)
  end)

  it("is not taken for the garbage of long commands", function()
    local rig, long = open("", 24 * MIB), ("x"):rep(50000)
    for i = 1, 1000 do
      assert(rig:run("delete", long .. i))
    end
    assert.is_true(rig.machine:status().peak < 24 * MIB)
  end)

  it("is not for a query of a state that has room", function()
    local rig = open("", 24 * MIB)
    assert.is_true(rig:run("delete", "a"))
    assert.equal("no_memory", (select(3, rig.machine:query { "waste" })))
  end)

  it("is not for a machine without rollback", function()
    local rig = open(workshop.NO_ROLLBACK)
    assert.error_matches(function() rig:run("store", "a", 40) end, "its limit")
  end)
end)
