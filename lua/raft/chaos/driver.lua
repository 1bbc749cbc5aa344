-- SPDX-License-Identifier: MIT
--
-- driver.lua - drivers, with which luaraft chaos tests services other than
-- luaraft, using the same scenarios:
--
--   return raft.scenario { driver = "redis", nodes = 3, … }
--
-- A driver is a table with a 'name', a list 'binaries' of the programs that
-- must be on PATH, and three functions.
--
-- start(place) returns the command line of one member, as a list of words.
-- 'place' has the member's 'id', 'dir', 'host' and 'port', the number of
-- members ('nodes') and the id of the 'leader'. It also has three functions.
-- place.host_of(id) returns the host of member 'id'. place.port_of(id) returns
-- the port at which the member being started reaches member 'id'.
-- place.shared_port_of(id) returns a single port at which all members reach
-- member 'id'.
--
-- encode(command) returns the bytes of one client request.
--
-- decode(bytes, command) parses an answer. On success it returns "ok", the
-- result and the unused bytes. It returns "more" if the answer is incomplete,
-- and "failed" if the outcome is unknown. It returns "refused" if the request
-- had no effect and another member should be asked. After these two words it
-- may return the service's error text.
--
-- If requests do not use TCP, the driver also has connect(place). That function
-- returns an object with the methods send, receive and close of
-- chaos/service/wire.lua, and with 'fd' set to -1. chaos/driver/command.lua has
-- an example.
--
-- If only one member accepts writes, the driver sets 'has_leader' to true, so
-- that clients ask only the leader. The driver's function promote(place) then
-- returns the requests that tell the members that place.leader is the new
-- leader. Each request is a table with the receiver's 'id' and the 'bytes' to
-- send. A member also gets its request whenever it starts.
--
-- If the members elect a leader, the driver sets 'role_request' to the bytes of
-- a request that asks a member for its role. decode_role(bytes) returns nil if
-- the answer is incomplete, false if the member does not lead, and else its
-- term, or true if the service has no terms. Without these two fields or
-- 'has_leader', no fault can have the target "leader" or "follower".
--
-- A test can cut links between members if the driver sets 'cuts'; the members
-- then talk through a proxy. If 'cuts' is true, the driver must make members
-- connect to each other at place.port_of(id). If it is "shared_ports", they
-- must use place.shared_port_of(id), so each member has one address for all its
-- peers. A member must listen for its peers on port place.port + peer_port,
-- where 'peer_port' is a field of the driver and defaults to 0.
--
-- The table 'faults' opts in to faults of disks and clocks (docs/disks.md).
-- With 'disk' or 'damage' set to true, nemesis.mix and nemesis.everything use
-- those faults. Without 'clock', no clock can jump. If 'disk' is false, no disk
-- can fail.
--
-- This module checks what the functions of a driver return, so that an
-- error message can point to the faulty function of the driver.

local messages = require "raft.support.messages"
local options = require "raft.support.options"
local source_file = require "raft.support.source"
local shell = require "raft.support.shell"
local user_line = require "raft.support.user_line"

local driver = {}

local unpack = rawget(table, "unpack") or rawget(_G, "unpack")

local KNOWN = { "etcd", "redis" }
local METHODS = { "start", "encode", "decode" }

local ANSWERS = { more = true, ok = true, refused = true, failed = true }

-- For each driver function, a description of the expected result and a function
-- that validates the result.
local RETURNS = {
  start = { "a table of words", function(words)
    return type(words) == "table" and words[1] ~= nil
  end },
  encode = { "a string", function(bytes)
    return type(bytes) == "string"
  end },
  decode = { '"more", "ok" with a result and the rest of the bytes, "refused"'
    .. ' or "failed"', function(what, _, rest)
    return ANSWERS[what] and (what ~= "ok" or type(rest) == "string")
  end },
  decode_role = { "nil, false, true or a term", function(term)
    return term == nil or type(term) == "boolean" or type(term) == "number"
  end },
  promote = { "a table of { id = …, bytes = … }", function(requests)
    for _, request in ipairs(type(requests) == "table" and requests
                             or { 0 }) do
      if type(request) ~= "table" or type(request.id) ~= "number"
         or type(request.bytes) ~= "string" then
        return false
      end
    end
    return true
  end },
}

local function checked(made, method)
  local fn, what, is_right = made[method], unpack(RETURNS[method])
  return function(...)
    local first, second, third = fn(...)
    if not is_right(first, second, third) then
      error(("%sdriver %s: %s: expected %s, got %s"):format(
        user_line.function_place(fn), made.name or "", method, what,
        messages.describe(first) .. (first == "ok" and " alone" or "")), 0)
    end
    return first, second, third
  end
end

local FAULTS = { clock = { "boolean" }, damage = { "boolean" },
                 disk = { "boolean" }, network = { "boolean" } }

-- A driver may have a field 'faults' for its own use, so a value that does not
-- fit is no error.
local function faults_of(made, name)
  local ok, faults = pcall(options.check, "faults", made.faults, FAULTS)
  if not ok then
    io.stderr:write(("warning: driver %s: %s; the field is ignored\n"):format(
      name, tostring(faults):match "faults: .*" or faults))
  end
  return ok and faults or {}
end

local function check(made, name)
  if type(made) ~= "table" then
    error(("driver %s: %s"):format(name,
      select(2, messages.expected("a table", made))), 0)
  end
  for _, method in ipairs(METHODS) do
    if type(made[method]) ~= "function" then
      error(("driver %s: expected a function '%s', got %s"):format(name,
        method, messages.describe(made[method])), 0)
    end
  end
  if made.role_request ~= nil and (type(made.role_request) ~= "string"
                                   or type(made.decode_role) ~= "function") then
    error(("driver %s: expected a string 'role_request' and a function"
      .. " 'decode_role'"):format(name), 0)
  end
  ---@type table<string, any>
  local checking = setmetatable({ name = made.name or "this service",
    faults = faults_of(made, name) }, { __index = made })
  for method in pairs(RETURNS) do
    checking[method] = made[method] and checked(made, method)
  end
  return checking
end

--- Loads a driver. Raises a one-line error if the driver or one of its programs
--- is missing.
---@param name string|table "redis", "etcd", a file that returns a driver, or a
---  driver
---@param folder string? the directory in which a relative file name is looked
--- up, with a slash at the end
---@return table
function driver.load(name, folder)
  local made = name
  if type(name) == "string" then
    for _, known in ipairs(KNOWN) do
      made = known == name and require("raft.chaos.driver." .. name) or made
    end
  end
  if type(made) == "string" then
    if not made:find("%.lua$") then
      local near = messages.nearest(made, KNOWN)
      error(('there is no driver "%s", %s'):format(made,
        near and ('did you mean "%s"?'):format(near)
          or "expected one of " .. table.concat(KNOWN, ", ") .. " or a file"),
        0)
    end
    local path = made:sub(1, 1) == "/" and made or (folder or "") .. made
    local chunk, message = source_file.compile(path)
    made = (chunk or error(message, 0))()
  end
  local called = type(name) == "string" and name
    or type(name) == "table" and name.name or "of the scenario"
  made = check(made, called)
  for _, binary in ipairs(made.binaries or {}) do
    if not shell.run("command -v %s > /dev/null 2>&1", binary) then
      error(("driver %s: expected the program %s on PATH, got none"):format(
        made.name or called, binary), 0)
    end
  end
  return made
end

return driver
