-- SPDX-License-Identifier: MIT
--
-- subject.lua - finds, loads and describes the machine under test, for lint,
-- sim, chaos and raft.unit. The loader and its messages are those of a member.

local bare = require "raft.machine.bare"
local core = require "raft.core"
local files = require "raft.machine.files"

local subject = {}

local GENERATOR_INSTRUCTIONS = 10000000
-- The default of entry_bytes, less WIRE_ENTRY_HEAD and WIRE_VERSION_ENVELOPE.
local CODE_BYTES = 1024 * 1024 - 80 - 64

---@class raft.machine.Subject
---@field machine string from subject.find
---@field options any? for the machine's new()
---@field sandbox boolean?
---@field instructions integer?

-- Only its name tells the loader where the package of a module begins.
local function is_in_package(name, path)
  if not name:find(".", 1, true) and not path:find "/init%.lua$" then
    return false
  end
  local served = files.search(name, package.path)
  return served ~= nil
    and select(2, core.file_look(served)) == select(2, core.file_look(path))
end

--- Finds a machine.
---@param name string a module name, or the path of a Lua file
---@param folder string? where to look first, with a slash at the end
---@return string? machine what a member gets as its option 'machine'
---@return string path of the main file; on failure: the error message
function subject.find(name, folder)
  local templates = package.path
  if folder and name:find "%.lua$" and name:sub(1, 1) ~= "/" then
    name = files.find(folder .. name, templates) or name
  elseif folder then
    templates = files.escape(folder) .. "?.lua;" .. templates
  end
  local path, message = files.find(name, templates)
  if not path then
    return nil, message --[[@as string]]
  elseif name:find "^raft%." or is_in_package(name, path) then
    return name, path
  end
  return path, path
end

--- Loads the files of a machine without calling its new(). The caller must
--- close the result, which answers the requests of machine/generator.lua.
---@param given raft.machine.Subject
---@return raft.core.Machine? generator
---@return string? message
function subject.load(given)
  local generator, message = bare.open { machine = given.machine,
    sandbox = given.sandbox, commands = true,
    instructions = math.max(given.instructions or 0, GENERATOR_INSTRUCTIONS) }
  return generator, message
end

--- Lists the handlers of a machine.
---@param given raft.machine.Subject
---@return raft.machine.Description? description
---@return string? message
function subject.describe(given)
  local generator, message = bare.open { machine = given.machine,
    sandbox = given.sandbox, commands = true }
  if not generator then
    return nil, message
  end
  local description, problem = bare.describe(generator)
  generator:close()
  return description, problem
end

--- Lists the strings that a machine knows; none if they exceed its limits.
---@param given raft.machine.Subject
---@return raft.machine.Constants
function subject.constants(given)
  local generator, status, found = subject.load(given), nil, nil
  if generator then
    status, found = generator:query "constants"
    generator:close()
  end
  return status == "ok" and found or { strings = {}, fields = {} }
end

--- Explains why a cluster with the default limits cannot store a machine.
---@param given raft.machine.Subject
---@return string? message nil: the code fits, or does not load
function subject.size_problem(given)
  local code = bare.read({ machine = given.machine, options = given.options,
    sandbox = given.sandbox, describes = true }, nil, function(handle)
    return handle:code()
  end)
  if code and #code > CODE_BYTES then
    return ("the machine's code has %d bytes, and the limit entry_bytes allows"
      .. " %d"):format(#code, CODE_BYTES)
  end
  return nil
end

return subject
