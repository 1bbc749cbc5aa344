-- SPDX-License-Identifier: MIT
--
-- command.lua - a driver for a service that is used through command lines:
--
--   driver = require "raft.chaos.driver.command" {
--     start = "my-server --host {host} --port {port} --data {dir}",
--     get = "my-client {host}:{port} get {key}",
--     set = "my-client {host}:{port} set {key} {value}",
--     refused = 75,
--   }
--
-- The user gives one shell command for each operation of the workload: get,
-- set, cas, add. In these commands, {id}, {host}, {port}, {dir}, {key}, {value}
-- and {new} (of cas) are replaced by values that are quoted for the shell.
-- {value} and {new} are encoded by chaos/driver/values.lua. For example, the
-- service receives the string "7" with its double quotes, which distinguish it
-- from the number 7. If a command exits with 0, its output is the answer. If it
-- exits with the code given in the option 'refused', it must have had no
-- effect; the client then tries another member. After any other exit code the
-- outcome is unknown. The commands setup, ready and leads stand for the
-- driver's functions of these names, and exit with 0 for yes.

local core = require "raft.core"
local input = require "raft.internal.support.input"
local option_schema = require "raft.internal.support.options"
local shell = require "raft.internal.support.shell"
local values = require "raft.chaos.driver.values"

---@class CommandDriverOptions
---@field start string starts a member
---@field get string? prints the value of {key}
---@field set string? sets {key} to {value}
---@field add string? adds {value} to {key}, and prints the result
---@field cas string? prints `true` or 1 if it has replaced {value} with {new}
---@field setup string? stands for the driver's function 'setup'
---@field ready string? exits with 0 if the member is ready
---@field leads string? exits with 0 if the member leads
---@field refused integer? the exit code of a command that had no effect;
--- default: 75
---@field name string? names the service in reports; default: "the command line"

local SCHEMA = {
  add = { "string" }, cas = { "string" }, get = { "string" },
  set = { "string" },
  name = { "string", default = "the command line" },
  refused = { "whole", min = 1, max = 255, default = 75 },
  start = { "string", required = true },
  leads = { "string" }, ready = { "string" }, setup = { "string" },
}

-- Quotes a value for the shell. fill() runs twice on a command line: first for
-- the operation's arguments, then for the member's host, port and so on. The
-- second pass must not expand text such as "{dir}" inside an argument, so empty
-- quotes are inserted after each "{".
local function quoted(value)
  return (shell.quoted(tostring(value)):gsub("{", "{''"))
end

local PLACEHOLDERS = { dir = true, host = true, id = true, key = true,
  leader = true, new = true, nodes = true, port = true, value = true }

-- Substitutes values for placeholders such as {key}. Placeholders that are not
-- in 'bindings' are left for a later call.
local function fill(line, bindings)
  return (line:gsub("{(%l+)}", function(name)
    local value = PLACEHOLDERS[name] and bindings[name]
      or bindings.ports and bindings.ports[name]
    if type(value) == "number" then
      value = ("%.0f"):format(value)
    end
    return value and quoted(value) or nil
  end))
end

-- ---- running one process per request --------------------------------------

local Request = {}
Request.__index = Request

local request_count = 0 -- used to name the output file of each request

function Request:send(line)
  request_count = request_count + 1
  self.path = ("%s.answer-%d"):format(self.place.dir, request_count)
  local plan = { "/bin/sh", "-c", fill(line, self.place) }
  plan = self.place.wrap and self.place.wrap(plan) or plan
  plan.log = self.path
  self.process = core.process_start(plan)
  return self.process ~= nil
end

-- Returns the exit code, a newline and the output, once the command has ended.
function Request:receive()
  local how, code = self.process:ended(0)
  if not how then
    return ""
  end
  local text = input.read(self.path) or ""
  self:close()
  return ("%d\n%s"):format(how == "exit" and code or 255, text)
end

function Request:close()
  if self.process then
    self.process:close()
    os.remove(self.path)
    self.process = nil
  end
end

-- ---- the driver -----------------------------------------------------------

local NAMES = { get = { "key" }, set = { "key", "value" },
  add = { "key", "value" }, cas = { "key", "value", "new" } }

local function words(line)
  return function(place)
    return { "/bin/sh", "-c", fill(line, place) }
  end
end

local function succeeds(line)
  return function(conn, place)
    return conn:run(words(line)(place)) == 0
  end
end

---@param options CommandDriverOptions
return function(options)
  local lines =
    option_schema.check("raft.chaos.driver.command", options, SCHEMA)
  local driver = { name = lines.name, hooks = true, start = words(lines.start),
    setup = lines.setup and words(lines.setup),
    ready = lines.ready and succeeds(lines.ready),
    leads = lines.leads and succeeds(lines.leads) }

  function driver.connect(place)
    return setmetatable({ place = place, fd = -1 }, Request)
  end

  function driver.encode(command)
    local line, texts = lines[command[1]], {}
    if not line or not NAMES[command[1]] then
      error({ not_applicable = ("the driver has no command for %s"):format(
        tostring(command[1])) }, 0)
    end
    for i, name in ipairs(NAMES[command[1]]) do
      local to_text = name == "key" and values.key or values.encode
      texts[name] = to_text(command[i + 1])
    end
    return fill(line, texts)
  end

  function driver.decode(bytes, command)
    local code, text = bytes:match("^(%d+)\n(.-)%s*$")
    if tonumber(code) == lines.refused then
      return "refused", text ~= "" and text or nil
    elseif code ~= "0" then
      return "failed", text
    elseif command[1] == "cas" then
      return "ok", text == "true" or text == "1", ""
    elseif text == "" then
      return "ok", nil, ""
    end
    return "ok", values.decode(text), ""
  end

  return driver
end
