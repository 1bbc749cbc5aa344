-- SPDX-License-Identifier: MIT
--
-- Tests how long admin commands try a silent address, with a mock clock.

local command_line = require "spec.support.command_line"
local core = require "raft.core"
local raft = require "raft"

describe("an admin command", function ()
  local real = { ask = core.ask, now = core.now, poll = core.poll }
  local seconds, changes

  before_each(function ()
    seconds, changes = 0, 0
    core.now = function () return seconds * 1e6 end
    core.poll = function () seconds = seconds + 0.25 end
    core.ask = function (at, method, _, timeout_us)
      if at == "refused:1" then
        return nil, "connection refused", "unreachable"
      elseif at == "denied:1" then
        return nil, "bad certificate", "denied"
      elseif at == "silent:1" or seconds < 20 then
        seconds = seconds + timeout_us / 1e6
        return nil, "no response", "unreachable"
      elseif method == "members" then
        return { id = 1, leader = seconds < 22 and 0 or 1, members = {} }
      end
      changes = changes + 1
      return {}
    end
  end)

  after_each(function ()
    core.ask, core.now, core.poll = real.ask, real.now, real.poll
  end)

  for line, expected in pairs {
    ["members --to silent:1 --timeout 29s"] = 29,
    ["members --to silent:1 --timeout 29s --remove 3"] = 29,
    ["members --to refused:1,silent:1 --timeout 29s --voters 1"] = 29,
    ["erase-history --to silent:1 --timeout 29s"] = 29,
    ["upgrade raft.kv --to silent:1 --timeout 29s"] = 29,
    ["members --to silent:1 --priorities 1=200"] = 2,
    ["erase-history --to silent:1"] = 2,
    ["members --to denied:1,silent:1 --timeout 29s"] = 2,
    ["members --to refused:1 --timeout 29s"] = 0,
  } do
    it(("fails after %d s: %s"):format(expected, line), function ()
      local words = {}
      for word in line:gmatch "%S+" do
        table.insert(words, word)
      end
      assert.equal(1, (command_line.run(words, raft)))
      assert.near(expected, seconds, expected / 5)
    end)
  end

  it("makes its change once, after a silence and an election", function ()
    local admin = raft.admin { to = "late:1" }
    assert(admin:set { priorities = "1=200", timeout = "30s" })
    assert.equal(1, changes)
  end)
end)
