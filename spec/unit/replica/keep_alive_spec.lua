-- SPDX-License-Identifier: MIT
--
-- Tests the keep-alives that a member sends to a client whose request is
-- pending.

local core = require "raft.core"
local harness = require "spec.support.harness"

local function counted(cluster)
  local counts = {}
  for _, answer in ipairs(harness.answers(cluster)) do
    local key = answer.connection .. " "
      .. (answer.method or answer.code or "result")
    counts[key] = (counts[key] or 0) + 1
  end
  return counts
end

describe("replica: keep-alives", function ()
  it("are sent while a request has no answer, to clients that want them",
    function ()
      local cluster = harness.new {}
      local plain = harness.client(cluster, 1, 1)
      local patient = harness.client(cluster, 1, 2)
      plain:greet()
      patient:greet { keep_alive_ms = 200 }
      cluster:run(1e6)
      assert.same({}, counted(cluster)) -- no request is pending
      cluster:hold_disk(1, true)
      plain:propose "x"
      patient:propose "y"
      cluster:run(2.05e6)
      assert.same({ ["2 alive"] = 10 }, counted(cluster))
      cluster:hold_disk(1, false)
      cluster:run(2e6)
      assert.same({ ["1 result"] = 1, ["2 result"] = 1 }, counted(cluster))
    end)

  it("come at once under overload, to clients that want them", function ()
    local cluster = harness.new {}
    local impatient = harness.client(cluster, harness.leader(cluster), 1)
    local plain = harness.client(cluster, 1, 2)
    local patient = harness.client(cluster, 1, 3)
    patient:greet { keep_alive_ms = 200 }
    cluster:set_command_us(1, 1e6)
    impatient:apply "0"
    cluster:hold_machine(1, true)
    local requests = {}
    for i = 1, 9 do
      requests[i] = impatient:propose "x"
    end
    cluster:run(1e6)
    for _, request in ipairs(requests) do
      local _, bytes = core.encode { 2, "cancel", { request } }
      assert(cluster:send(1, impatient.connection, bytes))
    end
    counted(cluster)
    plain:propose "y"
    patient:propose "z"
    assert.same({ ["3 alive"] = 1 }, counted(cluster))
  end)

  it("are sent every 50 ms at most", function ()
    local cluster = harness.new {}
    local client = harness.client(cluster, 1)
    client:greet { keep_alive_ms = 1 }
    cluster:hold_disk(1, true)
    client:propose "x"
    cluster:run(1.01e6)
    assert.same({ ["1 alive"] = 20 }, counted(cluster))
  end)

  it("stop when leadership is lost, so that session commands are resent",
    function ()
      local cluster = harness.new { members = 3 }
      local leader = harness.leader(cluster, 3)
      local client = harness.client(cluster, leader)
      local session = client:open_session()
      client:greet { keep_alive_ms = 100 }
      harness.cut_off(cluster, leader, true)
      client:propose("again", session, 1, 1)
      client:propose "once"
      harness.client(cluster, leader, 2):propose("plain", session, 2, 1)
      cluster:run(2e6)
      local counts = counted(cluster)
      assert.equal(1, counts["1 unknown"])
      assert.is_nil(counts["1 result"])
      -- The client on connection 2 did not request keep-alives, so it does not
      -- get the early answer "unknown".
      assert.is_nil(counts["2 unknown"])
      harness.cut_off(cluster, leader, false)
      cluster:run(2e6)
      -- The new leader has overwritten the entry of the command "once".
      assert.equal(1, counted(cluster)["1 unknown"])
      local total = 0
      for _, count in pairs(client:ask("status", {}).result.commands) do
        total = total + count
      end
      assert.equal(3, total) -- each command is counted once
    end)

  it("also stop for a retry that waits for its first attempt's entry",
    function ()
      local cluster = harness.new { members = 3 }
      local leader = harness.leader(cluster, 3)
      local plain = harness.client(cluster, leader, 1)
      local patient = harness.client(cluster, leader, 2)
      local session = plain:open_session()
      patient:greet { keep_alive_ms = 100 }
      harness.cut_off(cluster, leader, true)
      for _, client in ipairs { plain, plain, patient } do
        client:propose("again", session, 1, 1)
        cluster:run(1000) -- the first attempt becomes an entry
      end
      cluster:run(2e6)
      local counts = counted(cluster)
      assert.equal(1, counts["2 unknown"])
      assert.is_nil(counts["1 unknown"])
      harness.cut_off(cluster, leader, false)
      cluster:run(2e6)
      assert.same({ ["1 unknown"] = 2 }, counted(cluster))
    end)
end)
