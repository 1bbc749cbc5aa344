-- SPDX-License-Identifier: MIT
--
-- revision_6.lua - what semantics 6 adds to the sandbox, so that libraries run
-- unchanged. The rest is in bindings/machine, and in revision_6/package.lua.
--
-- No error names a line of this file, so its code may move. The texts of the
-- errors can become results of commands (spec/fixture/semantics).

local time = require "raft.machine.revision_6.time"

local revision = {}

local getmetatable, registry = debug.getmetatable, debug.getregistry()

-- Shows only the metatables that the machine itself has set.
local function add_getmetatable(made)
  made.content[made.globals.debug].getmetatable = function(value)
    local meta = getmetatable(value)
    if type(value) ~= "table" or made.content[value]
       or rawequal(meta, registry["raft.map"]) then
      return nil
    end
    return meta
  end
end

-- Warnings are always on: a switch would be state that no snapshot has.
local function add_warn(globals)
  function globals.warn(first, ...)
    if type(first) ~= "string" or string.sub(first, 1, 1) ~= "@" then
      globals.print("warning:", first, ...)
    end
  end
end

--- Changes a sandbox of semantics 5.
---@param made table the result of sandbox.new
---@param host table functions from bindings/machine/host.c
function revision.apply(made, host)
  local strings = made.content[made.globals.string]
  for _, name in ipairs { "pack", "packsize", "unpack" } do
    strings[name] = made.in_c[name] -- nil before Lua 5.3, as libraries expect
  end
  made.content[made.ordered]._records = made.in_c.records
  made.package = require "raft.machine.revision_6.package"
  add_getmetatable(made)
  add_warn(made.globals)
  time.add(made.content[made.globals.os], host.take, made.globals.rawset)
end

return revision
