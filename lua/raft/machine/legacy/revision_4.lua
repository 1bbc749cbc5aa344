-- SPDX-License-Identifier: MIT
--
-- revision_4.lua - what semantics 4 changes in the sandbox.
--
-- Libraries keep standard functions in locals, or probe for them, while they
-- load. So looking at a name that the sandbox lacks is harmless here, and only
-- using it is an error. The revision also has print, raft.log_error,
-- raft.is_empty, raft.size_of, and faster functions (bindings/machine/sandbox).
--
-- No error names a line of this file, so its code may move. The texts of the
-- errors can become results of commands (spec/fixture/semantics).

local packages = require "raft.machine.sandbox.package"
local parts = require "raft.machine.sandbox.parts"

local revision = {}

local read_only, refuse = parts.read_only, parts.refuse

local SYSTEM = "a machine's commands may not depend on the system"
local TIME = SYSTEM .. "; the time is entry.time"
local DEBUG = "it shows what differs between members"
local LIBM = "its last digits differ between systems"
local SIZES = "its sizes differ between systems"

-- Functions that some Lua has and the sandbox lacks: library, reason, names.
local ABSENT = {
  { "coroutine", "it catches errors", "close" },
  { "debug", DEBUG, "debug getfenv gethook getinfo getlocal getmetatable"
    .. " getregistry getupvalue getuservalue setfenv sethook setlocal"
    .. " setmetatable setupvalue setuservalue traceback upvalueid"
    .. " upvaluejoin" },
  { "io", SYSTEM, "close flush input lines open output popen read tmpfile type"
    .. " write" },
  { "math", LIBM, "acos asin atan atan2 cos cosh exp log log10 pow sin sinh tan"
    .. " tanh" },
  { "math", "random numbers come with the entry", "randomseed" },
  { "os", TIME, "clock date difftime execute exit getenv remove rename"
    .. " setlocale time tmpname" },
  { "string", "bytecode is not portable", "dump" },
  { "string", SIZES, "pack packsize unpack" },
}
local FILES = { "stderr", "stdin", "stdout" }
local FILE_METHODS = "close flush lines read seek setvbuf write"

local function show_absent(made)
  local globals = made.globals
  for _, name in next, { "debug", "io", "os" } do
    globals[name] = read_only(made, name, {})
  end
  for _, row in next, ABSENT do
    local content = made.content[globals[row[1]]]
    setmetatable(content, nil)
    refuse(content, row[1] .. ".", row[2], row[3])
  end
  for _, name in next, FILES do
    local methods = {}
    refuse(methods, "io." .. name .. ":", SYSTEM, FILE_METHODS)
    made.content[globals.io][name] = read_only(made, "io." .. name, methods)
  end
end

-- Replaces the functions that machines call most by their twins in C.
local function use_c(made, host)
  local c, globals = host.functions(host, made.content), made.globals
  local ordered = made.content[made.ordered]
  local strings = made.content[globals.string]
  local tables = made.content[globals.table]
  for _, name in next, { "next", "pairs", "pcall", "rawset", "setmetatable",
                         "tostring", "xpcall" } do
    globals[name] = c[name] or globals[name]
  end
  ordered.keys, ordered.next, ordered.pairs = c.keys, c.next, c.pairs
  ordered.sort, tables.sort, tables.concat = c.sort, c.sort, c.concat
  strings.format, strings.rep = c.format, c.rep
  debug.getmetatable("").__index = strings -- not through the read-only view
  made.content[globals.raft].is_empty = c.is_empty
  made.content[globals.raft].size_of = c.size_of
  made.tostring, host.begin = c.tostring, c.forget
  made.in_c = c
end

--- Changes a sandbox of semantics 3.
---@param made table the result of sandbox.new
---@param host table functions from bindings/machine/host.c
function revision.apply(made, host)
  made.globals.print = require("raft.machine.print").new(host)
  made.content[made.globals.raft].log_error = host.log_error
  use_c(made, host)
  show_absent(made)
  packages.note_package(made)
end

return revision
