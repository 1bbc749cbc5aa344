-- SPDX-License-Identifier: MIT
--
-- parsers.lua - converts the arguments of the command luaraft to values.
--
-- Each parser is a function of a text that returns the value, or nil and a
-- message. The commands name them in their flags.

local address = require("raft.internal.support.address")
local bounds = require("raft.internal.member.node.limits")
local json = require("raft.internal.support.json")
local lists = require("raft.internal.support.list")
local options = require("raft.internal.support.options")
local quantity = require("raft.internal.support.quantity")
local tables = require "raft.internal.support.tables"

local parsers = {}

-- argparse mistakes a negative number such as -5 for an option. To prevent
-- that, parsers.mark_numbers prefixes such arguments with this byte, which is
-- removed again after parsing.
local MARK = "\1"

-- A request has at most 8 MiB, but JSON may spell one byte with six. White
-- space does not count, since indentation may take far more.
local STDIN_MIB = 64

local function plain(value)
  if type(value) == "string" and value:sub(1, 1) == MARK then
    return value:sub(2)
  end
  return value
end

-- Options whose value is optional. The next argument counts as the value only
-- if it matches the pattern. Otherwise argparse would mistake the scenario file
-- in `--view fail.lua` for the value of --view.
local OPTIONAL = { ["--view"] = "%.html?$" }

--- Returns a copy of the command line that argparse can parse. Negative numbers
--- get the prefix MARK, and "--view a.html" becomes "--view=a.html".
---@param words string[]
---@return string[]
function parsers.mark_numbers(words)
  local list, is_after_dashes, at = {}, false, 1
  while words[at] do
    local word, value = words[at], OPTIONAL[words[at]]
    is_after_dashes = is_after_dashes or word == "--"
    if value and not is_after_dashes then
      local is_given = words[at + 1] == "-"
        or (words[at + 1] or ""):lower():find(value)
      at = is_given and at + 1 or at
      word = word .. "=" .. (is_given and words[at] or "")
    end
    list[#list + 1] = not is_after_dashes and word:find("^%-%.?%d")
      and MARK .. word or word
    at = at + 1
  end
  return list
end

--- Removes the byte MARK, which hid negative numbers from argparse, from all
--- parsed arguments that still have it.
---@param args table the result of argparse, which is changed
---@return table given
function parsers.remove_marks(args)
  for name, value in pairs(args) do
    for i, word in ipairs(type(value) == "table" and value or {}) do
      value[i] = plain(word)
    end
    args[name] = plain(value)
  end
  return args
end

-- Patterns for the argparse messages that do not say what was expected.
local UNEXPLAINED = { "^a command is required", "^missing ", "^too many ",
  "^unknown " }

--- Formats an argparse error as one line, without the MARK bytes put before
--- negative numbers. If the message does not say what was expected, a pointer
--- to --help is appended.
---@param text any
---@param subcommand string? the subcommand that the mistake is in
---@return string
function parsers.message(text, subcommand)
  local message = tostring(text):gsub(MARK, ""):gsub("%s+", " ")
    :gsub(" Did you mean", ", did you mean")
  for _, pattern in ipairs(UNEXPLAINED) do
    if message:find(pattern) and not message:find("did you mean", 1, true) then
      return ("%s; see luaraft %s--help"):format(message,
        subcommand and subcommand .. " " or "")
    end
  end
  return message
end

--- Makes a parser whose messages begin with the name of the option.
---@param name string "--id"
---@param parse fun(text: string): any, string?
---@return fun(text: string): any, string?
function parsers.named(name, parse)
  return function(text)
    local value, message = parse(plain(text))
    if value == nil then
      return nil, name .. ": " .. message
    end
    return value
  end
end

--- Validates an address of the form "host:port".
function parsers.address(text)
  local ok, message = address.parse(text)
  return ok and text, message
end

--- Parses a positive duration into microseconds: "5s" -> 5000000.
function parsers.time(text)
  local us, message = quantity.duration(text)
  if us == 0 then
    return nil, "expected a duration above 0, got " .. text
  end
  return us, message
end

--- Validates a positive duration such as "5s", but returns the text, which the
-- raft API expects.
function parsers.duration(text)
  local ok, message = parsers.time(text)
  return ok and text, message
end

--- Accepts any path that is not empty.
function parsers.directory(text)
  if text == "" then
    return nil, "expected a directory, got none"
  end
  return text
end

--- The words of each parser that parsers.one_of has made, for completion.
---@type table<function, string[]>
parsers.words_of = setmetatable({}, { __mode = "k" })

--- Makes a parser that accepts one of the words.
---@param words string[]
function parsers.one_of(words)
  local function read(text)
    for _, word in ipairs(words) do
      if word == text then
        return text
      end
    end
    return nil, ("expected one of %s, got %s"):format(
      table.concat(words, ", "), text)
  end
  parsers.words_of[read] = words
  return read
end

--- Accepts a cluster name of at most 63 bytes.
function parsers.cluster_name(text)
  if #text > 63 then
    return nil, ("expected at most 63 bytes, got %d"):format(#text)
  end
  return text
end

--- Accepts an idempotency key of 1 to 255 bytes.
---@param text string
---@return string?
---@return string? message
function parsers.key(text)
  if text == "" or #text > 255 then
    return nil, ("expected 1 to 255 bytes, got %d"):format(#text)
  end
  return text
end

local function decode(text, advice)
  local ok, value = json.decode(text)
  if not ok then
    return nil, value .. advice
  end
  return { value = value }
end

--- Parses a JSON text, or reads it from stdin if the argument is "-". Returns a
--- table with the result in its field 'value', because JSON null becomes nil,
--- and a bare nil would signal an error.
function parsers.json(text)
  if text == "-" then
    return decode(io.read("*a"), "")
  end
  return decode(text, "; in a shell, put JSON between single quotes:"
    .. " '[\"apples\", 3]'")
end

--- Parses a command or query like parsers.json. If stdin has far too much, the
--- result has the message 'too_large' instead. That is no usage error.
---@param text string
---@return { value: any, too_large: string? }?
---@return string? message
function parsers.request(text)
  if text ~= "-" then
    return parsers.json(text)
  end
  local parts, bytes = {}, 0
  while bytes <= STDIN_MIB * 1024 * 1024 do
    local part = io.read(1024 * 1024)
    if not part then
      return decode(table.concat(parts), "")
    end
    table.insert(parts, part)
    bytes = bytes + #part:gsub("(%S*)%s*", "%1")
  end
  return { too_large = ("expected at most %d MiB of JSON on stdin, got more;"
    .. " split it into requests within the limit entry_bytes")
    :format(STDIN_MIB) }
end

--- Parses the limits of a member as JSON: {"snapshot_bytes":"1GiB"}.
function parsers.limits(text)
  local ok, value = json.decode(text)
  if not ok then
    return nil, value
  elseif type(value) ~= "table" then
    return nil, 'expected limits such as {"sessions":1000}, got ' .. text
  end
  local is_valid, problem = pcall(bounds.limits, "serve", value, 2)
  if not is_valid then
    return nil, (tostring(problem):gsub("^.-serve: limits: ", ""))
  end
  return value
end

--- Parses the names of findings: loss:prices,timer:sweep.
---@return string[]?
---@return string? message
function parsers.findings(text)
  return lists.read(text,
    { noun = "names of findings", example = "loss:prices" })
end

--- Joins the values of a repeated --accept.
---@param name_lists string[][]?
---@return string[]? names nil: there are none
function parsers.accepted(name_lists)
  local names = {}
  for _, list in ipairs(name_lists or {}) do
    tables.append(names, list)
  end
  return names[1] and names
end

--- Parses an answer to the question of an upgrade: Plan=Tier.
---@return { old: string, new: string, text: string }?
---@return string? message
function parsers.rename(text)
  -- A key in brackets may have "=" too.
  local at = text:gsub("%b[]", function(key) return ("_"):rep(#key) end)
    :match "^[^=]+()=."
  if not at then
    return nil, "expected OLD=NEW, such as Plan=Tier, got " .. text
  end
  return { old = text:sub(1, at - 1), new = text:sub(at + 1), text = text }
end

--- Joins the values of a repeated --rename.
---@param list { old: string, new: string }[]?
---@return table<string, string>? renames nil: there are none
function parsers.renames(list)
  local renames = {}
  for _, one in ipairs(list or {}) do
    renames[one.old] = one.new
  end
  return next(renames) and renames
end

--- Parses what an upgrade does with variables: last_id=keep,cache=reset.
---@return { value: table<string, string>, text: string }?
---@return string? message
function parsers.variables(text)
  local items, message = lists.read(text,
    { noun = "a list of choices", example = "last_id=keep,cache=reset" })
  if not items then
    return nil, message
  end
  local value = {}
  for _, item in ipairs(items) do
    local name, fate = item:match "^(.+)=(%a+)$"
    if fate ~= "keep" and fate ~= "reset" then
      return nil, "expected NAME=keep or NAME=reset, got " .. item
    end
    value[name] = fate
  end
  return { value = value, text = text }
end

--- Parses the timings of a member as JSON: {"heartbeat":"50ms"}.
function parsers.timings(text)
  local ok, value = json.decode(text)
  if not ok then
    return nil, value
  elseif type(value) ~= "table" then
    return nil, 'expected timings such as {"heartbeat":"50ms"}, got ' .. text
  end
  local checked, message = pcall(function ()
    bounds.check_timings(options.check("", value, bounds.TIMINGS), 1)
  end)
  if not checked then
    return nil, (tostring(message):gsub("^.-: (%l[%w_ ]* )", "%1"))
  end
  return value
end

--- Returns a parser for positive integers.
---@param most integer? the largest number
function parsers.number(most)
  return function(text)
    local value = tonumber(text)
    if not value or value < 1 or value > (most or quantity.MAX)
       or value % 1 ~= 0 then
      return nil, ("expected an integer from 1%s, got %s"):format(
        most and " to " .. most or "", text)
    end
    return math.floor(value)
  end
end

parsers.seed_range = quantity.seed_range

--- Parses a single seed, and returns it as a range whose 'first' and 'last' are
--- equal.
function parsers.seed(text)
  local range, message = parsers.seed_range(text)
  if range and range.first ~= range.last then
    return nil, "expected one seed such as 7, got " .. text
  end
  return range, message
end

local SHARDS_MAX = 100000

--- Parses the value of --shard.
---@param text string such as "2/8"
---@return { number: integer, count: integer }?
---@return string? message
function parsers.shard(text)
  local number, count = text:match "^(%d+)/(%d+)$"
  number, count = tonumber(number), tonumber(count)
  if not number or number < 1 or number > count or count > SHARDS_MAX then
    return nil, ("expected K/N such as 2/8, with K from 1 to N and N up to %d,"
      .. " got %s"):format(SHARDS_MAX, text)
  end
  return { number = number, count = count }
end

--- Converts a parsed list of members to the form that raft.init takes.
---@param list { id: integer, address: string }[]
---@return table<integer, string> addresses by id
function parsers.by_id(list)
  local members = {}
  for _, member in ipairs(list) do
    members[member.id] = member.address
  end
  return members
end

return parsers
