-- SPDX-License-Identifier: MIT
--
-- Tests the limit on the durations that the wall clock measures.

local Rig = require "spec.services.rig"
local core = require "raft.core"

describe("a duration that ends after the last possible time", function()
  local function calls_with(duration)
    return { [{ "put", "mail", 1, { delay = duration } }] = "delay",
      [{ "put_many", "mail", { 1 }, { delay = duration } }] = "delay",
      [{ "set", "k", 1, duration }] = "ttl",
      [{ "transact", { set = { k = 1 }, ttl = duration } }] = "ttl" }
  end

  local function apply(options, command)
    options.machine = "raft.services"
    local machine = assert(core.machine_open(options))
    local result = machine:apply {
      { index = 1, time = Rig.of(machine).time, command = command } }[1]
    machine:close()
    return result
  end

  it("is refused with its option and that time", function()
    for _, duration in ipairs { "36500d", "99999d" } do
      for command, option in pairs(calls_with(duration)) do
        assert.equal(("refused(invalid): expected a %s that ends before 17"
          .. ' September 2112, got "%s"'):format(option, duration),
          apply({}, command).value)
      end
    end
    for command in pairs(calls_with "32000d") do
      assert.equal("ok", apply({}, command).status)
    end
  end)

  it("is not called no integer where a user's handler passes it on", function()
    local rig = assert(Rig.new [[function S.timer:ring() end
      function S.command:set() self:at(self:time "36500d", "ring") end]])
    assert.matches("expected an integer below 2^52 as the time",
      rig.machine:apply { { index = 1, time = rig.time, command = { "set" } } }
        [1].value, 1, true)
    rig.machine:close()
  end)

  it("keeps its message in a log without a version", function()
    for command in pairs(calls_with "36500d") do
      assert.matches("expected an integer as the",
        apply({ unversioned = true, semantics = 9 }, command).value)
    end
  end)
end)
