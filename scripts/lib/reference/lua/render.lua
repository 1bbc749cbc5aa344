-- SPDX-License-Identifier: MIT
--
-- render.lua - writes the sections of outline.lua as Markdown.

local Writer = require "scripts.lib.reference.lua.calls"
local markdown = require "scripts.lib.reference.markdown"
local outline = require "scripts.lib.reference.lua.outline"
local prose = require "scripts.lib.reference.lua.prose"

local render = {}

function Writer:add(block)
  if block ~= "" then
    table.insert(self.blocks, block)
  end
end

function Writer:list(lines)
  if lines[1] then
    self:add("- " .. table.concat(lines, "\n- "))
  end
end

function Writer:fields(section)
  local cells = {}
  for i, row in ipairs(section.fields) do
    local type, default, text = self:type(row), "", row.text
    if section.is_options then
      default, text = self:default(row)
      default = default or self.is_required(row) and "required" or ""
    else
      type = self:type_or_nil(row)
    end
    cells[i] = { self.name(row), type, default, self:meaning(row, text) }
  end
  if #cells > outline.FEW or cells[1] and section.is_options then
    self:add(markdown.filled_table({ section.is_options and "option" or "field",
      "type", "default", "meaning" }, cells))
  else
    local lines = {}
    for i, row in ipairs(cells) do
      lines[i] = ("%s (%s): %s"):format(row[1], row[2], row[4])
    end
    self:list(lines)
  end
end

function Writer:index(rows)
  local cells = {}
  for i, row in ipairs(rows) do
    local name = "`raft." .. row.name .. "`"
    local link = self.plan.functions["raft." .. row.name]
      or self.plan.modules[row.name]
    cells[i] = { link and ("[%s](%s)"):format(name, link) or name,
      self:meaning(row, row.text) }
  end
  self:add(markdown.table({ "field", "meaning" }, cells))
end

function Writer:fn(section)
  self:add(self:signature(section.heading))
  self:add(self:description())
  self:list(self:details())
  local example = self.page.usage and self.page.usage.examples[section.heading]
  if example then
    self:add("```lua\n" .. example .. "```")
  end
end

-- Adds the rows of the options of a function in a table.
function Writer:option_rows(cells, options)
  local anchor = markdown.anchor(options.heading)
  for _, row in ipairs(options.fields) do
    local default, text = self:default(row)
    local meaning, type = self:meaning(row, text), self:needed_type(row)
    if type then
      meaning = ("%s Type: %s."):format(meaning, type)
    end
    if default then
      meaning = ("%s Default: %s."):format(meaning, default)
    elseif self.is_required(row) then
      meaning = meaning .. " Required."
    end
    cells[#cells + 1] = { anchor .. "&emsp;option " .. self.name(row), meaning }
    anchor = ""
  end
end

function Writer:rows(group)
  local cells = {}
  for _, section in ipairs(group.functions) do
    self.section = section
    local text = self:description()
    assert(not text:find "```", section.heading .. ": a row has no example")
    local lines = self:details()
    table.insert(lines, 1, (text:gsub("\n?\n%- ", "<br>• ")
      :gsub("\n\n", "<br>")))
    cells[#cells + 1] = { markdown.anchor(section.heading)
      .. self:signature(section.heading:sub(#(group.prefix or "") + 1)),
      table.concat(lines, "<br>") }
    if section.options then
      self:option_rows(cells, section.options)
    end
  end
  self:add(markdown.table({ "function", "meaning" }, cells))
end

local function page_text(plan, page, problems)
  local writer = setmetatable({ plan = plan, page = page, problems = problems,
    blocks = { "# " .. page.title }, section = {}, is_shared = {} }, Writer)
  function writer.link_of(name)
    local link = plan.functions[name] or plan.classes[name]
    if link and name ~= writer.section.heading then
      return writer:near(link)
    end
  end
  writer:add(prose.paragraphs(page.text or "", writer.link_of))
  if page.usage then
    writer:add(page.usage.introduction)
    for name in pairs(page.usage.examples) do
      assert(writer:near(plan.functions[name] or ""):find "^#",
        ("%s.md has an example, but no function %s"):format(page.name, name))
    end
  end
  local shared = writer:share_parameters(plan.sections[page])
  if shared[1] then
    writer:add "Several functions take these parameters:"
    writer:list(shared)
  end
  for _, section in ipairs(plan.sections[page]) do
    writer.section = section
    writer:add(("#"):rep(section.level) .. " " .. section.heading)
    if section.fn then
      writer:fn(section)
    elseif section.is_index then
      writer:add(prose.paragraphs(section.text, writer.link_of))
      writer:index(section.fields)
    else
      writer:add(prose.paragraphs(section.text or "", writer.link_of))
      writer:fields(section)
      if section.functions then
        writer:rows(section)
      end
    end
  end
  return table.concat(writer.blocks, "\n\n")
end

--- Raises an error that lists all names without a meaning.
---@param index table from annotations.read
---@param pages table[] see outline.lua
---@return table<string, string> texts by the names of the pages
function render.pages(index, pages)
  local plan, texts, problems = outline.plan(index, pages), {}, {}
  for _, page in ipairs(pages) do
    texts[page.name] = page_text(plan, page, problems)
  end
  if #problems > 0 then
    error("incomplete annotations:\n" .. table.concat(problems, "\n"), 0)
  end
  return texts
end

return render
