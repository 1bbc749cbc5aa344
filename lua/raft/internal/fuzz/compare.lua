-- SPDX-License-Identifier: MIT
--
-- compare.lua - the costly checks of a runner's log, on other instances.
--
-- One instance cannot show that members would disagree, so the log is applied
-- to further ones: to new instances (compare/replicas.lua), to instances that
-- are restored from a snapshot (restore.lua), and to one that is upgraded to
-- its own code (migration.lua). The last two need snapshots, and the last also
-- a sandbox. The first failure ends the comparisons.

local Replicas = require "raft.internal.fuzz.compare.replicas"
local migration = require "raft.internal.fuzz.compare.migration"
local restore = require "raft.internal.fuzz.compare.restore"

local compare = {}

local function test(runner, replicas)
  replicas:test()
  runner.has_snapshots = restore.test(replicas)
  if runner.has_snapshots and runner.options.sandbox then
    migration.test(replicas)
  end
end

---@param runner raft.fuzz.Runner
---@return raft.fuzz.Failure?
function compare.all(runner)
  local replicas = Replicas.new(runner)
  local ok, failure = pcall(test, runner, replicas)
  replicas:close()
  if not ok and type(failure) ~= "table" then
    error(failure, 0)
  end
  return failure
end

return compare
