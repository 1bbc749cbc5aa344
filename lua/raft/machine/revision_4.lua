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

local revision = {}

local error, next, rawset, type = error, next, rawset, type
local setmetatable = setmetatable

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

local function add_absent(content, prefix, why, names)
  for name in names:gmatch "%S+" do
    local message = prefix .. name .. " is not in the sandbox: " .. why
    rawset(content, name, function()
      error(message, 2)
    end)
  end
end

-- Returns a table that shows 'content', and that a machine cannot change.
local function read_only(made, name, content)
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

revision.read_only = read_only

local function show_absent(made)
  local globals = made.globals
  for _, name in next, { "debug", "io", "os" } do
    globals[name] = read_only(made, name, {})
  end
  for _, row in next, ABSENT do
    local content = made.content[globals[row[1]]]
    setmetatable(content, nil)
    add_absent(content, row[1] .. ".", row[2], row[3])
  end
  for _, name in next, FILES do
    local methods = {}
    add_absent(methods, "io." .. name .. ":", SYSTEM, FILE_METHODS)
    made.content[globals.io][name] = read_only(made, "io." .. name, methods)
  end
end

-- The global 'package' stays nil, since files test for it. A library that fails
-- without it gets only Lua's message about a nil value, so the loader adds one.
local function note_package(made)
  setmetatable(made.globals, { __index = function(_, name)
    if name == "package" then
      made.hint = "package is not in the sandbox, and a library can neither use"
        .. " it nor set globals"
    end
  end })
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
  note_package(made)
end

return revision
