-- SPDX-License-Identifier: MIT
--
-- workshop.lua - builds small machines for specs of the sandbox and of
-- machines.
--
--   open  opens a machine from its source text
--   try   applies one command to a machine, given only the body of its apply

local probe = require("raft.probe")
local whole_file = require("spec.support.whole_file")

local workshop = {}

--- Begins a machine without rollback and step limit, and adds no line.
workshop.NO_ROLLBACK = 'require "raft.no_rollback" '

--- Writes a file, which the caller must remove. The returned path contains a
-- "/".
function workshop.write(source, path)
  path = path or os.tmpname()
  return whole_file.write(path, source)
end

--- Opens a machine from source text. Returns the machine and the path of its
-- temporary file, which is already removed; or nil, message, code.
function workshop.open(source, options)
  local path = workshop.write(source)
  -- A spec that sets a limit on memory usually wants to see it hold.
  local given = { machine = path, no_credit = (options or {}).memory ~= nil }
  for key, value in pairs(options or {}) do
    given[key] = value
  end
  local machine, message, code = probe.machine_open(given)
  os.remove(path)
  if not machine then
    return nil, (message:gsub(path, "FILE"):gsub(path:match "[^/]*$",
      "FILE")), code
  end
  return machine, path
end

--- Returns the source of a machine whose apply method runs 'body'. The optional
-- code 'top' goes at the start of the source.
function workshop.around(body, top)
  return (top or "") .. [[
    local M = {}
    M.__index = M
    function M.new() return setmetatable({ held = {} }, M) end
    function M:snapshot() return self.held end
    function M:apply(command, entry) ]] .. body .. [[

    end
    return M]]
end

--- Applies one command to a machine whose apply method runs 'body'.
-- Returns "ok" and the result, or "apply_failed" and the error that 'body'
-- raised. Returns "halted" if the machine cannot continue, or "not opened" if
-- it failed to load, each with a message and an error code.
function workshop.try(body, options, command)
  local machine, path, code = workshop.open(workshop.around(body), options)
  if not machine then
    return "not opened", path, code
  end
  local results, message
  results, message, code = machine:apply {
    { index = 7, time = 1000, random = "0123456789abcdef", command = command },
  }
  machine:close()
  if not results then
    return "halted", message, code
  end
  local value = results[1].value
  if type(value) == "string" then
    value = value:gsub("^.*lua_[^:]*:", "FILE:")
  end
  return results[1].status, value
end

--- Evaluates a Lua expression inside a machine's apply method and returns its
-- value. Raises an error if the command fails.
function workshop.value(expression, command)
  local status, value = workshop.try("return " .. expression, nil, command)
  if status ~= "ok" then
    error(expression .. ": " .. status .. ": " .. tostring(value), 2)
  end
  return value
end

--- Returns the command of the Lua interpreter that runs the specs.
function workshop.interpreter()
  local index = -1
  while arg[index - 1] do
    index = index - 1
  end
  return arg[index]
end

return workshop
