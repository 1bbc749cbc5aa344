-- SPDX-License-Identifier: MIT
--
-- Finds the code that Lua 5.5 does not compile, without needing that Lua:
-- scripts/platforms/lua55 runs only with scripts/test --full.

local Cluster = require "spec.real.cluster"
local whole_file = require "spec.support.whole_file"

-- Returns the position after the comment or string that may begin at 'at'.
local function after_text(source, at)
  local level = source:match("^%-%-%[(=*)%[", at)
    or source:match("^%[(=*)%[", at)
  local first = source:sub(at, at)
  if level then
    return select(2, source:find("]" .. level .. "]", at, true)) + 1
  elseif first == '"' or first == "'" then
    repeat
      at = source:find("[\\" .. first .. "]", at + 1)
      local is_escape = source:byte(at) == 92
      at = is_escape and at + 1 or at
    until not is_escape
    return at + 1
  end
  return source:match("^%-%-[^\n]*()", at) or at + 1
end

-- Returns why Lua 5.5 would reject a source that Lua 5.4 accepts, or nil. The
-- first variable of each loop is declared again as a constant, so that Lua 5.4
-- finds the assignments.
local function rejection(source, name)
  local pieces, loops, copied, at = {}, {}, 1, 1
  while true do
    at = source:find("[%a_\"'%-%[]", at)
    if not at then
      break
    end
    local word, after = source:match("^([%a_][%w_]*)()", at)
    if word == "global" then
      return ("%s:%d: 'global' is a reserved word"):format(name,
        select(2, source:sub(1, at):gsub("\n", "")) + 1)
    elseif word == "for" or word == "while" then
      loops[#loops + 1] = word == "for" and source:match("[%w_]+", after)
    elseif word == "do" then
      local variable = table.remove(loops)
      pieces[#pieces + 1] = source:sub(copied, after - 1)
        .. (variable and " local " .. variable .. " <const> = 0;" or "")
      copied = after
    end
    at = after or after_text(source, at)
  end
  return select(2, load(table.concat(pieces) .. source:sub(copied),
    "=" .. name))
end

local describe_on_54 = _VERSION == "Lua 5.4" and describe or pending

describe_on_54("the check for Lua 5.5 #once", function()
  it("rejects what that Lua rejects", function()
    for source, expected in pairs {
      ["for i = 1, 2 do\n i = 3 end"] = "x:2: .* const variable 'i'",
      ["for k, v in f(function() while v do end end) do v, k = 1, 2 end"] =
        "const variable 'k'",
      ["for _ in f do local function g() _ = 1 end end"] = "variable '_'",
      ["\nlocal global"] = "x:2: 'global'",
    } do
      assert.matches(expected, rejection(source, "x"))
    end
    assert.is_nil(rejection([==[
      for k, v in f("\" do", 'do\\', [=[ ]] do ]=]) --[[ do ]] do -- global
        v = t[k] - 1
        do local k = k; k = 2 end
      end
      k = 1]==], "x"))
  end)

  it("accepts all Lua code of the checkout and the manual", function()
    local _, paths = Cluster.sh("find lua scripts docs spec README.md -type f"
      .. " '(' -name '*.lua' -o -name '*.md' -o -path 'lua/*.txt'"
      .. " -o -name luaraft ')'")
    local found, count = {}, 0
    local function check(source, name)
      if load(source) then
        found[#found + 1], count = rejection(source, name), count + 1
      end
    end
    for path in paths:gmatch "[^\n]+" do
      local text = whole_file.read(path)
      if path:find "%.md$" then
        for block in text:gmatch "```lua\n(.-)```" do
          check(block, path .. ", in a block")
        end
      else
        check((text:gsub("^#[^\n]*", "")), path)
      end
    end
    assert.same({}, found)
    assert.is_true(count > 500, count)
  end)
end)
