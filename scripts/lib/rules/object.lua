-- SPDX-License-Identifier: MIT
--
-- object.lua - checks the symbols that compiled directories define and use.
--
-- The engine may not do I/O, no directory may have global or static variables,
-- and a Lua C module may export only its luaopen_ function. Symbols come from
-- nm. The layers are described in docs/architecture.md.

local object = {}

-- Parses a line of nm -f sysv, and returns the symbol's type letter and name.
-- This output format also names the symbol's section. In position-independent
-- code, a constant table of pointers is listed as writable data (.data.rel.ro).
-- Only the loader writes such a table, so it counts as read-only here.
local function sysv_symbol(line)
  local name, kind, section = line:match("^(%S-)%s*|[^|]*|%s*(%a)%s*|.*|(.*)$")
  if name and section:find("^%.data%.rel%.ro") then
    kind = kind == "D" and "R" or "r"
  end
  return kind, name
end

--- Parses the output of nm. Each symbol has a 'name', nm's type letter
--- ('kind'), and its object 'file', which is "" if the output names no file.
function object.symbols(listing)
  local found, current = {}, ""
  for line in listing:gmatch("[^\n]+") do
    local file = line:match("^(%S+):$") or line:match("^Symbols from (%S+):$")
    local kind, name = line:match("^%s*%x*%s+(%a)%s+(%S+)$")
    if not kind then
      kind, name = sysv_symbol(line)
    end
    if file then
      current = file
    elseif kind then
      found[#found + 1] = { file = current, kind = kind, name = name }
    end
  end
  return found
end

local function set(list)
  local words = {}
  for word in list:gmatch("%S+") do
    words[word] = true
  end
  return words
end

local MEMORY = set "memcpy memmove memset memcmp"

--- Checks that the engine has no global or static variables, and calls only
-- core/base and the four functions in MEMORY. Compilers generate calls of those
-- four on their own.
-- @param ring the symbols of core/raft, linked with ld -r
-- @param base the symbols of core/base
function object.purity(ring, base)
  local found, offered = {}, {}
  for _, symbol in ipairs(base) do
    if symbol.kind:find("[TDRBV]") then
      offered[symbol.name] = true
    end
  end
  for _, symbol in ipairs(ring) do
    if symbol.kind == "U" and not MEMORY[symbol.name]
       and not offered[symbol.name] then
      found[#found + 1] = { text = "core/raft asks for " .. symbol.name }
    elseif symbol.kind:find("[bBdDC]") then
      found[#found + 1] = { text = "core/raft has state: " .. symbol.name }
    end
  end
  return found
end

-- Only these global variables are allowed. 'current' is thread-local, and tells
-- a failed assertion where to jump (base/panic.h). 'raft_memory_plain' is the
-- allocator that calls malloc, and is never written. 'forks' counts the calls
-- of fork() that led to this process (uv/fork.h). 'signal_process' and
-- 'signal_thread' are the context of a signal handler (uv/thread/machine.c).
-- 'compiled_chunks' has the bytecode of our files (bindings/machine/chunks.h).
-- 'budget' counts the descriptors of the process (uv/incoming/budget.c).
local ALLOWED_STATE = set [[
  budget compiled_chunks current forks raft_memory_plain signal_process
  signal_thread
]]

--- Checks that no directory has global or static variables.
function object.state(symbols)
  local found = {}
  for _, symbol in ipairs(symbols) do
    if symbol.kind:find("[bBdDC]") and not ALLOWED_STATE[symbol.name] then
      found[#found + 1] = { path = symbol.file,
        text = "a variable outside every struct: " .. symbol.name }
    end
  end
  return found
end

-- Every directory may call these functions for memory, text and numbers, which
-- need no operating system.
local HARMLESS = set [[
  memcpy memmove memset memcmp memchr strlen strcmp strncmp strchr strrchr
  strstr
  snprintf vsnprintf strtod strtol strtoul strtoull qsort bsearch
  __stack_chk_fail __tls_get_addr _GLOBAL_OFFSET_TABLE_ __isnan __isinf floor
]]
-- Only core/base may call these: it allocates memory, and an assertion that
-- no caller catches (base/panic.h) prints its reason before it aborts.
local BASE_ONLY = set [[
  malloc realloc free abort longjmp __longjmp_chk fprintf stderr
]]
-- The simulator allocates its own memory and uses setjmp to catch failed
-- assertions.
local SIM_ONLY = set "_setjmp setjmp malloc calloc realloc free strdup"

local function may_call(directory, name)
  if HARMLESS[name] then
    return true
  elseif directory == "base" then
    return BASE_ONLY[name] == true
  elseif directory == "wire" then
    return name:find("^msgpack_") ~= nil
  elseif directory == "sim" then
    return SIM_ONLY[name] == true
  end
  return false
end

--- Checks that only core/uv and core/os print, exit, or read the environment,
-- clocks, files or random numbers.
function object.calls(symbols)
  local found, ours = {}, {}
  for _, symbol in ipairs(symbols) do
    if symbol.kind ~= "U" then
      ours[symbol.name] = true
    end
  end
  for _, symbol in ipairs(symbols) do
    local directory = symbol.file:match("core/([%w_]+)/")
    if symbol.kind == "U" and directory and directory ~= "uv"
       and directory ~= "os" and not ours[symbol.name]
       and not may_call(directory, symbol.name) then
      found[#found + 1] = { path = symbol.file,
        text = "core/" .. directory .. " must not call " .. symbol.name }
    end
  end
  return found
end

--- Checks that an object does not contain the path of its checkout, so that two
-- checkouts give equal objects.
-- @param bytes the contents of the object file
function object.directory(path, bytes, dir)
  if bytes:find(dir, 1, true) then
    return { { path = path, text = "names the checkout's directory: is there"
      .. " a __FILE__?" } }
  end
  return {}
end

--- Checks that a module exports only its luaopen_ function. Other exported
-- names could clash with those of other libraries in the process.
-- @param symbols the parsed output of nm --dynamic --defined-only
function object.exports(symbols)
  local found = {}
  for _, symbol in ipairs(symbols) do
    if not symbol.name:find("^luaopen_raft_[a-z]+$") then
      found[#found + 1] = { path = symbol.file,
        text = "exports " .. symbol.name }
    end
  end
  if #symbols == 0 then
    found[1] = { text = "exports nothing: it cannot be opened" }
  end
  return found
end

return object
