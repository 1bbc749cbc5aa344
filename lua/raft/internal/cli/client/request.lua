-- SPDX-License-Identifier: MIT
--
-- request.lua - the arguments of propose and query: one JSON text, or the words
-- of a list as at the prompt of luaraft dev.

local json = require "raft.internal.support.json"
local parsers = require "raft.internal.cli.parsers"

local request = {}

-- The shell has split the words and removed its quotes, so each argument is one
-- word, even if it has spaces.
---@param text string
---@return { value: any, text: string }?
---@return string? message
local function read_word(text)
  if not text:find '^["%[{]' then
    local value, message = json.read_word(text)
    if message then
      return nil, ("%s, which in a shell is '\"%s\"'"):format(message, text)
    end
    return { value = value, text = text }
  end
  local word, message = parsers.json(text)
  return word and { value = word.value, text = text }, message
end

--- Returns the declarations of the arguments.
---@param noun "command"|"query"
---@return raft.cli.Flag[]
function request.flags(noun)
  return {
    { "json", ("The %s as JSON, or its name. `-` reads JSON from stdin.")
      :format(noun), parse = read_word },
    { "words WORD", "Its arguments, as in `book A3 ann`. Each is JSON, or else"
      .. " a string. A number that would be printed otherwise, such as `1.10`,"
      .. " is refused.", args = "*", parse = read_word },
  }
end

--- Sets args.request, in the form that parsers.request returns.
---@param args table the parsed command line
---@return string? mistake
function request.read(args)
  local first, message = args.json.text, nil
  -- A value that equals its text is no JSON: true and null are not names.
  local is_name = args.json.value == first and first:find "^[%a_]%S*$"
  if args.words[1] and (first == "-" or first:find "^%s*[%[{]") then
    message = ("too many arguments: expected a name before the word %s, got %s")
      :format(args.words[1].text, first)
  elseif args.words[1] or is_name then
    local list = { args.json.value }
    for i, word in ipairs(args.words) do
      list[i + 1] = word.value
    end
    args.request = { value = list }
  else
    args.request, message = parsers.request(first)
  end
  return message
end

return request
