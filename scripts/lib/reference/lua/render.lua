-- SPDX-License-Identifier: MIT
--
-- render.lua - writes the sections of outline.lua as Markdown.
--
-- The text of an option or parameter may end with its default: '; default "5s"'
-- or ". Default: the client's". One whose type has no "?" is required.

local markdown = require "scripts.lib.reference.markdown"
local outline = require "scripts.lib.reference.lua.outline"
local prose = require "scripts.lib.reference.lua.prose"

local render = {}

-- Results with these names need no meaning: all failures have them.
local FAILURE = { message = true, code = true, detail = true }
local NAMES = { ["[integer]"] = "1, 2, …", ["[string]"] = "any other name" }

local Writer = {}
Writer.__index = Writer

function Writer:add(block)
  if block ~= "" then
    table.insert(self.blocks, block)
  end
end

function Writer:complain(what)
  table.insert(self.problems, ("%s.md, %s: %s"):format(self.page.name,
    self.section.heading, what))
end

function Writer:near(link)
  return link:match("^" .. self.page.name .. "%.md(#.*)") or link
end

function Writer:type(row)
  local shown = {}
  for i, type in ipairs(outline.types(self.plan.index, row)) do
    if i > 1 and row.name == "options" and type:find "^fun" then
      break -- the next parameter, if the options are left out
    end
    local class = outline.classes(self.plan.index, type)[1]
    shown[i] = "`" .. type:gsub("%s*|%s*", " or ") .. "`"
    if class then
      shown[i] = ("[%s](%s)"):format(shown[i],
        self:near(self.plan.classes[class]))
    end
  end
  return table.concat(shown, " or ")
end

function Writer:meaning(row, text)
  if text == "" then
    text = (self.page.common or {})[row.name] or ""
  end
  local link = self.section.fn and self:type(row):match "`%](%b())"
  if text == "" and link then
    return ("See [the %s]%s."):format(
      row.name == "options" and "options" or "description", link)
  elseif text == "" then
    self:complain(("'%s' has no meaning"):format(row.name))
  end
  return prose.inline(text, self.link_of)
end

function Writer:default(row)
  local text, default =
    ("; " .. row.text):match "^(.-)[;.] [Dd]efault:? (.-)%.?$"
  if not text then
    local is_required = not row.is_optional and row.name:find "^%a"
    return is_required and "required" or "none", row.text
  elseif default == "true" or default == "false" then
    default = "`" .. default .. "`"
  end
  return prose.inline(default, self.link_of, true), text:sub(3)
end

function Writer:table(noun, rows, has_defaults)
  local cells = {}
  for i, row in ipairs(rows) do
    local name, type = NAMES[row.name] or "`" .. row.name .. "`", self:type(row)
    if has_defaults then
      local default, text = self:default(row)
      cells[i] = { name, type, default, self:meaning(row, text) }
    else
      if row.is_optional then
        type = type .. " or `nil`"
      end
      cells[i] = { name, type, self:meaning(row, row.text) }
    end
  end
  if #rows > 0 and has_defaults then
    self:add(markdown.table({ noun, "type", "default", "meaning" }, cells))
  elseif #rows > 0 then
    self:add(markdown.table({ noun, "type", "meaning" }, cells))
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

-- The sentence on failures says that the second result is then a message.
local function without_message(row)
  local text = ("; " .. row.text):match "^(.-); on failure: the error message$"
  local types = {}
  for _, type in ipairs(row.types) do
    if type ~= "string" or #row.types == 1 then
      types[#types + 1] = type
    end
  end
  if not text or text == "" and not types[1]:find "%u" then
    return row
  end
  return { name = row.name, types = types, text = text:sub(3) }
end

local function names_of(rows)
  local names = {}
  for i, row in ipairs(rows) do
    names[i] = row.name
  end
  return table.concat(names, ", ")
end

function Writer:results(results)
  local rows, failure = {}, nil
  for i, row in ipairs(results) do
    if i > 2 and row.name == "code" then
      failure = "nil, message, code"
    elseif failure and row.name == "detail" then
      failure = failure .. ", detail"
    elseif i == 2 and row.name == "message" then
      failure = "nil, message"
    end
    if row.text ~= "" or i == 1 or not FAILURE[row.name] then
      rows[#rows + 1] = row
    end
  end
  if rows[2] and rows[1].name == "ok" and rows[1].text == "" then
    table.remove(rows, 1) -- The index of the pages explains it.
  end
  if #rows == 1 then
    local row = rows[1]
    local is_plain = row.text == ""
      and (row == results[1] or self:type(row):find "`%]")
    self:add(("Result%s: %s%s.%s"):format(
      row == results[1] and "" or " `" .. row.name .. "`", self:type(row),
      row.is_optional and not (failure and is_plain) and " or `nil`" or "",
      is_plain and "" or " " .. self:meaning(row, row.text)))
  else
    self:table("result", rows)
  end
  if failure and results[2].name ~= "message" then -- else the usage says so
    self:add(("A failure returns [`%s`](../errors.md)."):format(failure))
  end
end

function Writer:fn(section)
  local fn, name = section.fn, section.heading
  local text = (self.page.texts or {})[name] or table.concat(fn.lines, "\n")
    :gsub("^ " .. name:gsub("%p", "%%%0") .. ": ", " ")
  if text == "" then
    self:complain "the function has no meaning"
  end
  local annotated = names_of(fn.params):gsub("^self,? ?", "")
  local real = fn.arguments and fn.arguments:sub(2, -2):gsub("%s+", " ")
    :gsub("^self,? ?", "")
  if real and real ~= annotated and real ~= annotated .. ", ..." then
    self:complain(("has (%s), but annotates (%s)"):format(real, annotated))
  end
  local results = {}
  for i, row in ipairs(fn.results) do
    results[i] = setmetatable({}, { __index = without_message(row) })
    if row.name == "" then
      results[i].name = row.types[1] == "true" and "ok" or "result"
    end
  end
  self:add(("```text\n%s%s%s(%s)\n```"):format(names_of(results),
    results[1] and " = " or "", name, names_of(section.params)))
  self:add(prose.paragraphs(text, self.link_of))
  local first, names = section.params[1], names_of(section.params)
  if (names == "options" or names == "id") and first.text == "" then
    self:add(("Parameter: %s, %s."):format(self:type(first),
      first.is_optional and "optional" or "required"))
  else
    self:table("parameter", section.params, true)
  end
  self:results(results)
  local example = self.page.usage and self.page.usage.examples[name]
  if example then
    self:add("```lua\n" .. example .. "```")
  end
end

local function page_text(plan, page, problems)
  local writer = setmetatable({ plan = plan, page = page, problems = problems,
    blocks = { "# " .. page.title }, section = {} }, Writer)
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
      writer:table(section.is_options and "option" or "field", section.fields,
        section.is_options)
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
