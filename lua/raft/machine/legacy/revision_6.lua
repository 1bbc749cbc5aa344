-- SPDX-License-Identifier: MIT
--
-- revision_6.lua - what semantics 6 adds to the sandbox, so that libraries run
-- unchanged. The rest is in bindings/machine, and in sandbox/package.lua.
--
-- No error names a line of this file, so its code may move. The texts of the
-- errors can become results of commands (spec/fixture/semantics).

local packages = require "raft.machine.sandbox.package"
local parts = require "raft.machine.sandbox.parts"
local time = require "raft.machine.sandbox.time"

local revision = {}

--- Changes a sandbox of semantics 5.
---@param made table the result of sandbox.new
---@param host table functions from bindings/machine/host.c
function revision.apply(made, host)
  local strings = made.content[made.globals.string]
  for _, name in ipairs { "pack", "packsize", "unpack" } do
    strings[name] = made.in_c[name] -- nil before Lua 5.3, as libraries expect
  end
  made.content[made.ordered]._records = made.in_c.records
  made.package = packages
  made.content[made.globals.debug].getmetatable = parts.new_getmetatable(made)
  made.globals.warn = parts.new_warn(made)
  time.add(made.content[made.globals.os], host.take, made.globals.rawset)
end

return revision
