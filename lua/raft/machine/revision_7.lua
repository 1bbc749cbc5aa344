-- SPDX-License-Identifier: MIT
--
-- revision_7.lua - what semantics 7 changes in the sandbox. semantics.SINCE
-- names the changes that stand elsewhere.

local revision = {}

-- The message handler hides luaraft's lines, but a coroutine has no handler.
local function hide_lines(made, host)
  local content = made.content[made.globals.coroutine]
  local resume = content.resume
  local function resumed(ok, ...)
    if ok then
      return ok, ...
    end
    return false, host.hide_line((...))
  end
  function content.resume(thread, ...)
    if type(thread) ~= "thread" then
      error("bad argument #1 to 'resume' (coroutine expected)", 2)
    end
    return resumed(resume(thread, ...))
  end
  made.resume = resume -- raft.atomic counts each copy of the arguments
  debug.getregistry()["raft.hides_lines"] = true
end

-- The calls on the stack differ between members, so only the message is left.
local function traceback(first, second)
  local message = first
  if type(first) == "thread" then
    message = second
  end
  if message == nil then
    return ""
  end
  return message
end

-- A file that fails to load without 'loadstring' gets it with 'package'.
local function note_loadstring(made)
  local meta = getmetatable(made.globals)
  local note_package = meta.__index
  function meta.__index(globals, name)
    if name == "loadstring" then
      made.hint = "loadstring is not in the sandbox: use load"
    end
    return note_package(globals, name)
  end
end

--- Changes a sandbox of semantics 6.
---@param made table the result of sandbox.new
---@param host table functions from bindings/machine/host.c
function revision.apply(made, host)
  local ordered = made.content[made.ordered]
  ordered._count_range = made.in_c.count_range
  ordered._read_page = made.in_c.read_page
  hide_lines(made, host)
  made.content[made.globals.debug].traceback = traceback
  made.content[made.ordered]._compiled = made.in_c.compiled
  if _VERSION == "Lua 5.1" then
    note_loadstring(made)
  end
end

return revision
