-- SPDX-License-Identifier: MIT
--
-- brief_lint.lua - lint with a shorter run of its cluster, and fewer
-- repetitions of commands. No option shortens these two tests, and they take
-- most of the time of a small run.

local constants = require "spec.support.constants"
local helper = require "spec.support.helper"
local lint = require "raft.lint"

local brief_lint = {}

--- Calls lint.run.
---@param options raft.lint.Options
---@return raft.lint.Report
function brief_lint.run(options)
  if helper.full then
    return assert(lint.run(options))
  end
  local restore_cluster = constants.lower("raft.internal.fuzz.lint.tests",
    "CLUSTER_COMMANDS", 60, 8)
  local restore_repeats = constants.lower("raft.internal.fuzz.lint.strategies",
    "REPEATS", 40, 10)
  local ok, report, message = pcall(lint.run, options)
  restore_cluster()
  restore_repeats()
  assert(ok, report)
  return assert(report, message)
end

return brief_lint
