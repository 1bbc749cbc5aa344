-- SPDX-License-Identifier: MIT
--
-- Invalid timings and limits are rejected before anything starts. The error
-- names the option, its bound and the given value.

local bounds = require "raft.internal.member.node.limits"
local core = require "raft.core"
local raft = require "raft"

-- Asserts that fn raises an error that contains 'text' and points to this file.
local function refuses(text, fn, ...)
  local function call(...)
    local result = fn(...)
    return result
  end
  local ok, message = pcall(call, ...)
  assert.is_false(ok)
  assert.truthy(message:find("bounds_spec.lua:%d+: "), message)
  assert.truthy(message:find(text, 1, true), message)
end

local function node(given)
  given.dir, given.machine = "nowhere", "raft.kv"
  local made = raft.node(given)
  return made
end

describe("raft.node: timings", function ()
  it("must be in a ratio that allows elections", function ()
    refuses("raft.node: option heartbeat: expected less than election_timeout "
      .. "(250ms), got 300ms", node, { heartbeat = "300ms" })
    refuses("raft.node: option election_timeout: expected more than heartbeat "
      .. "(50ms), got 50ms", node, { election_timeout = "50ms" })
    refuses("raft.node: option check_quorum: expected at least "
      .. "election_timeout (2s), got 1999ms", node,
      { election_timeout = "2s", check_quorum = "1999ms" })
  end)

  it("are between 1ms and 1h", function ()
    for name in pairs(bounds.TIMINGS) do
      if name ~= "idle_after" then
        refuses("raft.node: option " .. name .. ": expected a duration of at "
          .. 'least 1ms, got the string "0s"', node, { [name] = "0s" })
      end
      refuses("option " .. name .. ": expected a duration of at most 1h, got "
        .. 'the string "2h"', node, { [name] = "2h" })
    end
  end)

  it("turn idling off if one is given, unless it is idle_after", function ()
    local function idle_after(o)
      bounds.check_timings(o, 1)
      return o.idle_after
    end
    assert.equal(5000000, idle_after {})
    assert.equal(0, idle_after { idle_after = 0 })
    assert.is_nil(idle_after { election_timeout = 100000 })
    assert.equal(7, idle_after { heartbeat = 1000, idle_after = 7 })
  end)

  it("a longer election timeout needs no check_quorum", function ()
    local o = { election_timeout = 1000000 }
    bounds.check_timings(o, 1)
    assert.equal(2000000, o.check_quorum)
    o = {}
    bounds.check_timings(o, 1)
    assert.equal(500000, o.check_quorum)
  end)

  it("take their defaults from the engine", function ()
    local engine = core.timings
    finally(function ()
      core.timings = engine
    end)
    assert.same({ name = "election_us", default = 250000 },
      engine.election_timeout)
    core.timings = { heartbeat = { default = 10 },
      election_timeout = { default = 20 }, check_quorum = { default = 70 } }
    local o = {}
    bounds.check_timings(o, 1)
    assert.equal(70, o.check_quorum)
  end)
end)

describe("raft.node and raft.init: limits", function ()
  it("all have bounds", function ()
    for _, limit in ipairs(core.limits) do
      local name = bounds.public_name(limit)
      if name ~= "query_time" then -- there, 0 means no limit
        refuses("raft.node: limits: option " .. name .. ": expected a",
          node, { limits = { [name] = limit.unit == "microseconds"
            and "0s" or 0 } })
      end
      refuses("raft.node: limits: option " .. name .. ": expected a",
        node, { limits = { [name] = limit.unit == "microseconds"
          and (limit.name == "key_expire_us" and "721h" or "2h")
          or (limit.name == "snapshot_bytes"
            or limit.name == "http_unread_bytes") and 2 ^ 41 or 2 ^ 31 } })
    end
  end)

  it("name the bound and the given value in errors", function ()
    refuses("limits: option entry_bytes: expected a size of at least 1KiB, "
      .. "got the number 1", node, { limits = { entry_bytes = 1 } })
    refuses("limits: option reads: expected an integer from 1 to 1000000,"
      .. " got the number 0", node, { limits = { reads = 0 } })
    refuses("raft.init: limits: option segment_bytes: expected a size of at "
      .. "most 1GiB", raft.init, { id = 1, dir = "nowhere",
      members = { "127.0.0.1:7101" }, limits = { segment_bytes = "2GiB" } })
  end)

  it("allow a log of many GiB between snapshots", function ()
    assert.same({ snapshot_bytes = 2 ^ 40 },
      bounds.limits("raft.node", { snapshot_bytes = "1024GiB" }, 1))
  end)

  it("refuse a duration without a unit, however large", function ()
    for _, number in ipairs { 3600, 3600000000 } do
      refuses('raft.node: limits: option key_expire: expected a duration such'
        .. ' as "150ms"', node, { limits = { key_expire = number } })
      assert.matches("^key_expire: expected a duration such as",
        (select(2, bounds.plain_limits { key_expire = number })))
    end
    assert.same({}, bounds.limits("f", { query_time = 0 }, 1))
  end)

  it("accept human-readable values", function ()
    assert.same({ entry_bytes = 65536, sync_stall_us = 2000000, reads = 3 },
      bounds.limits("raft.node", { entry_bytes = "64KiB",
        sync_stall = "2s", reads = 3 }, 1))
    assert.same({ close_us = 5000 }, bounds.limits("f", { close = "5ms" }, 1))
  end)
end)

describe("raft.join", function ()
  it("takes limits, as raft.init does", function ()
    local ask = stub(core, "ask", function (_, method)
      return method == "status" and { used = 3 } or "entry"
    end)
    local join = stub(core, "node_join", nil, "not now", "busy")
    finally(function ()
      ask:revert()
      join:revert()
    end)
    raft.join { id = 4, dir = "d", to = { "127.0.0.1:1" },
      limits = { segment_bytes = "64KiB" } }
    assert.same({ segment_bytes = 65536 }, join.calls[1].vals[1].limits)
  end)
end)

describe("the simulator's limits of time", function ()
  it("have a member's names, and those of saved failures", function ()
    assert.same({ close_us = 2e6 }, bounds.plain_limits { close = "2s" })
    assert.same({ close_us = 2e6 }, bounds.plain_limits { close_us = 2e6 })
    assert.is_nil((bounds.plain_limits { close = "2s", close_us = 1 }))
  end)

  it("reach the real members of luaraft chaos", function ()
    local member = require("raft.internal.chaos.translate").member(
      { seed = 1, limits = { close_us = 2e6 } }, {}, {})
    assert.equal(2e6, bounds.limits("f", member.limits, 1).close_us)
  end)
end)
