-- SPDX-License-Identifier: MIT
--
-- Which signals the holder of luaraft lock passes on, by where they arrive.

local Relay = require "raft.internal.cli.client.lock.relay"
local core = require "raft.core"
local process_tree = require "raft.internal.cli.client.lock.process_tree"

local TERM = core.posix.TERM

-- Returns the decision on a TERM that arrived at these places a minute ago.
local function decision(places)
  local relay = Relay.new {}
  places.time = core.now() - 60 * 1000 * 1000
  relay.arrivals[TERM] = places
  local due = relay:take { pid = core.posix.getpid() }
  assert.same({}, relay.arrivals) -- or the lock would never be released
  return due[TERM]
end

describe("the relay of luaraft lock", function ()
  it("does not wait for ever for the front's report", function ()
    assert.equal("all", decision { holder = true, probe = true })
  end)

  it("ignores a signal for the witness alone, as from pkill cat", function ()
    assert.is_nil(decision { probe = true })
  end)

  it("signals a command that has left the unit", function ()
    local read = process_tree.read
    finally(function () process_tree.read = read end)
    function process_tree.read(pid)
      return "the cgroup of " .. pid
    end
    assert.equal("signal", decision { holder = true, probe = true })
  end)
end)
