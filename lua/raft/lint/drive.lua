-- SPDX-License-Identifier: MIT
--
-- drive.lua - applies the same commands to several instances of a machine and
-- compares their results and states.
--
-- Three instances apply the commands side by side; lint/replay.lua later
-- replays them on new instances. Each test returns true, or nil after it has
-- set self.finding to the first difference.

local Watchers = require "raft.lint.watchers"
local bare = require "raft.machine.bare"
local core = require "raft.core"
local coverage = require "raft.coverage"
local explain = require "raft.lint.explain"
local json = require "raft.support.json"
local refusal = require "raft.support.refusal"
local shorten = require "raft.support.shorten"
local warnings = require "raft.sim.warnings"

---@class raft.lint.Drive
---@field path string the machine's file
---@field options raft.lint.Options
---@field opened integer how many instances were made
---@field handles raft.core.Machine[] instances that are open
---@field entries table[] the log; each entry has a 'command', and the 'index',
--- 'time', 'client' and 'random' value with which the command is applied
---@field results table[] results of the first instance, with which all others
--- are compared, by log index
---@field answers string[] 'results' encoded as strings, for comparison
---@field states (string|false)[] state hashes of the first instance, by log
--- index
---@field errors integer how many commands raised an error
---@field first_error { index: integer, text: string }?
---@field worst { instructions: integer, index: integer? } the most expensive
--- command
---@field has_second_result boolean? apply has returned two values
---@field is_atomic boolean?
---@field is_late boolean? the time limit has cut a test short
---@field watchers raft.lint.Watchers
---@field stateless boolean? the machine has neither digest() nor snapshot()
---@field takes_none boolean? the machine has no snapshots
---@field lines raft.coverage.File[] the hits of the closed instances
---@field finding table? the first problem, see raft.lint.Report
---@field cluster_commands integer? see raft.lint.Report
local Drive = {}
Drive.__index = Drive

local MEMBERS = 3
-- A command that runs more Lua instructions than this counts as an endless
-- loop.
local INSTRUCTIONS_MAX = 10000000
local SLOW = 1000000 -- a command with more instructions is reported as slow
-- If more than this fraction of the commands fail, the lint fails, because too
-- little of the machine was tested.
local FAILING = 0.9

-- Errors that reveal a bug in the machine. Each row is { substring of the error
-- message, kind of finding, explanation }.
local MISTAKES = {
  { "attempt to yield", "yields", "apply yields: it must answer at once" },
  { "cannot be encoded", "unencodable", "an answer cannot be encoded" },
  { "index is NaN", "nan", "a key is not a number (nan)" },
}

---@param path string the machine's file
---@param options raft.lint.Options
---@return raft.lint.Drive
function Drive.new(path, options)
  return setmetatable({
    path = path, options = options, opened = 0, entries = {}, answers = {},
    states = {}, handles = {}, errors = 0, worst = { instructions = 0 },
    watchers = Watchers.new(), lines = {},
  }, Drive)
end

--- Returns the options for bare.open.
---@param number integer of the instance
---@return table
function Drive:machine_options(number)
  return {
    machine = self.path, sandbox = self.options.sandbox,
    options = self.options.machine_options,
    instructions = INSTRUCTIONS_MAX, memory = 256 * 1024 * 1024,
    unsteady = self.options.seed * 1000 + number,
    lines = true,
  }
end

--- Creates an instance of the machine. Without a sandbox, Lua's libraries are
-- made to behave differently in each instance, to expose nondeterminism
-- (machine/nondeterminism.lua).
---@param code string? makes it a stored version
---@param number integer? of that version
---@return raft.core.Machine? handle
---@return string? message
function Drive:open(code, number)
  self.opened = self.opened + 1
  local handle, message = bare.open(self:machine_options(self.opened),
    code and { code = code, number = number })
  if handle then
    self.handles[#self.handles + 1] = handle
  end
  return handle, message
end

--- Closes all instances, and adds up the lines that they have run.
function Drive:close()
  for _, handle in ipairs(self.handles) do
    coverage.add(self.lines, handle:lines())
    handle:close()
  end
  self.handles = {}
end

--- Formats a value as JSON, truncated to 120 bytes.
---@return string
function Drive.show(value)
  local ok, text = pcall(json.encode, value)
  text = ok and text or tostring(value)
  return #text > 120 and shorten.keep_first(text, 117) .. "..." or text
end

local function bytes_of(value)
  local _, bytes = assert(core.encode(value))
  return bytes
end

-- Converts a result to a string for comparison. The text of an error is
-- ignored.
local function answer_of(result)
  return result.status == "ok" and "ok" .. bytes_of(result.value)
    or result.status
end

-- Formats a result for an error message.
local function shown_answer(result)
  if result.status == "ok" then
    return Drive.show(result.value)
  end
  return "the error " .. Drive.show(result.value)
end

--- Records the problem that fails the lint, in self.finding.
---@param kind string "diverges", "halts", …
---@param text string
---@param index integer? index of the entry that shows the problem
---@return nil
function Drive:found(kind, text, index)
  local entry = index and self.entries[index]
  self.finding = { kind = kind, text = text, index = index,
                   command = entry and entry.command,
                   caller = entry and entry.client }
  return nil
end

--- Records a broken invariant as the problem.
---@param text string
---@param traceback string?
---@param index integer? of the latest command
---@return nil
function Drive:found_broken(text, traceback, index)
  self:found("invariant", text, index)
  self.finding.traceback = traceback
  return nil
end

--- Checks that a watched instance has not broken an invariant, nor run away.
---@param handle raft.core.Machine
---@param index integer of the latest command
---@return true? ok
function Drive:check_invariants(handle, index)
  local text, traceback = Watchers.broken(handle)
  if text then
    return self:found_broken(text, traceback, index)
  end
  text = warnings.runaway(handle:notes())
  if text then
    return self:found("runaway", text)
  end
  return true
end

-- ---- checking individual commands -------------------------------------------

-- If the command raised an error, counts it in self.errors. An error that is
-- listed in MISTAKES also fails the lint.
local function note_error(self, index, result)
  local _, code = refusal.of_service(result.value, result.status)
  if result.status == "ok" or code and code ~= "invalid" then
    return true
  end
  self.errors = self.errors + 1
  self.first_error = self.first_error
    or { index = index, text = tostring(result.value) }
  for _, row in ipairs(MISTAKES) do
    if tostring(result.value):find(row[1], 1, true) then
      return self:found(row[2], row[3] .. ": " .. tostring(result.value),
        index)
    end
  end
  return true
end

-- Keeps track of the command that took the most instructions, and of results
-- that the machine has dropped.
local function note_instructions(self, index, handle)
  local status = handle:status()
  local spent = status.instructions
  self.is_atomic = status.steps ~= nil
  self.has_second_result = self.has_second_result or status.has_second_result
  if spent > self.worst.instructions then
    self.worst = { instructions = spent, index = index }
  end
end

-- Applies one entry to one instance, and returns the result.
local function apply_one(self, handle, index)
  local results, message = handle:apply { self.entries[index] }
  if not results then
    return self:found("halts", message, index)
  end
  return results[1]
end

--- Returns the state hash of an instance after the entry 'index'.
---@param handle raft.core.Machine
---@param index integer
---@return string|false|nil hash false: the machine has no state hash; nil: a
--- problem, see self.finding
function Drive:state_of(handle, index)
  if self.stateless then
    return false
  end
  local hash, message, code = handle:digest()
  self.stateless = code == "no_method"
  if hash or self.stateless then
    return hash or false
  end
  return self:found("state", "after this command the state cannot be put into a"
    .. " snapshot: " .. bare.reason(message), index)
end

--- Compares a machine instance's result with that of the first instance, which
--- serves as the reference.
---@param index integer
---@param result table
---@param instance_name string for the message: "a replay"
---@return true? ok
function Drive:compare_result(index, result, instance_name)
  if answer_of(result) == self.answers[index] then
    return true
  end
  return self:found("diverges", ("%s answers differently: %s, not %s"):format(
    instance_name, shown_answer(result), shown_answer(self.results[index])),
    index)
end

-- Compares a machine instance's result and state with those of the first
-- instance, which serves as the reference.
local function compare(self, handle, first, index, result)
  if not self:compare_result(index, result, "another member") then
    return nil
  end
  local state = self:state_of(handle, index)
  if state == nil then
    return nil
  elseif state ~= self.states[index] then
    return self:found("diverges", "members answer alike, but their states"
      .. " differ" .. explain.states(handle, first, "apply"), index)
  end
  return true
end

local function apply_to_all(self, members, index)
  for number, handle in ipairs(members) do
    local result = apply_one(self, handle, index)
    if not (result and self:check_invariants(handle, index)) then
      return nil
    elseif number == 1 then
      note_instructions(self, index, handle)
      self.results[index] = result
      self.answers[index] = answer_of(result)
      self.states[index] = self:state_of(handle, index)
      if self.states[index] == nil or not note_error(self, index, result)
      then
        return nil
      end
    elseif not compare(self, handle, members[1], index, result) then
      return nil
    end
  end
  return true
end

-- Runs a query on one instance, and checks that the query does not change the
-- instance's state.
local function ask(self, commands, handle, index)
  local question = commands:reading(handle:notes()) or commands:question()
  local status, message = handle:query(question, { client = commands:caller() })
  if not status then
    return self:found("halts", "asked " .. Drive.show(question) .. ": "
      .. message, index)
  end
  commands:note_answer(status, message)
  local state = self:state_of(handle, index)
  if state ~= nil and state ~= self.states[index] then
    return self:found("query", "the question " .. Drive.show(question)
      .. " changed the state", index)
  end
  return state ~= nil
end

--- Applies random commands to three instances and compares the instances after
-- each command. The first instance also answers queries in between.
---@param commands raft.lint.Commands
---@param count integer
---@param has_time fun(): boolean false ends the test early
---@return true? ok
function Drive:members(commands, count, has_time)
  local members = {}
  self.results = {}
  for number = 1, MEMBERS do
    local handle, message = self:open()
    if not handle then
      return self:found("unusable", assert(message))
    end
    members[number] = handle
  end
  self.watchers:add(members[1])
  for index = 1, count do
    local command, message = commands:next()
    if message then
      return self:found("commands", "commands() raised: " .. message)
    end
    self.entries[index] = {
      index = index, time = 1700000000000000 + index * 1000,
      random = commands:random_bits(), command = command,
      client = commands:caller(),
    }
    if not apply_to_all(self, members, index) then
      return nil
    end
    if self.results[index].status == "ok" then
      commands:note(command, self.results[index].value,
        self.entries[index].client)
    end
    if index % 3 == 0 and not ask(self, commands, members[1], index) then
      return nil
    elseif not has_time() then
      break
    end
  end
  return true
end

--- Reports a problem if all commands failed, or if a command ran more than SLOW
--- instructions.
---@return true? ok
function Drive:check_commands()
  if #self.entries > 0 and self.errors == #self.entries then
    return self:found("unexercised", "every command fails; the first: "
      .. self.first_error.text .. "; give the machine a function"
      .. " commands(random)", self.first_error.index)
  elseif self.worst.instructions > SLOW then
    return self:found("slow", ("a command takes %.1f million %s"):format(
      self.worst.instructions / 1e6,
      self.is_atomic and "steps" or "instructions"), self.worst.index)
  end
  return true
end

--- Reports a problem if nearly all commands failed.
---@return true? ok
function Drive:check_failures()
  if self.errors > #self.entries * FAILING then
    return self:found("unexercised", ("%d of %d commands fail; the first: %s;"
      .. " give the machine a function commands(random) whose commands succeed")
      :format(self.errors, #self.entries, self.first_error.text),
      self.first_error.index)
  end
  return true
end

return Drive
