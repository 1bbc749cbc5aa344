-- SPDX-License-Identifier: MIT
--
-- commands.lua - a page for each command of luaraft, and their index.
--
-- The declarations supply flags and exit codes. What --help has no room for is
-- Markdown in ../commands/: about.txt has a section for each command.

local commands = require "raft.internal.cli.commands"
local flags = require "raft.internal.cli.flags"
local input = require "raft.internal.support.input"
local markdown = require "scripts.lib.reference.markdown"
local ordered = require "raft.ordered"

local generator = {}

local PAGES = "docs/reference/commands/"
local TEXTS = "scripts/lib/reference/commands/"

-- The values whose form has a section in the index.
local FORMS = { ADDRESSES = true, JSON = true, MEMBERS = true, SIZE = true,
  TIME = true }

-- The index describes the flags of a client, so a page only names them.
local IS_COMMON = {}
for _, flag in ipairs(flags.CLIENT) do
  IS_COMMON[flag[2]] = true
end

-- Marks the flags that a text names as code.
local function marked(text)
  return (text:gsub("([^`]*)(`?[^`]*`?)", function (plain, code)
    return plain:gsub("%-%-%l[%l-]*", "`%0`") .. code
  end))
end

local function is_argument(flag)
  return not flag[1]:find "^%-"
end

local function is_required(flag)
  if is_argument(flag) then
    return flag.args == nil or flag.args == "+"
  end
  return flag.count == 1 or flag.count == "+"
end

local function visible(command)
  local list = {}
  for _, flag in ipairs(commands.flags(command)) do
    assert(flag[2], ("%s %s has no meaning"):format(command.name, flag[1]))
    if not flag.hidden then
      list[#list + 1] = flag
    end
  end
  return list
end

local function usage(title, command)
  local words, arguments, has_more = { title }, {}, false
  for _, flag in ipairs(visible(command)) do
    if is_argument(flag) then
      local _, value = commands.split(flag)
      if flag.args == "+" or flag.args == "*" then
        value = value .. "..."
      end
      table.insert(arguments, is_required(flag) and value
        or "[" .. value .. "]")
    elseif is_required(flag) then
      words[#words + 1] = flag[1]
    else
      has_more = true
    end
  end
  if command.verbs then
    words[#words + 1] = "VERB ..."
  elseif has_more then
    words[#words + 1] = "[FLAGS]"
  end
  for _, word in ipairs(arguments) do
    words[#words + 1] = word
  end
  return "```\n" .. table.concat(words, " ") .. "\n```"
end

local function row_of(flag)
  local name, value = commands.split(flag)
  local shown, meaning = "`" .. flag[1] .. "`", flag[2]
  if is_argument(flag) then
    shown = "`" .. value .. "`"
  elseif flag.args == "?" then
    shown = ("`%s [%s]`"):format(name, value)
  elseif FORMS[value] then
    shown = ("`%s` [%s](README.md#%s)"):format(name, value, value:lower())
  end
  local default = flag.default or flag.implied or ""
  return { shown, marked(meaning),
    is_required(flag) and "required" or marked(default) }
end

local function listed(names)
  return names[2] and table.concat(names, ", ", 1, #names - 1) .. " and "
    .. names[#names] or names[1]
end

local function add_table(parts, header, rows)
  if rows[1] then
    parts[#parts + 1] = markdown.filled_table(header, rows)
  end
end

-- Adds the tables of a command's or verb's arguments and flags.
local function add_tables(parts, command)
  local rows, own, verbs, common = {}, {}, {}, {}
  for _, flag in ipairs(visible(command)) do
    if IS_COMMON[flag[2]] then
      common[#common + 1] = commands.split(flag)
    elseif flag[2] == flags.ADMIN_TO[2] then
      common[#common + 1] = "--to (with --tls and the role admin)"
    else
      table.insert(is_argument(flag) and rows or own, row_of(flag))
    end
    for _, word in ipairs(flag.words or {}) do
      verbs[#verbs + 1] = { "`" .. word[1] .. "`", word[2] }
    end
  end
  for _, row in ipairs(own) do
    rows[#rows + 1] = row
  end
  add_table(parts, { "argument", "meaning", "default" }, rows)
  add_table(parts, { "verb", "meaning" }, verbs)
  if common[1] then
    parts[#parts + 1] = ("[Common flags](README.md#common-flags): %s.")
      :format(marked(table.concat(common, ", ")))
  end
  for _, names in ipairs(command.exclusive or {}) do
    parts[#parts + 1] = marked("Give only one of " .. listed(names) .. ".")
  end
end

local function exit_codes(own)
  local lines = {}
  for code = 0, 255 do
    if own[code] then
      lines[#lines + 1] = ("- **%d**: %s"):format(code, marked(own[code]))
    end
  end
  return table.concat(lines, "\n")
end

---@param command raft.cli.Command
---@param about string? its section of about.txt
---@return string
function generator.page(command, about)
  local title, own = "luaraft " .. command.name, command.exit_codes or {}
  assert(about, title .. " has no section in about.txt")
  for _, code in pairs(command.exit_on or {}) do
    assert(own[code], ("%s: exit code %d has no meaning"):format(title, code))
  end
  local parts = { "# " .. title, command.summary, usage(title, command), about }
  if command.flags then
    parts[#parts + 1] = "## Arguments and flags of " .. command.name
    add_tables(parts, command)
  end
  for _, verb in ipairs(command.verbs or {}) do
    local name = title .. " " .. verb.name
    parts[#parts + 1] = ("## %s\n\n%s\n\n%s"):format(name, verb.summary,
      usage(name, verb))
    add_tables(parts, verb)
  end
  if next(own) then
    parts[#parts + 1] = "## Exit codes of " .. command.name
    parts[#parts + 1] = "Besides [the common ones](README.md#exit-codes):"
    parts[#parts + 1] = exit_codes(own)
  end
  return table.concat(parts, "\n\n")
end

---@param text string? default: that of about.txt
---@return table<string, string> pages by path
function generator.pages(text)
  local about, pages, groups = {}, {}, {}
  text = text or assert(input.read(TEXTS .. "about.txt"))
  for name, section in text:gmatch "@ (%S+)\n([^@]*)" do
    about[name] = section:gsub("%s+$", "")
  end
  for name in ordered.pairs(about) do
    assert(commands.load(name), "about.txt: there is no command " .. name)
  end
  for i, group in ipairs(commands.GROUPS) do
    local rows = {}
    for j, name in ipairs(group) do
      local command = assert(commands.load(name))
      pages[PAGES .. name .. ".md"] = generator.page(command, about[name])
      rows[j] = { ("[`%s`](%s.md)"):format(name, name), command.summary }
    end
    groups[i] = ("## %s\n\n%s"):format(group.title,
      markdown.table({ "command", "what it does" }, rows))
  end
  local common = {}
  for i, flag in ipairs(flags.CLIENT) do
    common[i] = row_of(flag)
  end
  pages[PAGES .. "README.md"] = assert(input.read(TEXTS .. "index.txt"))
    :gsub("%${([%l_]+)}", { groups = table.concat(groups, "\n\n"),
      flags = markdown.table({ "flag", "meaning", "default" }, common),
      exit_codes = exit_codes(commands.EXIT_CODES) })
  return pages
end

return generator
