-- SPDX-License-Identifier: MIT
--
-- A sample of the table in spec/sim/evidence/saboteurs_spec.lua, for a program
-- and a driver under luaraft chaos.

local Runs = require "spec.real.chaos_runs"
local service = require "spec.real.flaws.service"
local user = require "spec.real.supervisor.user"

local PROGRAM = [[
import json, sys
flaw, data = sys.argv[1], {}
for message in map(json.loads, sys.stdin):
    body = message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "write" and flaw == "acknowledges no write":
        reply.update(type="error", code=13)
    elif body["type"] == "write" and flaw != "stores nothing":
        data[body["key"] ] = body["value"]
    elif body["type"] == "read" and body["key"] in data:
        reply["value"] = data[body["key"] ]
    elif body["type"] == "read":
        reply.update(type="error", code=20)
    print(json.dumps({"src": message["dest"], "dest": message["src"],
                      "body": reply}), flush=True)
]]

-- The nemesis never strikes on purpose: a mere nemesis must excuse nothing.
local SCENARIO = [[
return raft.scenario { program = { %q, "-S", "-c", %q, %q }, members = 1,
  duration = "2s", concurrency = 1, workload = raft.workload.register {},
  nemesis = raft.nemesis.pause { every = "10min" }, accept = { "idle_fault" } }
]]

local DRIVER = [[
local flaw, call = %q, driver.call
function driver.call(conn, command)
  if command[1] == "get" or flaw == "has no flaw" then
    return call(conn, command)
  elseif flaw == "acknowledges no write" then
    conn:fail "broken"
  end
  call(conn, { "get", command[2] })
end
]]

describe("a real saboteur #once", function()
  local runs

  before_each(function()
    runs = Runs.new()
  end)

  after_each(function()
    runs:close()
  end)

  for _, row in ipairs { { "has no flaw", 0, "failures: none" },
    { "stores nothing", 1, "not linearizable" },
    { "acknowledges no write", 3, "no write succeeded" },
  } do
    local flaw = row[1]

    local function check(path)
      local code, said = runs:run(path)
      assert.equal(row[2], code, said)
      assert.matches(row[3], said)
    end

    it("is judged as a program that " .. flaw, function()
      check(runs:until_enough({ calls = 40 }, "program",
        SCENARIO:format(user.PYTHON, PROGRAM, flaw)))
    end)

    it("is judged behind a driver that " .. flaw, function()
      check(service.scenario(runs, { members = 1, wanted = { calls = 30 },
        driver = DRIVER:format(flaw) }))
    end)
  end
end)
