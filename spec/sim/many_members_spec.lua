-- SPDX-License-Identifier: MIT
--
-- A program can have 30 members, and Raft only 15. Ids above 15 must survive
-- faults, recording, shrinking and saving.

local load = require("raft.scenario").load
local sim_command = require("spec.support.sim_command")

-- Each member sends numbers to the next one, and stores those that it gets.
local RING = [[
local node = ...
local count, sent, last = #node.peers + 1, 0, 0
local function send()
  sent = sent + 1
  node:send(node.id % count + 1, { type = "number", n = sent })
  node:after("send", "100ms", send)
end
if SENDS then node:after("send", "100ms", send) end
node:on("number", function(message)
  node:store(message.n)
  assert(LAX or message.n == last + 1, "a number is missing")
  last = message.n
end)
node:on("request", function(request) node:reply(request, node.id) end)
]]

local FAULTS = [[
local raft = require "raft"
local nemesis = raft.nemesis
local workload = {}
function workload:client(cluster)
  for id = 1, 30 do
    local client = cluster:client(id, { only = true, timeout = "50ms" })
    pcall(client.propose, client, "id")
  end
end
return raft.scenario { program = "ring.lua", members = 30,
  duration = "2s", concurrency = 1, workload = workload,
  sim_options = { loss = 50, duplicate = 50 },
  nemesis = nemesis.mix { nemesis.crash {}, nemesis.pause {},
    nemesis.partition {}, nemesis.partition { kind = "ring" },
    every = "100ms" } }
]]

local LOSSY = [[
return require("raft").scenario { program = "strict.lua",
  sim_options = { loss = 300 },
  run = function(cluster) cluster:sleep "1s" end }
]]

describe("more than 15 members", function()
  local command

  lazy_setup(function()
    command = sim_command.open()
    command:write("ring.lua", (RING:gsub("%u+", "true")))
    command:write("strict.lua",
      (RING:gsub("%u+", { SENDS = "node.id == 24", LAX = "false" })))
    command:write("lossy.lua", LOSSY)
    command:write("raft_kv.lua", (LOSSY:gsub('program = "strict.lua",', "")))
  end)

  lazy_teardown(function()
    command:close()
  end)

  it("of a program repeat their faults from a schedule", function()
    local scenario = load(command:write("faults.lua", FAULTS))
    local result = scenario:run { seed = 1, record = true, keep_steps = 500 }
    assert.is_nil(result.violation)
    local most = { from = 0, to = 0, member = 0 }
    for _, row in ipairs(result.schedule.schedule) do
      for field, id in pairs(most) do
        most[field] = math.max(id, tonumber(row[field]) or 0)
      end
    end
    assert.same({ from = 30, to = 30, member = 30 }, most)
    local again = scenario:of_schedule(result.schedule):run()
    assert.equal(assert(result.trace_hash), again.trace_hash)
  end)

  it("of a program give a shrunk failure that repeats", function()
    local code, out, err = command:sim "lossy.lua --members 25 --seeds 1..9"
    assert.equal(1, code, out .. err)
    local small = assert(out:match "shrunk to 1 of [^:]+: ([^%s;]+)", out)
    assert.matches('"drop", [^\n]*from = 24, to = 25', command:read(small))
    code, out, err = command:sim(small .. " --no-shrink")
    assert.equal(1, code, out .. err)
    assert.matches("a number is missing", out)
  end)

  it("are refused for Raft, simulated or real", function()
    for _, words in ipairs { "sim raft_kv.lua", "chaos raft_kv.lua",
        "sim --profile quiet" } do
      local code, _, err = command:shell("luaraft " .. words .. " --members 16")
      assert.equal(2, code, err)
      assert.matches("expected .*15.*, got 16", err)
    end
  end)
end)
