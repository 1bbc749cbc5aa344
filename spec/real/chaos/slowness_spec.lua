-- SPDX-License-Identifier: MIT
--
-- Real members of a scenario detect slowness, as those of users do.

local Runs = require "spec.real.chaos_runs"

local SCENARIO = [[
return raft.scenario { members = 3, machine = "raft.kv",
run = function(cluster)
  ready(cluster)
  local client, id = client_of(cluster), cluster:await_leader()
  cluster:disk(id, { slow = "500ms" })
  local function has_left()
    return cluster:status(id).slow and cluster:await_leader() ~= id
  end
  for _ = 1, 60 do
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
  it("hands over", function ()
    local runs = Runs.new()
    finally(function () runs:close() end)
    local code, said = runs:run(runs:scenario("slow", SCENARIO))
    assert.equal(0, code, said)
    assert.matches("handed over for its", said)
  end)
end)
