-- SPDX-License-Identifier: MIT
--
-- calls.lua - writes how a function is called, and what it returns.
--
-- A function in a table is brief: it leaves out plain types, the page's common
-- parameters, and the classes that the table's text explains.

local Writer = require "scripts.lib.reference.lua.cells"
local markdown = require "scripts.lib.reference.markdown"
local prose = require "scripts.lib.reference.lua.prose"

local FAILURE = "[an error](README.md#results-and-errors)"

local function names_of(rows)
  local names = {}
  for i, row in ipairs(rows) do
    names[i] = row.name
  end
  return table.concat(names, ", ")
end

local function has_word(text, word)
  return (" " .. (text or "") .. " "):find(" " .. word .. " ", 1, true)
end

function Writer:signature(name)
  local names = {}
  for i, row in ipairs(self.section.params) do
    names[i] = row.name
    if not self.is_required(row) and row.name ~= "..." then
      names[i] = row.name .. "?"
    end
  end
  return ("`%s(%s)`"):format(name, table.concat(names, ", "))
end

--- Returns the paragraphs of the function's comment.
function Writer:description()
  local fn, name = self.section.fn, self.section.heading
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
  return prose.paragraphs(text, self.link_of)
end

function Writer:is_implied(row)
  local group = self.section.group
  return group and has_word(group.implied, row.types[1])
end

--- Returns a row's type, or nil if the reader needs none.
function Writer:needed_type(row)
  local type = self:type(row)
  if type == "`any`" then
    return nil
  elseif not self.section.group
     or type:find '[[{("]' and not self:is_implied(row) then
    return type
  end
end

-- Returns the line of a parameter or result, or nil if it would say nothing.
function Writer:line(row, text, default)
  local line, type = self.name(row), self:needed_type(row)
  local link = type and type:match "`%](%b())"
  local is_brief, words = self.section.group, {}
  local is_explained = link or self:is_implied(row)
    or is_brief and (default or (self.page.common or {})[row.name]
      or self:description():find("`" .. row.name .. "[`(]"))
  if text ~= "" or not is_explained then
    words[1] = self:meaning(row, text)
  elseif is_brief and default then
    return ("The default of %s is %s."):format(line, default)
  end
  if default then
    words[#words + 1] = "Default: " .. default .. "."
  end
  if is_brief and link and row.name == "options" and not words[1] then
    return "It takes [these options]" .. link .. "."
  elseif is_brief and link and not words[1] then
    return ("%s is a %s."):format(line, type)
  elseif type then
    line = ("%s (%s)"):format(line, type)
  end
  if words[1] then
    return line .. ": " .. table.concat(words, " ")
  elseif not is_brief then
    return line
  end
end

-- Returns all results, those of a success, and the Markdown for a failure's.
local function outcomes(results)
  local rows, successes, failure = {}, {}, nil
  for i, result in ipairs(results) do
    local row = setmetatable({}, { __index = result })
    local text = ("; " .. row.text)
      :match "^(.-); on failure: the error message$"
    if text then
      row.text, row.types = text:sub(3), {}
      for _, type in ipairs(result.types) do
        if type ~= "string" or #result.types == 1 then
          table.insert(row.types, type)
        end
      end
    end
    if row.name == "" then
      row.name = i == 1 and #results > 1 and "ok" or "result"
    end
    if i == 2 and row.name == "message" then
      failure = "`nil, message`"
    elseif i == 3 and row.name == "code" or failure and row.name == "detail"
    then
      failure = FAILURE
    else
      row.is_success = true
      table.insert(successes, row)
    end
    rows[i] = row
  end
  return rows, successes, failure
end

-- Returns the line of a function's only result, or nil if it would say nothing.
-- A text such as "nil: there is no leader" says when the function fails.
function Writer:result(row, failure)
  local type = self:type(row)
  local word, case = row.text:gsub("^(%l+) if ", "%1: "):match "^(%l+): (.*)"
  if word == "nil" and type ~= "`any`" or word == "false" then
    return ("Returns %s, or %s if %s."):format(
      word == "false" and "`true`" or type, failure or "`" .. word .. "`",
      prose.inline(case:gsub("%.$", ""), self.link_of, true))
  end
  local text = row.text ~= "" and " " .. self:meaning(row, row.text) or ""
  if failure then
    return ("Returns %s, or %s.%s"):format(type, failure, text)
  elseif text == ""
     and (self:is_implied(row) or has_word(self.page.implied, row.types[1])
       or type == "`boolean`" and self:description():find "^Returns.* whether")
  then
    return nil
  end
  local is_said = self:description():find "[Rr]eturns "
    or self:description():find "^Lists "
  local is_plain = not type:find "`%]%(" and not type:find "{"
  type = self:type_or_nil(row)
  if self.section.group and is_plain and text ~= "" then
    return "Result:" .. text
  elseif self.section.group and is_said then
    return not is_plain and ("Result: %s.%s"):format(type, text) or nil
  elseif is_plain and text == "" and not is_said and row.name ~= "result" then
    return ("Returns `%s` (%s)."):format(row.name, type)
  end
  return ("Returns %s.%s"):format(type, text)
end

function Writer:add_results(lines)
  local rows, successes, failure = outcomes(self.section.fn.results)
  local second = #successes == 2 and successes[1].name == "ok" and successes[2]
  if #successes == 1 then
    lines[#lines + 1] = self:result(table.remove(rows, 1), failure)
  elseif second and failure and second.text == ""
     and self:type(second):find "^%[" then
    table.remove(rows, 2)
    lines[#lines + 1] = ("Returns `true` and a %s, or %s."):format(
      self:type(second), failure)
  else
    lines[#lines + 1] = ("Returns `%s`%s."):format(
      names_of(successes):gsub("^ok,", "true,"),
      failure and ", or " .. failure or "")
  end
  for _, row in ipairs(rows) do
    if row.text ~= "" or row.is_success and row.name ~= "ok" then
      lines[#lines + 1] = self:line(row, row.text)
    end
  end
end

--- Returns the line of an option that stands with its function.
function Writer:option(row)
  local default, text = self:default(row)
  local line = self:line(row, text, default)
  if not default and self.is_required(row) then
    line = line .. " Required."
  end
  return "Option " .. line
end

--- Returns the lines of the page's common parameters that several functions
--- take. From then on, the functions leave them out.
---@param sections table[] of the page
---@return string[]
function Writer:share_parameters(sections)
  local lines, is_seen = {}, {}
  for _, section in ipairs(sections) do
    self.section = section
    for _, row in ipairs(section.params or {}) do
      if row.text == "" and (self.page.common or {})[row.name] then
        local line = self:line(row, "")
        if is_seen[line] and not self.is_shared[line] then
          lines[#lines + 1], self.is_shared[line] = line, true
        end
        is_seen[line] = true
      end
    end
  end
  return lines
end

-- Whether a parameter only stands for the options that follow its function.
function Writer:has_own_options(row)
  local section = self.section
  if row.name ~= "options" or row.text ~= "" then
    return false
  end
  local link = self.plan.classes[row.types[1]] or ""
  return section.options or not section.group and not self:type(row):find " "
    and self:near(link) == "#" .. markdown.id("Options of " .. section.heading)
end

---@return string[] lines about the parameters and the results
function Writer:details()
  local lines, options = {}, self.section.options
  for _, row in ipairs(self.section.params) do
    if not self:has_own_options(row) then
      local default, text = self:default(row)
      local line = self:line(row, text, default)
      if not self.is_shared[line] then
        lines[#lines + 1] = line
      end
    end
  end
  if options and not self.section.group then
    local anchor = markdown.anchor(options.heading)
    for _, row in ipairs(options.fields) do
      lines[#lines + 1], anchor = anchor .. self:option(row), ""
    end
  end
  if self.section.fn.results[1] then
    self:add_results(lines)
  end
  return lines
end

return Writer
