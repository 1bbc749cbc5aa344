-- SPDX-License-Identifier: MIT
--
-- patches.lua - lists the patches of spec/bugs, checks that they apply, and
-- makes the patched copy of the sources for the build with bugs.
--
-- A file of the copy is written only when its contents change, so that the next
-- build does not recompile unchanged files. A "complaint" is a table with the
-- 'path' of a patch and a 'text' that says what is wrong. 'root' is the root
-- directory of the checkout.

local diff = require "scripts.lib.patches.diff"
local input = require "raft.internal.support.input"
local shell = require "raft.internal.support.shell"
local switched = require "scripts.lib.patches.switched"

local patches = {}

local SWITCH = "spec/bugs/switch/hooks.patch"
-- The headers that switch bugs on at run time, each with its path in the
-- patched copy of the sources.
local ADDED = { ["spec/bugs/switch/bug.h"] = "core/base/bug.h",
                ["spec/bugs/switch/bug_switch.h"] = "bindings/bug_switch.h" }

local function read(path)
  return (input.read(path))
end

local function write(path, text)
  local file = assert(io.open(path, "wb"))
  assert(file:write(text))
  assert(file:close())
end

local function text_of(lines)
  return table.concat(lines, "\n") .. "\n"
end

local function paths(root, format, ...)
  local list = {}
  local pipe = shell.open("cd -- %s && %s | LC_ALL=C sort", root,
    shell.line(format, ...))
  for path in pipe:lines() do
    list[#list + 1] = path
  end
  pipe:close()
  return list
end

--- Returns the patches of all bugs, as diff.read parses them. Each also has the
-- fields 'name', 'seen', 'does' and 'caught', from its lines "Bug:", "Seen:",
-- "Does:" and "Caught:".
function patches.list(root)
  local list = {}
  for i, path in ipairs(paths(root, "find spec/bugs -name '*.patch'"
    .. " ! -path %s", SWITCH)) do
    local patch = diff.read(path, read(root .. "/" .. path))
    patch.name = patch.head:match("^Bug: ([%w_]+)\n")
    patch.seen = patch.head:match("\nSeen: ([^\n]+)")
    patch.does = patch.head:match("\nDoes: ([^\n]+)")
    patch.caught = patch.head:match("\nCaught: ([^\n]+)")
    list[i] = patch
  end
  return list
end

-- ---- locating patches in the sources --------------------------------------

-- Locates the hunks of a patch, and calls use(lines, edits, file) for each file
-- that the patch changes. sources(path) returns the lines of a file. Adds a
-- complaint to 'found' for each hunk that does not apply.
local function place(patch, sources, found, use)
  for _, file in ipairs(patch.files) do
    local lines, all = sources(file.path), {}
    for _, hunk in ipairs(file.hunks) do
      local edits = lines and diff.place(lines, hunk)
      if not edits then
        found[#found + 1] = { path = patch.path, text = (lines
          and "%s has other lines in %s" or "there is no %s, with %s")
          :format(file.path, diff.name(hunk.name))
          .. ": run scripts/bugs refresh" }
      end
      for _, edit in ipairs(edits or {}) do
        all[#all + 1] = edit
      end
    end
    use(lines, all, file)
  end
end

-- Returns a function that takes a path and returns that file's lines, or false
-- if there is no such file. The function reads each file only once.
local function reader(root)
  local known = {}
  return function (path)
    if known[path] == nil then
      local text = read(root .. "/" .. path)
      known[path] = text and diff.lines(text) or false
    end
    return known[path]
  end
end

-- Applies the patches in 'list' in memory. Returns a table that maps each
-- changed file's path to its new lines, and a list of complaints.
local function make_all(root, list)
  local found, plain, changes, made = {}, reader(root), {}, {}
  local hooks = read(root .. "/" .. SWITCH)
  place(diff.read(SWITCH, hooks or ""), plain, found,
    function (lines, edits, file)
      made[file.path] = lines and diff.apply(lines, edits)
    end)
  local function sources(path)
    return made[path] or plain(path)
  end
  for _, patch in ipairs(list) do
    if not (patch.name and patch.seen and patch.does
            and patch.path:find("/" .. patch.name .. ".patch", 1, true)) then
      found[#found + 1] = { path = patch.path, text = "expected the lines Bug:"
        .. " (the name of the file), Seen: and Does: at the beginning" }
    end
    place(patch, sources, found, function (_, edits, file)
      changes[file.path] = changes[file.path] or {}
      table.insert(changes[file.path],
        { bug = patch.name, edits = edits, path = patch.path })
    end)
  end
  for path, list_of_path in pairs(changes) do
    local lines, message, change = sources(path), nil, nil
    if lines then
      lines, message, change = switched.file(lines, list_of_path)
    end
    made[path] = lines
    if message then
      found[#found + 1] = { path = change.path, text = path .. ": " .. message }
    end
  end
  return made, found
end

--- Reports patches that do not apply, alone or with the others.
function patches.check(root, list)
  local _, found = make_all(root, list)
  return found
end

-- ---- the patched copy of the sources ----------------------------------------

local function rows_of(list)
  local rows = { "/* Written by scripts/bugs. */", "#define RAFT_BUGS(X) \\" }
  for _, patch in ipairs(list) do
    rows[#rows + 1] = ('  X (%s, "%s", "%s", "%s") \\'):format(
      patch.name:upper(), patch.name, patch.seen, patch.does)
  end
  rows[#rows + 1] = ""
  return text_of(rows)
end

--- Copies the sources into a directory, and applies all patches to the copy.
-- @return complaints; nothing was written when there are any
function patches.copy(root, dir)
  local list = patches.list(root)
  local made, found = make_all(root, list)
  if #found > 0 then
    return found
  end
  local wanted = { ["core/base/bug_list.h"] = rows_of(list) }
  for path, target in pairs(ADDED) do
    wanted[target] = read(root .. "/" .. path)
  end
  for _, path in ipairs(paths(root, "find CMakeLists.txt core bindings spec"
    .. " -name '*.[ch]' ! -path 'spec/bugs/*' -o -name CMakeLists.txt")) do
    wanted[path] = made[path] and text_of(made[path]) or read(root .. "/"
      .. path)
  end
  shell.run("mkdir -p -- %s", dir)
  local old = paths(dir, "find . -type f")
  if old[1] and not read(dir .. "/core/base/bug_list.h") then
    return { { path = dir, text = "expected a new directory, or a copy"
      .. " made before, got one with " .. old[1]:sub(3) } }
  end
  for _, path in ipairs(old) do
    path = path:sub(3)
    if not wanted[path] then
      os.remove(dir .. "/" .. path)
    end
  end
  local dirs = {}
  for path, text in pairs(wanted) do
    local name = dir .. "/" .. path
    if read(name) ~= text then
      local above = name:match("^(.*)/")
      if not dirs[above] then
        dirs[above] = shell.run("mkdir -p -- %s", above)
      end
      write(name, text)
    end
  end
  return {}
end

-- ---- refreshing -------------------------------------------------------------

-- Locates a hunk in its original file or, if the code has moved, in the only
-- file that has the hunk's function with matching lines. Returns the file's
-- path and the edits, or nil.
local function find(root, sources, path, hunk)
  local lines = sources(path)
  local edits = lines and (diff.place(lines, hunk) or diff.search(lines, hunk)
    or diff.place(lines, hunk, true))
  if edits then
    return path, edits
  end
  local found, count = nil, 0
  for _, other in ipairs(paths(root, "find core bindings spec -name %s",
    "*." .. path:match("%w+$"))) do
    local there = diff.search(sources(other), hunk)
    if there then
      found, edits, count = other, there, count + 1
    end
  end
  if count == 1 then
    return found, edits
  end
end

local function refreshed(root, sources, patch, found)
  local files, order = {}, {}
  for _, file in ipairs(patch.files) do
    for _, hunk in ipairs(file.hunks) do
      local path, edits = find(root, sources, file.path, hunk)
      if not path then
        found[#found + 1] = { path = patch.path, text = ("%s: what it changes"
          .. " in %s has changed itself: edit the patch by hand"):format(
          file.path, diff.name(hunk.name)) }
        return nil
      end
      if not files[path] then
        files[path], order[#order + 1] = {}, path
      end
      for _, edit in ipairs(edits) do
        table.insert(files[path], edit)
      end
    end
  end
  local out = { patch.head }
  for _, path in ipairs(order) do
    table.sort(files[path], function (a, b) return a.at < b.at end)
    out[#out + 1] = diff.write(path, sources(path), files[path])
  end
  return table.concat(out)
end

--- Rewrites the patches that no longer match the sources exactly.
-- @return the number rewritten, and complaints about patches that do not apply
function patches.refresh(root)
  local sources, found, count = reader(root), {}, 0
  local list = patches.list(root)
  list[#list + 1] = diff.read(SWITCH, read(root .. "/" .. SWITCH) or "")
  for _, patch in ipairs(list) do
    local path = root .. "/" .. patch.path
    local text = refreshed(root, sources, patch, found)
    if #patch.files > 0 and text and text ~= read(path) then
      write(path, text)
      count = count + 1
    end
  end
  return count, found
end

return patches
