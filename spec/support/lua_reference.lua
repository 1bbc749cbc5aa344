-- SPDX-License-Identifier: MIT
--
-- lua_reference.lua - compares the pages in docs/reference/lua with the
-- functions and option schemas of the running product.

local assert = require "luassert"
local lfs = require "lfs"

local reference = {}

local DIR = "docs/reference/lua/"

-- Each section has the cells of its tables' rows, by the name in the first.
local by_heading, by_link, texts = {}, {}, {}
for page in lfs.dir(DIR) do
  if page:find "%.md$" then
    local section
    for line in io.lines(DIR .. page) do
      texts[#texts + 1] = line
      local heading = line:match "^#+ (.*)"
      local name = line:match "^| `([%w_]+)` |"
      if heading then
        local anchor = heading:lower():gsub("[^%w_ -]", ""):gsub(" ", "-")
        section = { page = page, rows = {} }
        by_heading[heading], by_link[page .. "#" .. anchor] = section, section
      elseif line:find "^Parameter: .*%]%(" then
        section.rows.options = { "`options`", line }
      elseif line:find "^These add to " then
        section.common = by_link[page .. line:match "%((#.-)%)"].rows
      elseif name and not section.rows[name] then
        section.rows[name] = {}
        for cell in line:gmatch " (.-) |" do
          table.insert(section.rows[name], cell)
        end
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

--- Returns the rows below a heading. For a function with the parameter
--- 'options', these are the rows of the section to which its type links.
function reference.rows(heading)
  local section = by_heading[heading] or error("no heading " .. heading)
  local options = section.rows.options
  if options and not heading:find " " then
    local page, anchor = options[2]:match "%]%((.-)(#.-)%)"
    section = by_link[(page == "" and section.page or page) .. anchor]
  end
  for name, cells in pairs(section.common or {}) do
    section.rows[name] = section.rows[name] or cells
  end
  return section.rows
end

--- Returns the set of names that have a heading after a prefix such as "node:".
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

--- Asserts that exactly the functions of a table have headings.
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
--- schema's defaults. See lua/raft/support/options.lua.
function reference.check_options(heading, schema)
  local real, listed = {}, {}
  for name, cells in pairs(reference.rows(heading)) do
    listed[name] = cells[3]:gsub('[`"]', ""):gsub("(%d),(%d)", "%1%2")
  end
  for name, row in pairs(schema) do
    if type(name) == "string" and not row.alias and not row.inner then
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
