-- SPDX-License-Identifier: MIT
--
-- parts.lua - the sandbox's read-only tables, and its small functions in Lua.
--
-- The sandboxes of legacy/ use these too, so their results and the texts of
-- their errors must stay (spec/fixture/semantics). No error names a line of
-- this file, so its code may move.

local parts = {}

local error, select, type = error, select, type
local getmetatable, registry = debug.getmetatable, debug.getregistry()

--- Returns a table that shows 'content', and that a machine cannot change.
---@param made raft.machine.Sandbox
---@param name string for errors
---@param content table
---@return table
function parts.read_only(made, name, content)
  local shown = setmetatable({}, {
    __index = content,
    __metatable = false,
    __newindex = function(_, key)
      error(name .. " cannot be changed in the sandbox: tried to set '"
        .. (type(key) == "string" and key or type(key))
        .. "'; state belongs into the machine", 2)
    end,
    __pairs = function()
      return made.globals.pairs(content)
    end,
  })
  made.content[shown] = content
  return shown
end

--- Gives a library functions that only raise an error.
---@param content table
---@param prefix string what stands before each name in its error
---@param why string
---@param names string separated by white space
function parts.refuse(content, prefix, why, names)
  for name in string.gmatch(names, "%S+") do
    local message = prefix .. name .. " is not in the sandbox: " .. why
    content[name] = function()
      error(message, 2)
    end
  end
end

--- Returns a debug.getmetatable that shows only what the machine has set.
---@param made raft.machine.Sandbox
---@return fun(value: any): table?
function parts.new_getmetatable(made)
  return function(value)
    local meta = getmetatable(value)
    if type(value) ~= "table" or made.content[value]
       or rawequal(meta, registry["raft.map"]) then
      return nil
    end
    return meta
  end
end

--- Returns a 'warn' that is always on: no snapshot would have the switch.
---@param made raft.machine.Sandbox
---@return fun(first: any, ...: any)
function parts.new_warn(made)
  return function(first, ...)
    if type(first) ~= "string" or string.sub(first, 1, 1) ~= "@" then
      made.globals.print("warning:", first, ...)
    end
  end
end

--- Returns a coroutine.resume whose errors name no line of luaraft. Elsewhere
--- the message handler hides those, but a coroutine has no handler.
---@param host table functions from bindings/machine/host.c
---@param resume function that of guard.lua
---@return function
function parts.new_resume(host, resume)
  local function resumed(ok, ...)
    if ok then
      return ok, ...
    end
    return false, host.hide_line((...))
  end
  return function(thread, ...)
    if type(thread) ~= "thread" then
      error("bad argument #1 to 'resume' (coroutine expected)", 2)
    end
    return resumed(resume(thread, ...))
  end
end

--- Returns only the message: the calls on the stack differ between members.
---@param first any a coroutine, or the message
---@param second any the message after a coroutine
---@return any
function parts.traceback(first, second)
  local message = first
  if type(first) == "thread" then
    message = second
  end
  if message == nil then
    return ""
  end
  return message
end

-- Lua 5.1 lacks the next two. The frozen legacy/sandbox.lua has its own.

---@return table
function parts.pack(...)
  return { n = select("#", ...), ... }
end

---@param from table
---@param first integer
---@param last integer
---@param at integer
---@param to table?
---@return table to
function parts.move(from, first, last, at, to)
  to = to or from
  if at > first and to == from then
    for i = last - first, 0, -1 do
      to[at + i] = from[first + i]
    end
  else
    for i = 0, last - first do
      to[at + i] = from[first + i]
    end
  end
  return to
end

return parts
