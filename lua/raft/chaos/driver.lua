-- SPDX-License-Identifier: MIT
--
-- driver.lua - drivers, with which luaraft chaos tests services other than
-- luaraft, using the same scenarios:
--
--   return raft.scenario { driver = "redis", members = 3, … }
--
-- docs/reference/drivers.md describes all fields. This module finds a driver,
-- applies the scenario's changes to it, and returns it in one form, whichever
-- form it was written in (chaos/driver/bytes.lua). It also checks what the
-- driver's functions return, so that an error message can point to the faulty
-- one.

local bytes = require "raft.chaos.driver.bytes"
local fields = require "raft.chaos.driver.fields"
local messages = require "raft.internal.support.messages"
local source_file = require "raft.internal.support.user_code.source"
local shell = require "raft.internal.support.shell"
local system = require "raft.internal.support.system"

local driver = {}

local KNOWN = { "etcd", "postgres", "redis", "zookeeper" }

-- Returns the table that a name stands for, with all changes applied, and the
-- directory of the file that names its client program.
local function find(name, dir)
  if type(name) == "table" and not name.encode
     and (type(name[1]) == "string" or type(name[1]) == "table") then
    local base, base_dir = find(name[1], dir)
    return fields.extend(base, name), name.client and dir or base_dir
  elseif type(name) ~= "string" then
    return name, dir
  end
  for _, known in ipairs(KNOWN) do
    if known == name then
      return require("raft.chaos.driver." .. name)
    end
  end
  if not name:find("%.lua$") then
    local near = messages.nearest(name, KNOWN)
    error(('there is no driver "%s", %s'):format(name,
      near and ('did you mean "%s"?'):format(near)
        or "expected one of " .. table.concat(KNOWN, ", ") .. " or a file"), 0)
  end
  local path = name:sub(1, 1) == "/" and name or (dir or "") .. name
  local chunk, message = source_file.compile(path)
  local definition = (chunk or error(message, 0))()
  if type(definition) == "table" then
    return find(definition, path:match "^.*/")
  end
  return definition
end

local OF_BYTES = { "connect", "decode", "decode_role", "encode", "promote",
                   "role_request" }

local function speaks_bytes(definition)
  if definition.call == "client" then
    return false
  end
  for _, name in ipairs(OF_BYTES) do
    if definition.encode and bytes.is_own(definition, name) then
      return true
    end
  end
  return definition.call == nil
    and (definition.encode or definition.decode) ~= nil
end

local function check_functions(definition, called, names)
  for _, name in ipairs(names) do
    if type(definition[name]) ~= "function" then
      error(("driver %s: expected a function '%s', got %s"):format(called,
        name, messages.describe(definition[name])), 0)
    end
  end
end

local function of_bytes(definition, called)
  check_functions(definition, called, { "start", "encode", "decode" })
  if definition.role_request ~= nil
     and (type(definition.role_request) ~= "string"
       or type(definition.decode_role) ~= "function") then
    error(("driver %s: expected a string 'role_request' and a function"
      .. " 'decode_role'"):format(called), 0)
  end
  local loaded = fields.read(definition, called, true)
  loaded.call = bytes.call(loaded)
  loaded.leads = definition.role_request and bytes.leads(loaded) or loaded.leads
  loaded.appoint = definition.promote and bytes.appoint(loaded)
    or loaded.appoint
  return loaded
end

-- Debian installs many servers where only root's PATH finds them.
local function advice_on(binary, install)
  for _, dir in ipairs { "/usr/local/sbin", "/usr/sbin" } do
    if shell.run("test -x %s", dir .. "/" .. binary) then
      return ("; add %s to PATH"):format(dir)
    end
  end
  if type(install) == "string" then
    return "; " .. install
  end
  return ""
end

local function check_programs(loaded, called, install)
  for _, binary in ipairs(loaded.binaries or {}) do
    if not shell.run("command -v %s > /dev/null 2>&1", binary) then
      error(("driver %s: expected the program %s on PATH, got none%s"):format(
        called, binary, advice_on(binary, install)), 0)
    end
  end
  local missing = loaded.lacks and loaded.lacks()
  if missing then
    error(("driver %s: expected %s"):format(called, missing), 0)
  end
end

--- Says why this system cannot run a scenario's driver or application. Without
--- /proc, a fault would miss some of their processes and connections.
---@param options table the scenario's options
---@return string? message nil: it can, or the scenario has neither
function driver.refusal(options)
  if (options.driver or options.apps) and system.obstacle() then
    return "drivers and applications need Linux"
  end
end

--- Loads a driver. Raises a one-line error if the driver or one of its programs
--- is missing.
---@param name string|table the name of a built-in driver, a file that returns a
--- driver, a driver, or a table with one of these at index 1 and changes to it
---@param dir string? the directory in which a relative file name is looked
--- up, with a slash at the end
---@param has_apps boolean? then 'call' is optional, since they use the service
---@return table
function driver.load(name, dir, has_apps)
  local definition, client_dir = find(name, dir)
  local called = type(name) == "string" and name
    or type(definition) == "table" and definition.name or "of the scenario"
  local loaded
  if type(definition) ~= "table" then
    error(("driver %s: %s"):format(called,
      select(2, messages.expected("a table", definition))), 0)
  elseif speaks_bytes(definition) then
    loaded = of_bytes(definition, called)
  elseif has_apps and definition.call == nil and not definition.client then
    check_functions(definition, called, { "start" })
    loaded = fields.read(fields.extend(definition, { call = function()
      check_functions(definition, called, { "call" })
    end }), called, false)
  else
    check_functions(definition, called,
      definition.client and { "start" } or { "start", "call" })
    loaded = fields.read(definition, called, false)
  end
  loaded.client_dir = (client_dir or "") .. "."
  check_programs(loaded, definition.name or called, definition.install)
  return loaded
end

return driver
