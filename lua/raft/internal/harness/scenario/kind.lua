-- SPDX-License-Identifier: MIT
--
-- kind.lua - finds out what a Lua file is, by loading it.

local files = require "raft.machine.files"
local scenario = require "raft.scenario"
local scenario_file = require "raft.internal.harness.scenario.file"
local subject = require "raft.machine.subject"

local kind = {}

--- A service is a machine too. "options" are those of raft.sim.run.
---@alias FileKind "scenario"|"machine"|"program"|"options"

local function has_function(value)
  for _, field in pairs(value) do
    if type(field) == "function" then
      return true
    end
  end
  return false
end

-- Loads a file as a member would, but does not call its new().
local function load_machine(machine, sandbox)
  local handle, message = subject.load { machine = machine, sandbox = sandbox }
  if not handle then
    return nil, message
  end
  handle:close()
  return "machine"
end

--- Says what a file is.
---@param path string
---@param sandbox boolean? false: a machine would run without the sandbox
---@param machine string? from subject.find, if the file was given as a module
---@return FileKind? kind nil: it does not load
---@return any loaded the scenario or the options; without a kind, the message
function kind.of(path, sandbox, machine)
  if not machine then
    machine = files.is_path(path) and path or "./" .. path
  end
  local loaded, message, needs_machine = scenario_file.load(path)
  if scenario.is(loaded) then
    return "scenario", loaded
  elseif loaded and not has_function(loaded) then
    return "options", loaded
  elseif loaded or needs_machine then
    local found, why = load_machine(machine, sandbox)
    if not found and needs_machine then
      why = scenario_file.blame_require(path) or why
    end
    return found, why
  elseif load_machine(machine, sandbox) then
    return "machine"
  elseif scenario_file.uses_node(path) then
    return "program"
  end
  return nil, message
end

return kind
