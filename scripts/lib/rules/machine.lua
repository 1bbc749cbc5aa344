-- SPDX-License-Identifier: MIT
--
-- machine.lua - checks the order of the parts of bindings/machine, and which
-- part changes which field of struct lua_machine. DOCUMENT has the tables.
--
-- The check reads sources instead of objects. So it sees the code for every
-- version of Lua, and inline functions. It does not look into macros.

local direction = require "scripts.lib.rules.direction"
local owner = require "scripts.lib.rules.owner"
local source = require "scripts.lib.rules.source"

local machine = {}

machine.TOP = "bindings/machine"
machine.DOCUMENT = "docs/internals/machine.md"

-- All parts may use these headers, so they have no place in the order.
local OPEN = { ["internal.h"] = true, ["machine.h"] = true }

-- Adds the functions that a file defines for others, and the names that its
-- functions and tables use, in the form of object.symbols.
local function add_symbols(file, symbols)
  local bare, seen = source.bare_c(file.text), {}
  for before, name in bare:gmatch "\n(%a[^\n(]-)([%w_]+) %b() {" do
    seen[name] = true
    if file.path:find "%.h$" or not before:find "^static " then
      symbols[#symbols + 1] = { file = file.path, kind = "T", name = name }
    end
  end
  for block in bare:gmatch "%b{}" do
    for name in block:gsub("struct [%w_]+", ""):gmatch "[%w_]+" do
      if not seen[name] then
        seen[name] = true
        symbols[#symbols + 1] = { file = file.path, kind = "U", name = name }
      end
    end
  end
end

-- Whether a header declares a function that the file 'name' may call upwards.
local function declares_allowed(header, name, allowed)
  for declared in header:gmatch "([%w_]+) %(" do
    if allowed[name .. " " .. declared] then
      return true
    end
  end
  return false
end

local function check_includes(document, files, found)
  local height, allowed = direction.read_tables(document)
  local texts = {}
  for _, file in ipairs(files) do
    texts[file.path] = file.text
  end
  for _, file in ipairs(files) do
    local name, part = direction.source_of(machine.TOP, height, file.path)
    for number, line in ipairs(source.lines(file.text)) do
      local path = line:match '^%s*#%s*include%s*"(.-)"'
      if texts[path] then
        local header, other = direction.source_of(machine.TOP, height, path)
        -- A part that the order lacks lies above all others.
        if (height[other] or 0) > (height[part] or 0)
          and not declares_allowed(texts[path], name, allowed) then
          found[#found + 1] = { path = file.path, line = number, text =
            ("includes %s, which lies above %s"):format(header, part) }
        end
      end
    end
  end
end

-- Returns the changes that the document allows, as a set of texts
-- "DIRECTORY/ FIELD".
local function read_owners(document)
  local allowed = {}
  for line in document:gmatch "[^\n]+" do
    local first, fields, others = line:match "^|([^`|]+)|([^|]+)|([^|]+)|$"
    if first then
      for directory in (first .. others):gmatch "[%w_]+/" do
        for field in fields:gmatch "`(.-)`" do
          allowed[directory .. " " .. field] = true
        end
      end
    end
  end
  return allowed
end

-- Returns the set of the names by which a file may reach a struct lua_machine.
-- 'self' is one of them, unless the file uses it only for another struct.
local function machines_in(text)
  local names, has_other_self = {}, false
  for struct, variable in owner.pointers(text) do
    if struct == "lua_machine" then
      names[variable] = true
    elseif variable == "self" then
      has_other_self = true
    end
  end
  if not has_other_self then
    names.self = true
  end
  return names
end

local function check_writes(file, allowed, found)
  local directory = file.path:match(machine.TOP .. "/([^/]+/)")
  if not directory then
    return
  end
  local text = file.text:gsub("job%->self", "self")
  for variable in pairs(machines_in(text)) do
    for _, write in ipairs(owner.writes(text, variable)) do
      -- "*variable = " sets a pointer here: no machine is copied as a whole.
      if not write.is_passed and write.field ~= "everything"
        and not allowed[directory .. " " .. write.field] then
        found[#found + 1] = { path = file.path, line = write.line, text =
          ("%s does not own '%s' in %s: call a function")
            :format(directory, write.field, machine.DOCUMENT) }
      end
    end
  end
end

--- Reports calls and includes that point up, and changes of foreign fields.
---@param document string the text of DOCUMENT
---@param all table[] all files of the project, each with its 'path' and 'text'
---@return table[] complaints
function machine.check(document, all)
  local files, symbols = {}, {}
  for _, file in ipairs(all) do
    local name = file.path:match("^" .. machine.TOP .. "/(.*%.[ch])$")
    if name and not OPEN[name] then
      files[#files + 1] = file
      add_symbols(file, symbols)
    end
  end
  local found = direction.check(document, symbols, machine)
  check_includes(document, files, found)
  local allowed = read_owners(document)
  for _, file in ipairs(files) do
    check_writes(file, allowed, found)
  end
  return found
end

return machine
