-- SPDX-License-Identifier: MIT
--
-- outline.lua - decides which sections the pages of Lua functions have.
--
-- A page has a 'name', a 'title', a 'summary' for the index, an opening 'text',
-- and perhaps 'common': meanings by name, for rows that have none. Its 'texts'
-- replace the comments of functions, by heading, and its 'params' replace their
-- parameters. Its 'implied' names results that its text explains. Its 'usage'
-- has examples, see usage.lua. Its items:
--
--   { "node", "node.start", as = "raft.node" }   one function of raft/node.lua
--   { "node", "Node:", as = "node:", without = "a b" }   all with this prefix
--   { heading = "The node", text = "…", class = "raft.Node", only = "a b" }
--
-- The last form is a section with the class's comment and fields, if it names a
-- class; 'is_options' adds a column of defaults. 'only' and 'without' select
-- functions or fields. Any other class gets a section after its first use.
-- 'level' is that of the heading. With 'is_index', the fields are modules and
-- functions, and link to their pages. 'params' says how many of a function's
-- parameters are public. 'renames' maps their names to those on the page.
--
-- With 'is_table', the functions up to the next heading are rows of one table.
-- Its 'text' explains the classes in 'implied', and the 'prefix' that the names
-- in the rows lack.
--
-- A function or a row whose text begins with "not public" is left out.

local markdown = require "scripts.lib.reference.markdown"

local outline = {}

-- Up to this many options stand with their function, and fields form a list.
-- More get a table of their own.
outline.FEW = 5

local function is_public(text)
  return not text:find "^%s*[Nn]ot public"
end

-- Applies an item's 'only' or 'without' to a list of things with a 'name'.
local function selected(list, item, prefix)
  local by_name, named, is_named = {}, {}, {}
  for _, one in ipairs(list) do
    by_name[one.name] = one
  end
  for name in (item.only or item.without or ""):gmatch "%S+" do
    local one = assert(by_name[prefix .. name], "not found: " .. prefix .. name)
    named[#named + 1], is_named[one] = one, true
  end
  if item.only then
    return named
  end
  local rest = {}
  for _, one in ipairs(list) do
    if not is_named[one] then
      rest[#rest + 1] = one
    end
  end
  return rest
end

-- A class's own fields come first, and hide those of its parents.
local function fields_of(index, name, fields, seen)
  local class = assert(index.classes[name], "no such class: " .. name)
  for _, field in ipairs(class.fields) do
    if not seen[field.name] and is_public(field.text) then
      fields[#fields + 1] = field
    end
    seen[field.name] = true
  end
  for _, parent in ipairs(class.parents) do
    fields_of(index, parent, fields, seen)
  end
  return fields
end

local function functions_of(index, item)
  local file, wanted = item[1], item[2]
  local found = {}
  for _, fn in ipairs(assert(index.functions[file], "no file " .. file)) do
    local prefix = fn.name:match "^(.*[.:])%a[%w_]*$"
    if fn.name == wanted
       or prefix == wanted and is_public(fn.lines[1] or "") then
      found[#found + 1] = fn
    end
  end
  assert(#found > 0, "not found: " .. wanted)
  return selected(found, item, wanted)
end

--- Returns the alternatives of a row's type, with aliases replaced.
---@return string[]
function outline.types(index, row, types)
  types = types or {}
  for _, name in ipairs(row.types) do
    if index.aliases[name] then
      outline.types(index, index.aliases[name], types)
    else
      types[#types + 1] = name
    end
  end
  return types
end

--- Returns the names of the classes that a type mentions.
---@return string[]
function outline.classes(index, type)
  local names = {}
  for name in type:gsub('%b""', ""):gmatch "[%w_.]+" do
    if index.classes[name] then
      names[#names + 1] = name
    end
  end
  return names
end

local function add(plan, page, section)
  section.link = page.name .. ".md#" .. markdown.id(section.heading)
  assert(not plan.is_taken[section.link], "two headings: " .. section.link)
  plan.is_taken[section.link] = true
  if section.group then
    table.insert(section.group.functions, section)
  elseif not section.owner then
    table.insert(plan.sections[page], section)
  end
  return section.link
end

local add_classes

local function add_section(plan, page, item, level, owner)
  local section = setmetatable({ level = level, fields = {},
    functions = item.is_table and {} or nil }, { __index = item })
  if item.class then
    section.fields = selected(fields_of(plan.index, item.class, {}, {}), item,
      "")
    local class = plan.index.classes[item.class]
    local inherited = item.is_options and not item.only
      and plan.classes[class.parents[1]]
    section.text = item.text or table.concat(class.lines, "\n")
    if inherited then
      section.fields = class.fields
    end
    if owner and section.text == "" and #section.fields <= outline.FEW
       and (owner.group or not inherited) then
      section.owner, owner.options = owner, section
    elseif inherited and section.text == "" then
      section.text = ("It also takes [these options](%s)."):format(inherited)
    end
  end
  local link = add(plan, page, section)
  if item.class then
    plan.classes[item.class] = link
  end
  if not item.is_index then
    add_classes(plan, page, section.fields, item.is_options)
  end
  return section
end

-- Adds a section for each class of these rows that has none yet.
function add_classes(plan, page, rows, is_input, owner)
  for _, row in ipairs(rows) do
    for _, type in ipairs(outline.types(plan.index, row)) do
      for _, class in ipairs(outline.classes(plan.index, type)) do
        local item = { class = class, heading = "Fields of " .. class,
          is_options = is_input and not type:find "^fun" }
        local is_options = owner and type == class and row.name == "options"
        if owner and type == class and not is_input then
          item.heading = "Result of " .. owner.heading
        elseif is_options then
          item.heading = "Options of " .. owner.heading
        end
        if not plan.classes[class] then
          add_section(plan, page, item, 3, is_options and owner)
          owner = nil
        end
      end
    end
  end
end

-- Parameters that hold options, where the name "options" is taken.
local RENAMES = { given = "options", opts = "options" }

local function add_function(plan, page, fn, item, group)
  local name = (item.as or item[2]) .. fn.name:sub(#item[2] + 1)
  local params, object = {}, name:match "^(.*):"
  for i, param in ipairs(fn.params) do
    local is_receiver = object and i == 1
      and (param.name == "self" or param.name == "_" or param.name == object)
    if is_public(param.text) and not is_receiver and i <= (item.params or i)
    then
      local shown = (item.renames or RENAMES)[param.name] or param.name
      if shown == "id" and param.types[1] == "Targets" then
        shown = "who"
      end
      params[#params + 1] = setmetatable({ name = shown }, { __index = param })
    end
  end
  params = (page.params or {})[name] or params
  local section = { heading = name, level = 2, fn = fn, params = params,
    group = group }
  plan.functions[name] = add(plan, page, section)
  local module = name:match "([%w_]+)%.[%w_]+$"
  if module and not plan.modules[module] then
    plan.modules[module] = page.name .. ".md"
  end
  add_classes(plan, page, params, true, section)
  add_classes(plan, page, fn.results, false, section)
end

---@param index table from annotations.read
---@param pages table[]
---@return table plan 'sections' by page; links to 'functions', 'classes' and
--- 'modules'
function outline.plan(index, pages)
  local plan = { index = index, sections = {}, functions = {}, classes = {},
    modules = {}, is_taken = {} }
  for _, page in ipairs(pages) do
    for _, item in ipairs(page) do
      if item.class then
        plan.classes[item.class] = "reserved"
      end
    end
  end
  for _, page in ipairs(pages) do
    plan.sections[page] = {}
    local group
    for _, item in ipairs(page) do
      if item.heading then
        local section = add_section(plan, page, item, item.level or 2)
        group = item.is_table and section
      else
        for _, fn in ipairs(functions_of(index, item)) do
          add_function(plan, page, fn, item, group)
        end
      end
    end
  end
  return plan
end

return outline
