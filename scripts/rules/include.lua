-- SPDX-License-Identifier: MIT
--
-- include.lua - checks that each source directory includes only the directories
-- and system headers that are allowed for it.
--
-- The allowed directories are read from the tables under "Dependencies" in
-- docs/architecture.md. A row names a directory, its subject, and the
-- directories that it may include:
--
--   | `core/wal` | the log on disk | base port raft wal/recovery wire |
--
-- A table row covers both the directory and the Lua file with the row's name
-- (lua/raft/chaos and lua/raft/chaos.lua). A file belongs to the row with the
-- longest matching path. The dependencies in the last column may be relative to
-- core/, bindings/ or lua/raft/. A row names only rows above it, or rows of its
-- own module (core/sim and core/sim/net), so there is no cycle between modules.
-- `scripts/tidy --sync` writes that column.

local source = require "scripts.rules.source"

local include = {}

--- The document that holds the dependency tables.
include.DOCUMENT = "docs/architecture.md"

-- Headers of the C library that need no operating system.
local PLAIN = "stdbool.h stddef.h stdint.h string.h"
local TEXT = PLAIN .. " stdarg.h stdio.h stdlib.h inttypes.h limits.h"

-- Maps each directory of core/ to the system headers that it may include.
-- core/uv implements sockets, threads, files and clocks, so it may include any
-- header except Lua's.
include.OUTSIDE = {
  base = TEXT .. " setjmp.h xxhash.h",
  raft = PLAIN,
  port = PLAIN,
  wire = TEXT .. " math.h msgpack.h",
  wal = TEXT,
  session = TEXT,
  replica = TEXT,
  recover = TEXT,
  client = TEXT,
  fault = TEXT,
  check = TEXT,
  history = TEXT .. " math.h",
  sim = TEXT,
}

local function has_word(list, word)
  return (" " .. list .. " "):find(" " .. word .. " ", 1, true) ~= nil
end

--- Reports the forbidden system headers that a file of core/ includes.
function include.outside(file)
  local found = {}
  local directory = file.path:match("^core/([%w_]+)/[%w_/]+%.[ch]$")
  if not directory then
    return found
  end
  for number, line in ipairs(source.lines(file.text)) do
    local name = line:match("^%s*#%s*include%s*<([^>]+)>")
    local problem
    if name and (name:find("^lua") or name == "lauxlib.h") then
      problem = ("<%s> is for bindings/ only"):format(name)
    elseif name and include.OUTSIDE[name:match("^(%w+)/")] then
      problem = ('write "%s", so that the dependency is checked'):format(name)
    elseif name and directory ~= "uv"
      and not has_word(include.OUTSIDE[directory] or PLAIN, name) then
      problem = ("core/%s must not use <%s>"):format(directory, name)
    end
    found[#found + 1] = problem and { line = number, text = problem }
  end
  return found
end

-- ---- the tables ------------------------------------------------------------

local ROOTS = { "core/", "bindings/", "lua/raft/" }

local function root_of(path)
  for _, root in ipairs(ROOTS) do
    if (path .. "/"):sub(1, #root) == root then
      return root
    end
  end
  return nil
end

-- "core/sim/net" and "core/sim" both belong to the module "core/sim".
local function module_of(path)
  local root = root_of(path)
  return root == "bindings/" and "bindings"
    or root .. path:sub(#root + 1):match("^[^/]*")
end

--- Parses the dependency tables of a document. Each row has a directory's
--- 'path', its 'line' in the document, and the 'names' of its dependencies. The
--- resulting list is also indexed by path.
function include.rows(document)
  local rows = {}
  for number, line in ipairs(source.lines(document)) do
    local path, subject, names
      = line:match("^| `([%w_/]+)` | *([^|]-) *| *([%w_/ ]-) *|$")
    if path and root_of(path) then
      local row = { path = path, line = number, subject = subject,
        words = names, names = {} }
      rows[#rows + 1], rows[path] = row, row
      row.order = #rows
    end
  end
  for _, row in ipairs(rows) do
    for name in row.words:gmatch("%S+") do
      local near = root_of(row.path) .. name
      row.names[#row.names + 1] = rows[near] and near or name
    end
  end
  return rows
end

--- Returns the table row with the longest path that matches a file, or nil.
function include.row_of(rows, path)
  local name = path:gsub("%.%w+$", "")
  while name do
    if rows[name] then
      return rows[name]
    end
    name = name:match("^(.+)/[^/]*$")
  end
  return nil
end

-- Reports mistakes in the dependency tables themselves.
local function check_rows(rows)
  local found = {}
  for _, row in ipairs(rows) do
    if row.subject == "?" then
      found[#found + 1] = { path = include.DOCUMENT, line = row.line,
        text = "say what " .. row.path .. " is for, in place of ?" }
    end
    for _, name in ipairs(row.names) do
      local other = rows[name]
      local problem
      if not other then
        problem = ("'%s' in the row of %s has no row"):format(name, row.path)
      elseif other.order >= row.order
        and module_of(name) ~= module_of(row.path) then
        problem = ("%s may not depend on %s, whose table row comes later")
          :format(row.path, name)
      end
      found[#found + 1] = problem
        and { path = include.DOCUMENT, line = row.line, text = problem }
    end
  end
  return found
end

-- ---- the files -------------------------------------------------------------

-- Returns the file that a line of C includes, relative to the checkout's root.
local function included(line)
  local name = line:match('^%s*#%s*include%s*"([^"]+)"')
  if not name then
    return nil
  end
  return name:find("^bindings/") and name or "core/" .. name
end

-- Returns the file of this project that a line of Lua requires, or nil. The C
-- module raft.core counts as a file of bindings/. 'exists' is the set of the
-- project's paths.
local function required(line, exists)
  local before, name
    = line:match('^(.-)require%s*%(?%s*"(raft[%w_%.]*)"')
  before = before and before:gsub('"[^"]*"', ""):gsub("'[^']*'", "")
  if not name or before:find("%-%-") or before:find("['\"]") then
    return nil
  elseif name == "raft.core" then
    return "bindings/module.c"
  elseif name == "raft" then
    return "lua/raft/init.lua"
  end
  local path = "lua/" .. name:gsub("%.", "/") .. ".lua"
  return exists[path] and path or nil -- old module names have no file
end

-- Returns the row of the dependency table that covers a file, or nil. A C file
-- needs a row for its own directory, while a Lua file may use the row of a
-- parent directory.
local function own_row(rows, path)
  local row = include.row_of(rows, path)
  if row and (path:find("%.lua$") or row.path == path:match("^(.*)/")) then
    return row
  end
  return nil
end

local function has_row_to_have(path)
  return root_of(path) and path:find("%.[chl][ua]*$")
end

-- Calls see(row, other, file, number, target) for each include or require that
-- crosses from one table row to another. Line 'number' of 'file', which belongs
-- to 'row', includes the file 'target'. 'other' is the row of 'target', or nil
-- if 'target' has no row.
local function each_include(rows, files, see)
  local exists = {}
  for _, file in ipairs(files) do
    exists[file.path] = true
  end
  for _, file in ipairs(files) do
    local row = has_row_to_have(file.path) and own_row(rows, file.path)
    local target_of = file.path:find("%.lua$") and required or included
    for number, line in ipairs(row and source.lines(file.text) or {}) do
      local target = target_of(line, exists)
      local other = target and include.row_of(rows, target)
      if target and other ~= row then
        see(row, other, file, number, target)
      end
    end
  end
end

local function has_name(row, path)
  for _, name in ipairs(row.names) do
    if name == path then
      return true
    end
  end
  return false
end

local function check_used(rows, files, used)
  local found, has_files = {}, {}
  for _, file in ipairs(files) do
    local row = has_row_to_have(file.path) and own_row(rows, file.path)
    if row then
      has_files[row.path] = true
    elseif has_row_to_have(file.path) then
      found[#found + 1] = { path = file.path, line = 1, text =
        "its directory has no row in " .. include.DOCUMENT }
    end
  end
  for _, row in ipairs(rows) do
    for _, name in ipairs(row.names) do
      if rows[name] and not used[row.path .. " " .. name] then
        found[#found + 1] = { path = include.DOCUMENT, line = row.line,
          text = ("no file of %s includes %s"):format(row.path, name) }
      end
    end
    if not has_files[row.path] then
      found[#found + 1] = { path = include.DOCUMENT, line = row.line,
        text = row.path .. " has no files" }
    end
  end
  return found
end

--- Reports includes that the document does not list, and listed directories and
-- dependencies that do not exist in the sources.
-- @param files all files of the project, each with its 'path' and 'text'
function include.dependencies(document, files)
  local rows, used = include.rows(document), {}
  local found = check_rows(rows)
  each_include(rows, files, function (row, other, file, number, target)
    local problem
    if not other then
      problem = ("%s has no row in %s"):format(target, include.DOCUMENT)
    elseif not has_name(row, other.path) then
      problem = ("%s must not include %s: %s does not say so"):format(row.path,
        other.path, include.DOCUMENT)
    else
      used[row.path .. " " .. other.path] = true
    end
    found[#found + 1] = problem
      and { path = file.path, line = number, text = problem }
  end)
  for _, one in ipairs(check_used(rows, files, used)) do
    found[#found + 1] = one
  end
  return found
end

-- ---- writing the tables ----------------------------------------------------

-- Adds each missing C directory to the dependency table. Its row goes after the
-- last row of the same module, or else after the last row of core/ or
-- bindings/.
local function add_rows(document, files)
  local rows = include.rows(document)
  local lines = source.lines(document)
  for _, file in ipairs(files) do
    local path = file.path:match("^(.*)/")
    if has_row_to_have(file.path) and file.path:find("%.[ch]$")
      and not rows[path] then
      local after = 0
      for _, row in ipairs(rows) do
        if module_of(row.path) == module_of(path) then
          after = row.line
        end
      end
      for _, row in ipairs(after == 0 and rows or {}) do
        after = root_of(row.path) == root_of(path) and row.line or after
      end
      table.insert(lines, after + 1, ("| `%s` | ? | |"):format(path))
      rows = include.rows(table.concat(lines, "\n"))
    end
  end
  return lines
end

--- Returns the document with its tables updated from the sources. A new
-- directory gets the subject "?", which include.dependencies reports until
-- someone replaces it. Rows are not reordered, so a new dependency on a later
-- row of another module still fails the check.
function include.sync(document, files)
  local lines = add_rows(document, files)
  local rows, names, has_files = include.rows(table.concat(lines, "\n")), {}, {}
  for _, file in ipairs(files) do
    local row = has_row_to_have(file.path) and own_row(rows, file.path)
    has_files[row and row.path or 1] = true
  end
  each_include(rows, files, function (row, other)
    local root, all = root_of(row.path), names[row] or {}
    local name = other and other.path
    if name and name:sub(1, #root) == root then
      name = name:sub(#root + 1)
    end
    if name and not all[name] then
      all[name], all[#all + 1] = true, name
    end
    names[row] = all
  end)
  for i = #rows, 1, -1 do
    local row = rows[i]
    local list = names[row] or {}
    table.sort(list)
    if has_files[row.path] then
      lines[row.line] = ("| `%s` |%s| %s |"):format(row.path,
        lines[row.line]:match("^|[^|]*|([^|]*)|"), table.concat(list, " "))
    else
      table.remove(lines, row.line)
    end
  end
  return table.concat(lines, "\n") .. "\n"
end

--- Checks that product code contains no switches for deliberate bugs.
function include.bug_build(file)
  local found = {}
  if not file.path:find("^core/") and not file.path:find("^bindings/") then
    return found
  end
  for number, line in ipairs(source.lines(file.text)) do
    if line:find("raft_bug", 1, true) then
      found[#found + 1] = { line = number,
        text = "a known bug is a patch in spec/bugs" }
    end
  end
  return found
end

include.rules = { "outside", "bug_build" }

return include
