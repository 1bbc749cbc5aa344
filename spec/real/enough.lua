-- SPDX-License-Identifier: MIT
--
-- enough.lua - ends the workload of a chaos run when a spec has its evidence,
-- and not after the scenario's duration, in which a busy computer may achieve
-- nothing. The run waits for these fields of 'wanted', in this order:
--
--   faults   so many faults have begun, by name: { kill = 2, any = 5 }
--   played   if true, the nemesis has returned, as nemesis.schedule does
--   calls    so many further calls have succeeded
--   history  this function of the history returns true
--
-- Scenarios load this file too (Runs:until_enough), so it needs no spec module.

local limits = require "raft.internal.support.user_code.limits"
local run = require "raft.internal.harness.scenario.run"

local enough = {}

local LIMIT_US = 120 * 1000 * 1000 -- for each wait

local missed -- what the last run did not get

local function await(cluster, what, holds)
  local ends = cluster:now() + LIMIT_US
  while not holds() do
    if cluster:now() > ends then
      -- An error would look like the failure that some specs expect.
      missed = "waited in vain for " .. what
      cluster:not_applicable(missed)
    end
    cluster:sleep "20ms"
  end
end

local function count_faults(cluster, name)
  local count = 0
  for _, band in ipairs(require("raft.nemesis").bands(cluster)) do
    if name == "any" or band.name:match "%S+" == name then
      count = count + 1
    end
  end
  return count
end

local function count_calls(cluster)
  local count = 0
  for _, operation in ipairs(cluster:history().operations) do
    if operation.outcome == "ok" then
      count = count + 1
    end
  end
  return count
end

--- Makes all further runs of this process wait for 'wanted'.
function enough.demand(wanted)
  missed = nil
  function run.await_end(cluster, _, nemesis)
    for name, count in pairs(wanted.faults or {}) do
      await(cluster, "faults: " .. name, function ()
        return count_faults(cluster, name) >= count
      end)
    end
    if wanted.played then
      await(cluster, "the nemesis", function () return nemesis:is_done() end)
    end
    local goal = count_calls(cluster) + (wanted.calls or 0)
    await(cluster, "calls", function () return count_calls(cluster) >= goal end)
    if wanted.history then
      await(cluster, "the history", function ()
        cluster:sleep "500ms" -- the clients wait while the function runs
        return limits.uncounted(function ()
          return wanted.history(cluster:history())
        end)
      end)
    end
    cluster:sleep "20ms" -- clients that sleep for less get one more turn
  end
end

--- Calls raft.chaos.run(scenario, options) for a run that waits for 'wanted'.
function enough.run(wanted, scenario, options)
  local usual = run.await_end
  enough.demand(wanted)
  local ok, result = pcall(require("raft.chaos").run, scenario, options)
  run.await_end = usual
  assert(ok, result)
  assert(not missed, missed)
  return result
end

return enough
