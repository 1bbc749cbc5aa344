-- SPDX-License-Identifier: MIT
--
-- list.lua - compares the sources on disk with the lists in CMakeLists.txt and
-- in the rockspec. CMakeLists.txt lists the C files and is written by hand. The
-- rockspec lists the Lua files, and `scripts/tidy --sync` writes that list.

local list = {}

--- The file that the rock installs under the old name of each renamed module.
list.MOVED = "lua/raft/compat/moved.lua"

local function sorted(set)
  local names = {}
  for name in pairs(set) do
    names[#names + 1] = name
  end
  table.sort(names)
  return names
end

--- Selects the sources of raft.core: the C files of core/ and bindings/.
function list.on_disk(paths)
  local set = {}
  for _, path in ipairs(paths) do
    if path:find("^core/.+%.c$") or path:find("^bindings/.+%.c$") then
      set[path] = true
    end
  end
  return sorted(set)
end

--- Lists the sources of raft.core according to CMakeLists.txt. That file names
-- bindings/module.c outside its source lists, so it is searched for separately.
function list.in_cmake(text)
  local set = {}
  for line in text:gmatch("[^\n]+") do
    local path = line:match("^%s+(core/%S+%.c)$")
      or line:match("^%s+(bindings/%S+%.c)$")
    if path then
      set[path] = true
    end
  end
  if text:find("core bindings/module.c", 1, true) then
    set["bindings/module.c"] = true
  end
  return sorted(set)
end

--- Loads the rockspec, a Lua file that sets globals, as a table.
function list.rockspec(text)
  local values = {}
  local chunk
  if setfenv then -- luacheck: ignore 113
    chunk = assert(loadstring(text, "=rockspec")) -- luacheck: ignore 113
    setfenv(chunk, values) -- luacheck: ignore 113
  else
    chunk = assert(load(text, "=rockspec", "t", values))
  end
  chunk()
  return values
end

--- Reports what is in one list and not in the other.
function list.compare(here, there, here_name, there_name)
  local found, in_here, in_there = {}, {}, {}
  for _, path in ipairs(here) do
    in_here[path] = true
  end
  for _, path in ipairs(there) do
    in_there[path] = true
    if not in_here[path] then
      found[#found + 1] = { path = path, text = ("is in %s, not in %s")
        :format(there_name, here_name) }
    end
  end
  for _, path in ipairs(here) do
    if not in_there[path] then
      found[#found + 1] = { path = path, text = ("is in %s, not in %s")
        :format(here_name, there_name) }
    end
  end
  return found
end

--- Returns the name under which the rockspec installs a file:
-- "lua/raft/init.lua" -> "raft.init".
function list.module_of(path)
  return (path:gsub("^lua/", ""):gsub("%.lua$", ""):gsub("/", "."))
end

--- Reports modules of lua/ that the rock does not install, or installs from
-- another file.
function list.modules(paths, rockspec)
  local found, seen = {}, {}
  local installed = rockspec.build.install.lua
  for _, path in ipairs(paths) do
    if path:find("^lua/.+%.lua$") then
      local name = list.module_of(path)
      seen[name] = true
      if installed[name] ~= path then
        found[#found + 1] = { path = path,
          text = "is not installed by the rockspec as " .. name }
      end
    end
  end
  for name, path in pairs(installed) do
    if not seen[name] and path ~= list.MOVED then
      found[#found + 1] = { path = name,
        text = "is in the rockspec, not in lua/" }
    end
  end
  return found
end

--- Reports each old name of a renamed module under which the rock does not
-- install the file list.MOVED.
-- @param moved maps each old module name to the new name
function list.moved(moved, rockspec)
  local found = {}
  local installed = (rockspec.build.install or {}).lua or {}
  for _, name in ipairs(sorted(moved)) do
    if installed[name] ~= list.MOVED then
      found[#found + 1] = { path = list.MOVED,
        text = "is not installed by the rockspec as " .. name }
    end
  end
  return found
end

--- Complains unless the rock installs scripts/luaraft as the command luaraft.
function list.command(paths, rockspec)
  local install = rockspec.build.install or {}
  local installed = (install.bin or {}).luaraft
  for _, path in ipairs(paths) do
    if path == "scripts/luaraft" and installed ~= path then
      return { { path = path,
        text = "is not installed by the rockspec as luaraft" } }
    elseif path == installed then
      return {}
    end
  end
  if installed then
    return { { path = installed, text = "is in the rockspec, not there" } }
  end
  return {}
end

-- Returns the rockspec's 'text' with 'lines' in place of the lines between its
-- comments "begin NAME" and "end NAME".
local function between(text, name, lines)
  local first, last = "-- begin " .. name .. "\n", "-- end " .. name .. "\n"
  local _, from = text:find(first, 1, true)
  local to = text:find("[ ]*" .. last:gsub("%-", "%%-"), from)
  assert(from and to, "the rockspec has lost its marks for " .. name)
  return text:sub(1, from) .. table.concat(lines) .. text:sub(to)
end

local ENTRY = '      ["%s"] = "%s",\n'

--- Returns the rockspec's text with updated lists.
-- @param moved maps each old module name to the new name
function list.sync(text, paths, moved)
  local modules, old = {}, {}
  for _, path in ipairs(paths) do
    if path:find("^lua/.+%.lua$") then
      modules[#modules + 1] = ENTRY:format(list.module_of(path), path)
    end
  end
  for i, name in ipairs(sorted(moved)) do
    old[i] = ENTRY:format(name, list.MOVED)
  end
  return between(between(text, "modules", modules), "moved", old)
end

return list
