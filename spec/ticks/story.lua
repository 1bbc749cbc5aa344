-- SPDX-License-Identifier: MIT
--
-- story.lua - runs one simulated story with the lease of the manual.

local core = require "raft.core"
local raft = require "raft"

local story = { LEASE = "docs/examples/lease.lua", S = 1000 * 1000 }

--- Runs body(cluster, leader) in an idle cluster. Returns the name of the
--- violation if there is one, else what 'body' has returned; and the result.
--- 'given' has options of the scenario, 'limits' and 'lease'.
function story.run(body, given)
  given = given or {}
  local value
  local result = raft.scenario {
    machine = given.machine or story.LEASE, members = given.members,
    bug = given.bug, timeout = "3h", accept = given.accept,
    sim_options = { idle_after = "5s", limits = given.limits,
      lease = given.lease },
    run = function(cluster)
      cluster:await_leader()
      cluster:sleep "2s"
      value = body(cluster, cluster:await_leader())
    end,
  }:run { seed = given.seed or 1, record = given.record }
  if not result.ok then
    return result.violation and result.violation.name or result.unknown, result
  end
  return value, result
end

--- Asserts the outcome of a story, and in the build of scripts/bugs that it has
--- the outcome given.caught with the bug given.bug.
function story.check(expected, body, given)
  local assert, sound = require "luassert", {}
  for name, value in pairs(given or {}) do
    sound[name] = name ~= "bug" and value or nil
  end
  local got, result = story.run(body, sound)
  assert.same(expected, got, result.violation and result.violation.text)
  if given and given.bug and core.bugs[1] then
    assert.same(given.caught, (story.run(body, given)))
  end
end

--- Calls cluster[method] for every member.
function story.all(cluster, method, ...)
  for _, id in ipairs(cluster:members()) do
    cluster[method](cluster, id, ...)
  end
end

return story
