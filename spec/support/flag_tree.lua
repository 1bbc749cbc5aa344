-- SPDX-License-Identifier: MIT
--
-- flag_tree.lua - describes what a parser of argparse accepts, one fact a line.

local flag_tree = {}

local function range(least, most)
  return least .. ".." .. (most == math.huge and "" or most)
end

local function describe(one)
  local words = { "key=" .. (one._target or one:_get_default_target()),
    "args=" .. range(one._minargs, one._maxargs),
    "count=" .. range(one._mincount, one._maxcount) }
  if one._default then
    words[#words + 1] = "default=" .. one._default
  end
  if one._choices then
    words[#words + 1] = "choices=" .. table.concat(one._choices, ",")
  end
  for _, property in ipairs { "hidden", "convert", "action", "overwrite" } do
    if one["_" .. property] then
      words[#words + 1] = property
    end
  end
  return table.concat(words, " ")
end

local function walk(parser, path, lines)
  local function add(name, text)
    lines[#lines + 1] = ("%s %s %s"):format(path, name, text)
  end
  for i, argument in ipairs(parser._arguments) do
    add("#" .. i, describe(argument))
  end
  for _, option in ipairs(parser._options) do
    add(table.concat(option._aliases, ","), describe(option))
  end
  for _, mutex in ipairs(parser._mutexes) do
    local names = {}
    for i, option in ipairs(mutex) do
      names[i] = option._name
    end
    add("exclusive", table.concat(names, ","))
  end
  for _, command in ipairs(parser._commands) do
    add(command._name, "key=" .. parser._command_target)
    walk(command, path .. " " .. command._name, lines)
  end
end

--- Returns the lines, sorted.
function flag_tree.lines(parser)
  local lines = {}
  walk(parser, "luaraft", lines)
  table.sort(lines)
  return lines
end

return flag_tree
