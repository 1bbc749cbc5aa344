-- SPDX-License-Identifier: MIT
--
-- subject.lua - the machine that a driven run (run.lua) tests.
--
-- A run may begin with an old version and upgrade to the new one, so the
-- generator of its calls changes on the way. A run also proves little if that
-- upgrade never happens, or if the machine refuses every command. This file
-- follows both, and makes such a run inconclusive.

local Commands = require "raft.internal.fuzz.generate.commands"
local core = require "raft.core"
local evidence = require "raft.internal.harness.scenario.evidence"
local outdated = require "raft.internal.fuzz.save.outdated"
local test_subject = require "raft.machine.subject"

---@class DriveSubject
---@field cluster Cluster
---@field options DriveOptions
---@field report DriveReport
---@field commands raft.fuzz.Commands of the active version
---@field earlier table[]? the latest successes, until the upgrade
---@field has_old_answers boolean? the generator has got those successes
---@field upgrade_failure string?
---@field failures integer commands that have failed since the last success
---@field last_failure string?
---@field success_time integer?
local Subject = {}
Subject.__index = Subject

local ATTEMPTS, EARLIER_MAX = 5, 200
-- Successes have ceased after this many failures in a row, if that is also this
-- many times the average distance between earlier successes.
local CEASED_MIN, CEASED_FACTOR = 50, 10

local function load(self, name)
  local versions = self.cluster.versions
  local machine = assert(test_subject.find(name, versions.dir))
  local commands = Commands.new(machine, { seed = 1,
    sandbox = self.options.sandbox,
    instructions = versions.machine.instructions,
    machine_options = self.options.machine_options })
  local report = self.report
  self.commands = commands
  report.is_guessed = not (commands.source or commands.handlers.is_declared)
  for _, handler in ipairs(commands.handlers.command) do
    report.handlers[handler.name] = report.handlers[handler.name] or 0
  end
end

---@param cluster Cluster
---@param options DriveOptions
---@return DriveSubject
function Subject.new(cluster, options)
  local self = setmetatable({ cluster = cluster, options = options,
    failures = 0, earlier = options.upgrade_from and {},
    report = { steps = {}, texts = {}, handlers = core.map {}, leapt_us = 0,
      counts = { commands = 0, succeeded = 0, declined = 0, questions = 0,
        answered = 0 } } }, Subject)
  load(self, options.upgrade_from or options.machine)
  return self
end

--- Returns the generator's next call.
---@return any value
---@return boolean? is_query
function Subject:draw()
  local value, message, is_query = self.commands:draw()
  if message and self.has_old_answers then -- it need not understand them
    self.has_old_answers = false
    self.commands:forget()
    return self:draw()
  elseif message then
    error("commands() raised: " .. message, 0)
  end
  return value, is_query
end

---@param command any
---@param result any
---@param caller string?
function Subject:count_success(command, result, caller)
  local counts, handlers = self.report.counts, self.report.handlers
  local handler = self.commands.handlers:find(command)
  counts.succeeded = counts.succeeded + 1
  if result == false then
    counts.declined = counts.declined + 1
  end
  if handler then
    handlers[handler.name] = handlers[handler.name] + 1
  end
  self.failures, self.success_time = 0, self.cluster:now()
  self.commands:note(command, result, caller)
  if self.earlier then
    table.insert(self.earlier, { command, result, caller })
    if #self.earlier > EARLIER_MAX then
      table.remove(self.earlier, 1)
    end
  end
end

---@param text string the command and its error
function Subject:count_failure(text)
  self.failures, self.last_failure = self.failures + 1, text
end

-- The new generator gets the old answers, so its calls reach the migrated data.
local function switch(self)
  local generator = self.commands.generator
  self.commands:close()
  load(self, self.options.machine)
  self.commands.generator = generator
  for _, success in ipairs(self.earlier or {}) do
    self.commands:note(success[1], success[2], success[3])
  end
  self.earlier, self.has_old_answers = nil, true
end

--- Upgrades to the new version, and tries again if a fault prevents that.
function Subject:upgrade()
  for _ = 1, ATTEMPTS do
    local ok, result = self.cluster:upgrade(self.options.machine,
      { timeout = "10s", variables = self.options.variables,
        renames = self.options.renames })
    if ok and result.number > 1 then
      return switch(self)
    elseif ok then
      self.upgrade_failure = "both versions have the same code"
      return
    end
    self.upgrade_failure = result
    self.cluster:sleep "1s"
  end
end

local function ceased_remark(self, seed)
  local counts = self.report.counts
  local before = counts.commands - self.failures
  if self.failures < CEASED_MIN or counts.succeeded == 0
     or self.failures < CEASED_FACTOR * before / counts.succeeded then
    return nil
  end
  return { kind = "ceased", key = "ceased", count = 0, is_guess = true,
    place = self.options.machine,
    text = ("in seed %.0f, no command has succeeded"
      .. " since %.3f s; the last of %d failures in a row: %s"):format(seed,
      self.success_time / 1e6, self.failures, self.last_failure) }
end

--- Adds the report to the result. A run is inconclusive without its upgrade, or
--- if no command of its random steps has succeeded, or if its saved calls are
--- out of date.
---@param result SimResult
---@param script raft.fuzz.Script
---@return Findings
function Subject:conclude(result, script)
  local counts = self.report.counts
  self.commands:close()
  result.driven = self.report
  self.report.remark = ceased_remark(self, result.seed)
  local problem, remark
  if result.ok then
    problem, remark = outdated.verdict(script, self.cluster.versions.machine)
  end
  if remark then
    self.report.remark = { kind = "refused", key = "refused", count = 0,
      place = self.options.machine, text = remark,
      is_guess = not script.is_early or self.options.expect ~= nil }
  end
  if problem then
    return { name = "outdated_calls", text = problem }
  elseif self.earlier then
    return { name = "no_upgrade",
      text = ("the upgrade to %s never took effect: %s"):format(
        self.options.machine, self.upgrade_failure or "no step asks for it") }
  elseif not self.options.steps and counts.succeeded == 0 then
    return { name = "no_command", text = ("none of %d commands succeeded, so"
      .. " nothing was tested%s; give the machine a function commands(random)"
      .. " whose commands succeed"):format(counts.commands,
      evidence.commonest(self.cluster.errors)) }
  end
end

return Subject
