-- SPDX-License-Identifier: MIT
--
-- Tests the notification "pass", with which a client renews its locks.

local core = require "raft.core"
local harness = require "spec.support.harness"

describe("replica: a connection whose commands wait for the machine", function()
  local cluster, client

  local function notify(method, params)
    local _, bytes = core.encode { 2, method, params }
    assert(cluster:send(1, client.connection, bytes))
  end

  before_each(function()
    cluster = harness.new {}
    client = harness.client(cluster, harness.leader(cluster), 1)
    cluster:set_command_us(1, 1e6) -- the log takes one command at a time
    client:apply "0"
    cluster:hold_machine(1, true)
    client:propose "1"
    cluster:settle()
  end)

  it("lets only the command pass that it has named", function()
    local last = client:propose "a"
    notify("pass", { "malformed" })
    notify("pass", { last + 2 })
    client:propose "b"
    client:propose "renew"
    client:propose "c"
    cluster:hold_machine(1, false)
    cluster:run(1e6)
    assert.equal("0 1 renew a b c",
      table.concat(harness.applied(cluster, 1), " "))
  end)
end)
