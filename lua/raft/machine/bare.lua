-- SPDX-License-Identifier: MIT
--
-- bare.lua - opens a machine without a member. Every tool that runs a machine
-- by itself does so here, and thus with a limit that ends an endless loop.

local advice = require "raft.machine.advice"
local core = require "raft.core"

local bare = {}

-- The default limit for one call. An endless loop ends after a few seconds.
local INSTRUCTIONS = 2 ^ 30

---@class raft.machine.BareVersion
---@field code string as the log stores it
---@field number integer? default: 1

--- Opens a machine. The caller must close it.
---@param options table those of bindings/machine/versions/options.c. Without
--- 'machine', all code comes from 'version'.
---@param version raft.machine.BareVersion?
---@return raft.core.Machine? machine
---@return string? message
---@return string? code
function bare.open(options, version)
  local all = { instructions = INSTRUCTIONS, unversioned = not options.machine }
  for name, value in pairs(options) do
    all[name] = value
  end
  local machine, message, code
  if version then
    machine, message, code =
      core.machine_open(all, version.code, version.number)
  else
    machine, message, code = core.machine_open(all)
  end
  if not machine then
    return nil, advice.added_to(message), code
  end
  return machine
end

--- Opens a machine, reads one value from it, and closes it.
---@generic T
---@param options table as for bare.open
---@param version raft.machine.BareVersion?
---@param read fun(machine: raft.core.Machine): T
---@return T? value nil: the machine does not open
---@return string? message
---@return string? code
function bare.read(options, version, read)
  local machine, message, code = bare.open(options, version)
  if not machine then
    return nil, message, code
  end
  local value = read(machine)
  machine:close()
  return value
end

--- Returns the handlers of a machine that was opened with 'commands'.
---@param generator raft.core.Machine
---@return raft.machine.Description?
---@return string? message
function bare.describe(generator)
  local status, description = generator:query(true)
  if status == "ok" then
    return description
  end
  return nil, tostring(description)
end

--- Returns a machine's message without its subject, for a caller that names the
--- subject itself.
---@param message any
---@return string
function bare.reason(message)
  return (tostring(message):gsub("^machine: ", ""))
end

return bare
