-- SPDX-License-Identifier: MIT
--
-- context.lua - what a running command needs besides its console and its flags.

local commands = require "raft.internal.cli.commands"
local json = require "raft.internal.support.json"
local printable = require "raft.internal.support.printable"
local target = require "raft.internal.cli.target"

---@class raft.cli.Context
---@field raft table the result of require "raft", or a test's replacement
---@field command raft.cli.Command
---@field console raft.cli.Console receives what the methods print
---@field args table the parsed command line
---@field words string[] the command line
local Context = {}
Context.__index = Context

---@param fields table all fields of the class
---@return raft.cli.Context
function Context.new(fields)
  return setmetatable(fields, Context)
end

--- Prints why the command has failed.
---@param message any
---@param code string? the error code
---@return integer exit_code
function Context:fail(message, code)
  self.console.err(("luaraft %s: %s%s\n"):format(self.command.name,
    printable.text(tostring(message)),
    code and " (" .. tostring(code) .. ")" or ""))
  local own = self.command.exit_on or {}
  return own[code] or commands.EXIT_ON[code] or 1
end

--- Prints the result of a request as JSON, or why it has failed.
---@return integer exit_code
function Context:finish(ok, result, code, detail)
  if ok then
    self.console.out(json.encode(result) .. "\n")
    return 0
  elseif code == "not_leader" and type(detail) == "table" and detail.leader then
    result = ("%s: the leader is member %d at %s"):format(result, detail.leader,
      detail.address or "?")
  end
  return self:fail(result, code)
end

--- Prints each value that a call delivers, until the call fails or stdout
--- closes. Outages are reported on stderr.
---@param name string of the command
---@param start function gets the client, on_contact and the receiver of values
---@return integer exit_code
function Context:print_each(name, start)
  local function on_contact(has_contact, message)
    self.console.err(("luaraft %s: %s\n"):format(name,
      has_contact and "the cluster answers again"
      or message .. "; still trying"))
  end
  return self:with_client(function(client)
    local call
    call = start(client, on_contact, function(value)
      if not self.console.out(json.encode(value) .. "\n") then
        call:cancel()
      end
    end)
    local _, message, code = call:wait()
    return code == "cancelled" and 1 or self:fail(message, code)
  end)
end

--- Calls fn(client) and closes the client afterwards, also after an error.
---@param fn fun(client: raft.Client): integer
---@return integer exit_code
function Context:with_client(fn)
  local wanted, message, code = target.client(self.args)
  local client
  if wanted then
    client, message, code = self.raft.client(wanted)
  end
  if not client then
    return self:fail(message, code)
  end
  local ok, result = pcall(fn, client)
  client:close()
  if not ok then
    error(result, 0)
  end
  return result
end

return Context
