-- SPDX-License-Identifier: MIT
--
-- Runs nemesis.tour on an application whose store is a driver's service.

local Cluster = require "spec.real.cluster"
local Runs = require "spec.real.chaos_runs"

local it_with_links = require("raft.internal.chaos.hosts").obstacle()
  and pending or it

-- The worker repeats jobs. It is correct here, since effects are idempotent.
local TEST = [[
local http = require "raft.chaos.driver.http"
local json = require "raft.chaos.driver.json"
local PYTHON, JOBS = "/usr/bin/python3", %q
local function call(conn, command)
  local _, body = http.request(conn, "GET", "/" .. table.concat(command, "/"))
  return (json.decode(body))
end
return raft.scenario { members = 1, concurrency = 1,
  driver = { call = call,
    ready = function(conn) return call(conn, { "list", "" }) ~= nil end,
    start = function(place)
      return { "env", "HOST=" .. place.host, "PORT=" .. place.port,
               PYTHON, JOBS, "queue" }
    end },
  apps = { worker = { PYTHON, JOBS, "worker" } },
  env = { QUEUE_ADDRESSES = "$STORE_ADDRESSES" },
  workload = raft.workload.exactly_once { quiet = "200ms", timeout = "60s",
    call = function(client, id) return client:try("propose", { "put", id }) end,
    effects = function(client)
      local state, ids, is_seen = client:query { "list", "" }, {}, {}
      for _, id in ipairs(state.effects) do
        if not is_seen[id] then table.insert(ids, id) end
        is_seen[id] = true
      end
      local pending = 0
      for _, id in ipairs(state.jobs) do
        if not is_seen[id] then pending = pending + 1 end
      end
      return ids, pending
    end },
  nemesis = raft.nemesis.tour { only = { "worker kill" } } }]]

describe("a tour on a driver #once #full", function()
  it_with_links("passes, and has no statistics of its own reads", function()
    local runs = Runs.new()
    finally(function() runs:close() end)
    local program = runs.dir .. "/jobs.py"
    Cluster.sh("cp spec/real/apps/jobs.py " .. program)
    local code, said = runs:run(runs:scenario("test", TEST:format(program)))
    assert.equal(0, code, said)
    assert.matches("\n  worker +ok\n", said)
    assert.matches("\n  put: %d+ ok", said)
    assert.not_matches("\n  list: ", said)
  end)
end)
