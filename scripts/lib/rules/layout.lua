-- SPDX-License-Identifier: MIT
--
-- layout.lua - checks the layout of C: braces, the space after a keyword, and
-- the indentation of blocks. The rules have the form of those in text.lua.

local source = require "scripts.lib.rules.source"

local layout = { rules = { "braces", "indentation" } }

local HAS_CONDITION = { ["if"] = true, ["for"] = true, ["while"] = true,
  switch = true }

local function code_of(file)
  return file.path:find "%.[ch]$" and source.bare_c(file.text) or ""
end

local function line_at(code, position)
  return 1 + select(2, code:sub(1, position):gsub("\n", ""))
end

--- Reports a body without braces, and a keyword that touches its condition.
---@param file { path: string, text: string }
---@return { line: integer, text: string }[]
function layout.braces(file)
  local found, code, ends_do = {}, code_of(file), {}
  local function complain(at, text)
    table.insert(found, { line = line_at(code, at), text = text })
  end
  for at, word, after in code:gmatch "%f[%w_]()([defisw]%l+)()%f[^%w_]" do
    local body
    if HAS_CONDITION[word] then
      body = not ends_do[at] and code:match("^%s*%b()()", after)
      if code:find("^%(", after) then
        complain(at, "expected a space after " .. word)
      end
    elseif word == "do" then
      body, ends_do[code:match("^%s*%b{}%s*()", after) or 0] = after, true
    elseif word == "else" and not code:find("^%s+if%f[^%w_]", after) then
      body = after
    end
    if body and not code:find("^%s*{", body) then
      complain(at, "expected braces around the body of " .. word)
    end
  end
  return found
end

--- Reports a block whose first line is not two spaces deeper than its end.
---@param file { path: string, text: string }
---@return { line: integer, text: string }[]
function layout.indentation(file)
  local found, code = {}, code_of(file)
  for at, indent in code:gmatch "[%l)] (){\n( *)[%a_]" do
    local block = code:match("^%b{}", at)
    local outer = block and block:match "\n( *)}$"
    if outer and #indent ~= #outer + 2 then
      table.insert(found, { line = line_at(code, at) + 1, text =
        ("expected %d spaces, got %d"):format(#outer + 2, #indent) })
    end
  end
  return found
end

return layout
