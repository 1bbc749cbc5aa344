-- SPDX-License-Identifier: MIT
--
-- Real members of a scenario detect slowness only with the defaults of 1.6.

local Runs = require "spec.real.chaos_runs"

local SCENARIO = [[
return raft.scenario { members = 3, machine = "raft.kv", %s
run = function(cluster)
  ready(cluster)
  local client, id = client_of(cluster), cluster:await_leader()
  cluster:disk(id, { slow = "500ms" })
  local function has_left()
    return cluster:status(id).slow and cluster:await_leader() ~= id
  end
  for _ = 1, %d do
    client:try("propose", { "set", "x", 1 })
    cluster:sleep "100ms"
    if has_left() then
      print("handed over for its " .. cluster:status(id).slow)
      break
    end
  end
  cluster:heal_all()
end }
]]

describe("a slow leader in luaraft chaos #once #all", function ()
  local function output(options, writes)
    local runs = Runs.new()
    finally(function () runs:close() end)
    local code, said = runs:run(runs:scenario("slow",
      SCENARIO:format(options, writes)))
    assert.equal(0, code, said)
    return said
  end

  it("hands over with the defaults of 1.6", function ()
    assert.matches("handed over for its", output('defaults = "1.6",', 60))
  end)

  it("stays without them", function ()
    assert.not_matches("handed over", output("", 8))
  end)
end)
