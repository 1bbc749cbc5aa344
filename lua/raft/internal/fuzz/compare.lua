-- SPDX-License-Identifier: MIT
--
-- compare.lua - the costly checks of a runner's log, on other instances.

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
