-- SPDX-License-Identifier: MIT
--
-- revision_7.lua - what semantics 7 changes in the sandbox. semantics.SINCE
-- names the changes that stand elsewhere.

local packages = require "raft.machine.sandbox.package"
local parts = require "raft.machine.sandbox.parts"

local revision = {}

local function hide_lines(made, host)
  local content = made.content[made.globals.coroutine]
  made.resume = content.resume -- raft.atomic counts each copy of the arguments
  content.resume = parts.new_resume(host, made.resume)
  debug.getregistry()["raft.hides_lines"] = true
end

--- Changes a sandbox of semantics 6.
---@param made table the result of sandbox.new
---@param host table functions from bindings/machine/host.c
function revision.apply(made, host)
  local ordered = made.content[made.ordered]
  ordered._count_range = made.in_c.count_range
  ordered._read_page = made.in_c.read_page
  hide_lines(made, host)
  made.content[made.globals.debug].traceback = parts.traceback
  made.content[made.ordered]._compiled = made.in_c.compiled
  packages.note_loadstring(made)
end

return revision
