-- SPDX-License-Identifier: MIT
--
-- lab.lua - the subcommand luaraft lab: the course "write your own Raft".

local course = require "raft.lab.course"
local languages = require "raft.lab.languages"
local parsers = require "raft.internal.cli.parsers"
local shell = require "raft.internal.support.shell"

local OK, FAILED, USAGE = 0, 1, 2

local WORDS = {
  { "new DIR", "Write the course to a directory." },
  { "check [N]", "Run stage N, or all stages up to the first failure." },
  { "solution N", "Print the model solution as of stage N." },
}

local function seed_count(text)
  local count = text:find "^[1-9]%d?%d?%d?%d?%d?$" and tonumber(text)
  return count or nil, "expected a number from 1 to 999999, got " .. text
end

local function language_flags()
  local list = {}
  for i, language in ipairs(languages.all) do
    if language.name == "program" then
      list[#list + 1] = { "--program COMMAND", "With new: use any other"
        .. " language. The shell runs COMMAND in DIR to start a member." }
    elseif i > 1 then
      list[#list + 1] = { "--" .. language.name,
        "With new and solution: use this language instead of Lua." }
    end
  end
  return list
end

---@class raft.cli.command.lab: raft.cli.Command
local command = {
  name = "lab", group = "learn",
  summary = "Write your own Raft, in ten stages.",
  flags = {
    { "verb", "What to do.", words = WORDS, label = "VERB",
      parse = parsers.one_of { "new", "check", "solution" } },
    { "what", "The directory DIR or the stage N.", args = "?" },
    { "--dir DIR", "With check and solution: the directory of the course.",
      parse = parsers.directory, implied = "the current one" },
    { "--seeds N", "With check: run this many seeds of each scenario.",
      parse = seed_count, implied = "each scenario has its own number" },
    { "--installed", "With check: run the installed stage files, not the"
      .. " directory's copies." },
    { "--json", "With check: print JSON, one line per scenario." },
    { "--junit FILE", "With check: write the results as JUnit XML.",
      is_output = true },
    { "--diff", "With solution: print only what stage N changes." },
    language_flags(),
  },
  exit_codes = {
    [0] = "Done, or all checked stages pass.",
    [1] = "A stage fails, or the directory cannot be written.",
    [2] = "Wrong usage, or a file does not load.",
  },
  runs_user_code = true,
}

local function refuse(console, code, format, ...)
  console.err("luaraft lab: " .. format:format(...) .. "\n")
  return code
end

-- Returns the language that a flag names, or nil.
local function language_of(args)
  for _, language in ipairs(languages.all) do
    if args[language.name] then
      return language
    end
  end
end

local function with_slash(dir)
  return dir and dir:gsub("/*$", "/", 1) or ""
end

local function stage_of(text, most)
  local number = (text or ""):find "^%d%d?$" and tonumber(text)
  if number and number >= 1 and number <= most then
    return number
  end
  return nil, ("expected a stage from 1 to %d, got %s"):format(most,
    text or "none")
end

local VERBS = {}

function VERBS.new(console, args)
  local name = args.what or args.dir
  if (name or "") == "" then
    return refuse(console, USAGE, "new: expected a directory, got none")
  elseif args.program and not args.program:find "%S" then
    return refuse(console, USAGE, "--program: expected a command, got none")
  end
  local dir, language = with_slash(name), language_of(args) or languages.all[1]
  local ok, message = require("raft.lab.directory").create(dir, language,
    language.name == "program" and args.program or nil)
  if not ok then
    return refuse(console, FAILED, "%s", message)
  end
  console.out(("The course is in %s. Read its README.md, and write your Raft %s"
    .. " %s:\n  cd %s\n  luaraft lab check 1\n"):format(name,
    args.program and "for the command in" or "in", language.file,
    shell.typed(name)))
  return OK
end

function VERBS.solution(console, args)
  local language = language_of(args) or require("raft.lab.directory").language(
    with_slash(args.dir)) or languages.all[1]
  if not language.stages then
    language = languages.all[1]
  end
  local stage, message = stage_of(args.what, language.stages)
  if not stage then
    return refuse(console, USAGE, "solution: %s", message)
  end
  local text = languages.solution(language, stage)
  if args.diff then
    local before = course.read(language.name .. "/skeleton.txt")
    if stage > 1 then
      before = languages.solution(language, stage - 1)
    end
    text = require("raft.lab.diff").unified(language.file, before, text)
  end
  console.out(text)
  return OK
end

function VERBS.check(console, args)
  local only, message = stage_of(args.what, #course.stages)
  if args.what and not only then
    return refuse(console, USAGE, "check: %s", message)
  end
  local dir = with_slash(args.dir)
  return require("raft.internal.cli.learn.lab.check").run(console, args, dir,
    require("raft.lab.directory").language(dir), only)
end

---@type raft.cli.Run
function command.run(console, args)
  return VERBS[args.verb](console, args)
end

return command
