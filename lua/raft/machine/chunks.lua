-- SPDX-License-Identifier: MIT
--
-- chunks.lua - the file names and line numbers that a machine's errors show.
--
-- Before revision 7, an error can name a line of luaraft itself, such as
-- "raft/ordered.lua:218: …". A machine can store that text, so it must be equal
-- on all members and in all releases (spec/lua/sandbox/misuse_spec.lua).

-- luacheck: read globals package.searchers package.loaders loadstring

local files = require "raft.machine.files"
local input = require "raft.internal.support.input"

local chunks = {}

local load = rawget(_G, "loadstring") or load
local searchers = package.searchers or rawget(package, "loaders")
local gsub, rep = string.gsub, string.rep

-- Renamed modules keep their old names.
local CHUNK_NAMES = {
  ["raft.machine.error_text"] = "raft/machine_error.lua",
  ["raft.machine.guard"] = "raft/sandbox_guard.lua",
  ["raft.machine.legacy.revision_4"] = "raft/machine/revision_4.lua",
  ["raft.machine.legacy.revision_6"] = "raft/machine/revision_6.lua",
  ["raft.machine.legacy.revision_7"] = "raft/machine/revision_7.lua",
  ["raft.machine.legacy.sandbox"] = "raft/sandbox.lua",
  ["raft.machine.nondeterminism"] = "raft/unsteady.lua",
  ["raft.machine.patterns"] = "raft/sandbox_pattern.lua",
  ["raft.machine.sandbox.package"] = "raft/machine/revision_6/package.lua",
  ["raft.machine.sandbox.time"] = "raft/machine/revision_6/time.lua",
  ["raft.machine.text"] = "raft/sandbox_text.lua",
}

--- Returns the file name that error messages show for a module. The name omits
--- the installation directory, which may differ between members.
---@param module_name string
---@return string
function chunks.name(module_name)
  return CHUNK_NAMES[module_name]
    or gsub(module_name, "%.", "/") .. ".lua"
end

--- Compiles 'source' as if all of it stood on one line of a file.
---@param name string the chunk name of the file
---@param line integer
---@param source string without comments
---@return function
function chunks.at_line(name, line, source)
  return assert(load(rep("\n", line - 1) .. gsub(source, "\n", " "), name))
end

--- Makes Lua's own require call 'searcher' before it searches package.path.
---@param searcher fun(name: string): function?, string?
function chunks.add_searcher(searcher)
  table.insert(searchers, 2, searcher)
end

--- Changes require in this lua_State so that error messages identify modules by
--- chunks.name instead of by their full path.
---@param host table functions from bindings/machine/host.c
function chunks.name_modules(host)
  local templates = package.path
  table.remove(searchers, 2) -- host.search, which has loaded this file
  chunks.add_searcher(function(name)
    local compiled = package.path == templates
      and host.search(name, "@" .. chunks.name(name))
    if compiled then
      return compiled
    end
    local path = files.search(name, package.path)
    local source = path and input.read(path)
    if not source then
      return nil
    end
    local chunk, message = load(gsub(source, "^\239\187\191", ""),
      "@" .. chunks.name(name))
    if not chunk then
      error(path .. ": " .. message, 0)
    end
    return chunk, path
  end)
end

return chunks
