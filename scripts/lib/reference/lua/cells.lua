-- SPDX-License-Identifier: MIT
--
-- cells.lua - writes one parameter, option, field or result as Markdown.
--
-- The text of an option or parameter may end with its default: '; default "5s"'
-- or ". Default: the client's". One whose type has no "?" is required, and so
-- is one with the default "required".

local outline = require "scripts.lib.reference.lua.outline"
local prose = require "scripts.lib.reference.lua.prose"

--- The methods of the writer of a page. calls.lua and render.lua add more.
local Writer = {}
Writer.__index = Writer

local NAMES = { ["[integer]"] = "1, 2, …", ["[string]"] = "any other name" }

-- The words for aliases whose alternatives are hard to read.
local WORDS = { Targets = "id, name or list", Ends = "id, name or list" }

function Writer:complain(what)
  table.insert(self.problems, ("%s.md, %s: %s"):format(self.page.name,
    self.section.heading, what))
end

function Writer:near(link)
  return link:match("^" .. self.page.name .. "%.md(#.*)") or link
end

function Writer.name(row)
  return NAMES[row.name] or "`" .. row.name .. "`"
end

function Writer:type(row)
  if WORDS[row.types[1]] then
    return WORDS[row.types[1]]
  end
  local types, shown = outline.types(self.plan.index, row), {}
  local is_spelled_out = true
  for i, type in ipairs(types) do
    if i > 1 and row.name == "options" and type:find "^fun" then
      break -- the next parameter, if the options are left out
    end
    is_spelled_out = is_spelled_out and type:find '^"'
      and row.text:find(type, 1, true)
    local class = outline.classes(self.plan.index, type)[1]
    shown[i] = "`" .. type:gsub("%s*|%s*", " or ") .. "`"
    if class then
      shown[i] = ("[%s](%s)"):format(shown[i],
        self:near(self.plan.classes[class]))
    end
  end
  return is_spelled_out and "`string`" or table.concat(shown, " or ")
end

--- Like Writer:type, but also says whether the value may be nil.
function Writer:type_or_nil(row)
  local type = self:type(row)
  if not row.is_optional or type == "`any`" then
    return type
  elseif type:find " " then
    return type .. " or `nil`"
  end
  return (type:gsub("`(.-)`", "`%1?`", 1))
end

function Writer:meaning(row, text)
  if text == "" then
    text = (self.page.common or {})[row.name] or ""
  end
  if text == "" then
    self:complain(("'%s' has no meaning"):format(row.name))
  end
  return prose.inline(text, self.link_of)
end

---@return string? default
---@return string text without the default
function Writer:default(row)
  local text, default =
    ("; " .. row.text):match "^(.-)[;.] [Dd]efault:? (.-)%.?$"
  if not text then
    return nil, row.text
  elseif default == "required" then
    return nil, text:sub(3)
  elseif default == "true" or default == "false" then
    default = "`" .. default .. "`"
  end
  return prose.inline(default, self.link_of, true), text:sub(3)
end

function Writer.is_required(row)
  return not row.is_optional and row.name:find "^%a"
    or row.text:find "[Dd]efault:? required%.?$"
end

return Writer
