-- SPDX-License-Identifier: MIT
--
-- direction.lua - checks that calls between the parts of a module point down,
-- and that its files do not call each other in a circle.
--
-- A part is a subdirectory of the module, its directory itself, or a file that
-- is named in the order. A reference is a symbol that a file of one part uses
-- and another part defines. Two tables in a document give the order of the
-- parts, the highest first, and the few references that may point up.

local direction = {}

direction.TOP = "core/replica"
direction.DOCUMENT = "docs/internals/member.md"

--- The modules whose files must not form a circle.
direction.WITHOUT_CIRCLES = { "core/client", "core/replica" }

local UPWARD_MAX = 10

--- Returns the height of each part, and the allowed references as a set of
--- texts "FILE SYMBOL". The parts of one row have the same height.
function direction.read_tables(document)
  local height, allowed, count = {}, {}, 0
  for line in document:gmatch "[^\n]+" do
    local parts = line:match "^| (`[%w_/`, ]+`) |"
    local file, name = line:match "^| `(%S+%.c)` | `([%w_]+)` | [^%s|].*|$"
    if parts and parts:find "/" then
      count = count + 1
      for part in parts:gmatch "`(.-)`" do
        height[part] = -count
      end
    elseif file then
      allowed[file .. " " .. name] = true
    end
  end
  return height, allowed
end

--- Returns the source file of an object, source or header, relative to 'top',
--- and its part. Returns nil for a file of another module.
function direction.source_of(top, height, path)
  local stem, kind = path:match(top .. "/(.-)%.([och])$")
  if not stem then
    return nil
  end
  local file = stem .. (kind == "h" and ".h" or ".c")
  if height[stem] then
    return file, stem
  end
  return file, stem:match "^[^/]+/" or top
end

--- Reports references that point up without a row in the document, rows without
-- such a reference, and more than UPWARD_MAX upward references in all.
---@param document string the text of the module's DOCUMENT
---@param symbols table[] as returned by object.symbols
---@param module { TOP: string, DOCUMENT: string }? default: core/replica
---@return table[] complaints
function direction.check(document, symbols, module)
  module = module or direction
  local height, allowed = direction.read_tables(document)
  local found, home, upward = {}, {}, 0
  local function complain(path, format, ...)
    found[#found + 1] = { path = path, text = format:format(...) }
  end
  for _, symbol in ipairs(symbols) do
    local _, part = direction.source_of(module.TOP, height, symbol.file)
    if part and not height[part] then
      height[part] = math.huge
      complain(module.DOCUMENT, "the order of the parts lacks %s", part)
    end
    if part and symbol.kind:find "[TDRB]" then
      home[symbol.name] = part
    end
  end
  for _, symbol in ipairs(symbols) do
    local file, part = direction.source_of(module.TOP, height, symbol.file)
    local other = part and symbol.kind == "U" and home[symbol.name]
    if other and height[other] > height[part] then
      upward = upward + 1
      if not allowed[file .. " " .. symbol.name] then
        complain(module.TOP .. "/" .. file,
          "uses %s of %s, which lies above %s", symbol.name, other, part)
      end
      allowed[file .. " " .. symbol.name] = nil
    end
  end
  for row in pairs(allowed) do
    complain(module.DOCUMENT, "no such reference points up: %s", row)
  end
  if upward > UPWARD_MAX then
    complain(module.DOCUMENT, "%d references point up, the limit is %d",
      upward, UPWARD_MAX)
  end
  return found
end

-- Returns the files of the module 'top' in the order of 'symbols'. Each has a
-- 'path', and a list 'uses' of the symbols that it takes from other such files.
local function files_of(top, symbols)
  local files, by_path, home = {}, {}, {}
  for _, symbol in ipairs(symbols) do
    local name = direction.source_of(top, {}, symbol.file)
    if name and not by_path[symbol.file] then
      by_path[symbol.file] = { path = top .. "/" .. name, uses = {} }
      files[#files + 1] = by_path[symbol.file]
    end
    if name and symbol.kind:find "[TDRB]" then
      home[symbol.name] = by_path[symbol.file]
    end
  end
  for _, symbol in ipairs(symbols) do
    local file = by_path[symbol.file]
    if file and symbol.kind == "U" and home[symbol.name] then
      table.insert(file.uses, { name = symbol.name, file = home[symbol.name] })
    end
  end
  return files
end

--- Reports each reference that closes a circle between the files of a module.
---@param top string the module's directory
---@param symbols table[] as returned by object.symbols
---@return table[] complaints
function direction.circles(top, symbols)
  -- 'trail' describes the references that lead to the file being visited, and
  -- 'place' says where the reference of each file on that way is.
  local found, trail, place, is_done = {}, {}, {}, {}
  local function visit(file)
    if is_done[file] then
      return
    end
    local here = #trail + 1
    place[file] = here
    for _, use in ipairs(file.uses) do
      trail[here] = ("%s of %s"):format(use.name, use.file.path)
      if place[use.file] then
        found[#found + 1] = { path = use.file.path, text = ("uses %s: join "
          .. "these files, or move a function out of the circle"):format(
          table.concat(trail, ", which uses ", place[use.file])) }
      else
        visit(use.file)
      end
    end
    trail[here], place[file], is_done[file] = nil, nil, true
  end
  for _, file in ipairs(files_of(top, symbols)) do
    visit(file)
  end
  return found
end

return direction
