-- SPDX-License-Identifier: MIT
--
-- compiled.lua - lets machines share compiled code, except under Lua 5.1.
--
-- Each start or upgrade of a member compiles the sandbox and the library in a
-- new Lua state, which takes most of the time of a short run. Here that state
-- finds another raft/machine.lua first, which keeps the bytecode in files.

local shell = require "raft.internal.support.shell"
local workshop = require "spec.support.workshop"

local compiled = {}

local STAND_IN = [[
local dir, compile, open, dump = %q, load, io.open, string.dump
local gsub, searchpath = string.gsub, package.searchpath
local function kept(name, make, ...)
  local path = dir .. "/" .. gsub(name, "/", "_")
  local chunk = loadfile(path, "b", ...)
  if not chunk then
    chunk = assert(make())
    local file = assert(open(path, "wb"))
    assert(file:write(dump(chunk)) and file:close())
  end
  return chunk
end
function load(source, name, mode, ...)
  local env = ...
  if type(name) ~= "string" or not name:find "^@" then
    return compile(source, name, mode, ...)
  end
  return kept(name .. #source, function()
    return compile(source, name, "t", env or _G)
  end, env or _G)
end
loadstring = loadstring and load
package.path = package.path:match ";(.*)"
local function search(name)
  return kept(name, function()
    return loadfile(searchpath(name, package.path))
  end)
end
for _, name in ipairs { "code", "files", "error_text", "semantics" } do
  package.preload["raft.machine." .. name] = search("raft.machine." .. name)
end
return search "raft.machine" (...)
]]

--- Calls fn(). Files of one name and size must not differ meanwhile.
function compiled.run(fn)
  local dir, before = os.tmpname(), package.path
  -- Under Lua 5.1, busted adds a searchpath that the states of machines lack.
  if _VERSION ~= "Lua 5.1" or rawget(_G, "jit") then
    require "raft.machine" -- this state needs the real one
    package.path = dir .. "/?.lua;" .. before
  end
  shell.run("rm %s && mkdir -p %s/raft", dir, dir)
  workshop.write(STAND_IN:format(dir), dir .. "/raft/machine.lua")
  local ok, result = pcall(fn)
  package.path = before
  shell.run("rm -r %s", dir)
  assert(ok, result)
  return result
end

return compiled
