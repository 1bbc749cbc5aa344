-- SPDX-License-Identifier: MIT
--
-- lua_reference.lua - compares the pages in docs/reference/lua with the
-- functions and option schemas of the running product.

local assert = require "luassert"
local lfs = require "lfs"
local markdown = require "scripts.lib.reference.markdown"

local reference = {}

local DIR = "docs/reference/lua/"

-- A section is a heading, or a function in a table. It has the 'defaults' of
-- its options by name, and perhaps the link to its 'options'.
local by_heading, by_link, texts = {}, {}, {}

local function add_section(page, heading, anchor)
  local section = { page = page, defaults = {} }
  by_heading[heading], by_link[page .. "#" .. anchor] = section, section
  return section
end

for page in lfs.dir(DIR) do
  if page:find "%.md$" then
    local section, has_defaults
    for line in io.lines(DIR .. page) do
      texts[#texts + 1] = line
      local heading = line:match "^#+ (.*)"
      local anchor, name = line:match '^| <a id="([^"]+)"></a>`([%w_.:]+)%('
      if heading then
        section = add_section(page, heading, markdown.id(heading))
      elseif name then
        section = add_section(page, name, anchor)
      elseif line:find "^| %l+ | type |" then
        has_defaults = line:find "| default |"
      end
      section.options = section.options
        or line:match "^%- `options` %(.-%]%((.-)%)"
        or line:match "It takes %[these options%]%((.-)%)"
      local option, cells = line:match "^| `([%w_]+)` | .- | (.*)"
      if option then
        section.defaults[option] = has_defaults and cells:match "^(.-) |" or ""
      end
      option = line:match "&emsp;option `([%w_]+)` |"
        or line:match "^%- .-Option `([%w_]+)`"
      if option then
        section.defaults[option] = line:match " Default: (.*)%.[ |]*$"
          or line:find " Required%.[ |]*$" and "required" or ""
      end
      anchor = line:match '^%- <a id="([^"]+)">'
      if anchor then
        by_link[page .. "#" .. anchor] = section
      end
    end
  end
end

--- The text of all pages.
reference.text = table.concat(texts, "\n")

--- Returns the value of fn's upvalue 'name'. Upvalues that are functions are
--- searched recursively.
function reference.local_of(fn, name, seen)
  seen = seen or {}
  seen[fn] = true
  for i = 1, 250 do
    local found, value = debug.getupvalue(fn, i)
    if not found then
      return nil
    elseif found == name then
      return value
    elseif type(value) == "function" and not seen[value] then
      local inner = reference.local_of(value, name, seen)
      if inner ~= nil then
        return inner
      end
    end
  end
end

-- Returns the defaults of a heading's options, or those of a function's.
local function defaults_of(heading)
  local section = by_heading[heading] or error("no heading " .. heading)
  if by_heading["Options of " .. heading] then
    section = by_heading["Options of " .. heading]
  elseif section.options then
    local page, anchor = section.options:match "(.*)(#.*)"
    section = by_link[(page == "" and section.page or page) .. anchor]
  end
  return section.defaults
end

--- Returns the set of names that have a section after a prefix such as "node:".
function reference.names(prefix)
  local names = {}
  for heading in pairs(by_heading) do
    local name = heading:sub(#prefix + 1)
    if heading:sub(1, #prefix) == prefix and name:find "^[%w_]+$" then
      names[name] = true
    end
  end
  return names
end

--- Asserts that exactly the functions of a table have sections.
---@param without string? the names of those that only luaraft uses
function reference.check_functions(prefix, functions, without)
  local names = {}
  for name, value in pairs(functions) do
    if type(value) == "function" and not name:find "^_" then
      names[name] = true
    end
  end
  for name in (without or ""):gmatch "%S+" do
    assert.is_true(names[name], name)
    names[name] = nil
  end
  assert.same(names, reference.names(prefix))
end

--- Asserts that exactly the public options of a schema have rows, with the
--- schema's defaults. See lua/raft/internal/support/options.lua.
---@param common string? the heading of further options
function reference.check_options(heading, schema, common)
  local real, listed = {}, {}
  for _, source in ipairs { common or heading, heading } do
    for name, default in pairs(defaults_of(source)) do
      listed[name] = default:gsub('[`"]', ""):gsub("(%d),(%d)", "%1%2")
    end
  end
  for name, row in pairs(schema) do
    if type(name) == "string" and not row.inner then
      if row.required then
        real[name] = "required"
      elseif row.default ~= nil and type(row.default) ~= "table" then
        real[name] = tostring(row.default)
      elseif listed[name] == "required" then
        real[name] = "optional"
      else
        real[name] = listed[name] or "a row"
      end
    end
  end
  assert.same(real, listed)
end

return reference
