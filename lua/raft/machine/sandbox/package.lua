-- SPDX-License-Identifier: MIT
--
-- package.lua - the sandbox's table 'package', and require of Lua's libraries.
--
-- A file may test for the global 'package' to learn whether it runs in the
-- sandbox. So that global exists only for a machine that cannot be loaded
-- without it, or that requires "package".

local read_only = require("raft.machine.sandbox.parts").read_only

local package = {}

local STANDARD = { _G = true, bit = true, bit32 = true, coroutine = true,
  debug = true, io = true, math = true, os = true, package = true,
  string = true, table = true, utf8 = true }

--- Makes a sandbox note that a file has read the absent global 'package'. Lua's
--- own error would speak only of a nil value.
---@param made raft.machine.Sandbox
function package.note_package(made)
  setmetatable(made.globals, { __index = function(_, name)
    if name == "package" then
      made.hint = "package is not in the sandbox, and a library can neither use"
        .. " it nor set globals"
    end
  end })
end

--- Adds the same for the 'loadstring' of Lua 5.1, which comes with 'package'.
---@param made raft.machine.Sandbox
function package.note_loadstring(made)
  if _VERSION ~= "Lua 5.1" then
    return
  end
  local meta = getmetatable(made.globals)
  local note_package = meta.__index
  function meta.__index(globals, name)
    if name == "loadstring" then
      made.hint = "loadstring is not in the sandbox: use load"
    end
    return note_package(globals, name)
  end
end

-- Returns a view of 'content' that a file may change while it is being loaded.
local function settable(loader, name, content)
  local shown = read_only(loader.sandbox, name, content)
  local meta = debug.getmetatable(shown)
  function meta.__newindex(_, key, value)
    if loader.frozen or type(key) ~= "string" then
      error(name .. " can be changed only at the top of a file, by name", 2)
    end
    content[key] = value
  end
  return shown
end

--- Makes the global 'package', and what else libraries use to look at their
--- environment: a rawget that sees globals, and the loadstring of Lua 5.1.
---@param loader raft.machine.Loader
function package.install(loader)
  local made = assert(loader.sandbox)
  local loaded = settable(loader, "package.loaded", loader.loaded)
  debug.getmetatable(loaded).__index = function(_, name)
    if loader.loaded[name] == nil then
      return package.standard(loader, name)
    end
    return loader.loaded[name]
  end
  made.globals.package = settable(loader, "package", {
    config = "/\n;\n?\n!\n-\n", path = "", cpath = "", loaded = loaded,
    preload = settable(loader, "package.preload", loader.preload),
    searchpath = function()
      return nil, "a machine has no files"
    end,
  })
  made.globals.rawget, made.hint = made.in_c.rawget, nil
  if _VERSION == "Lua 5.1" then
    made.globals.loadstring = made.globals.load
  end
end

--- Undoes package.install, before the files are loaded again.
---@param loader raft.machine.Loader
function package.remove(loader)
  local globals = assert(loader.sandbox).globals
  globals.package, globals.loadstring, globals.rawget = nil, nil, rawget
end

--- Returns the sandbox's version of the standard library with this name.
---@param loader raft.machine.Loader
---@param name string
---@return table?
function package.standard(loader, name)
  local globals = assert(loader.sandbox).globals
  if name == "package" and not (loader.frozen or globals.package) then
    package.install(loader)
  end
  return STANDARD[name] and globals[name]
end

return package
