-- SPDX-License-Identifier: MIT
--
-- Tests the overload rule for callers that write through a follower. The
-- leader's machine serves 100 calls a second.

local Callers = require "spec.support.callers"
local Forwarding = require "spec.support.forwarding"
local harness = require "spec.support.harness"

describe("replica: too many commands through a follower", function ()
  local callers, cluster

  before_each(function ()
    callers = Callers.through_follower()
    cluster = callers.made
  end)

  local function overload()
    callers:add { rate = 300, patience = 0.5, leave = "hang_up" }
    callers:run(3)
  end

  local function answers_of(client)
    local found = {}
    cluster:settle()
    for _, answer in ipairs(harness.answers(cluster)) do
      if answer.connection == client.connection then
        found[#found + 1] = answer.method or answer.code
      end
    end
    return found
  end

  for _, leave in ipairs { "cancel", "hang_up", "end_of_file" } do
    it("are served at the machine's rate, with " .. leave, function ()
      local load = callers:add { rate = 200, patience = 1, leave = leave,
        client = leave == "cancel" and callers:connect() or nil }
      callers:run(4)
      callers:run(3)
      assert(load.good >= 270, load.good)
    end)
  end

  it("bring the hint, and the verdict on a cancelled command", function ()
    overload()
    local client = callers:connect()
    client:greet { keep_alive_ms = 10000 }
    local request = client:send("propose", { "work" })
    assert.same({ "alive" }, answers_of(client))
    Forwarding.notify(client, "cancel", { request })
    assert.same({ "overloaded" }, answers_of(client))
    assert.is_false(callers:status().overloaded) -- that is about its machine
  end)

  it("are dropped at the deadline of a caller that has left", function ()
    overload()
    for _, command in ipairs { "work dropped", "work kept" } do
      local client = callers:connect()
      client:send("propose", { command })
      if command == "work dropped" then
        cluster:cancel_after(callers.id, client.connection, 0)
      end
      cluster:hang_up(callers.id, client.connection)
    end
    cluster:settle()
    cluster:hold_machine(callers.busy, false)
    cluster:run(1e6)
    local applied = table.concat(harness.applied(cluster, callers.busy))
    assert.matches("kept", applied)
    assert.not_matches("dropped", applied)
  end)
end)
