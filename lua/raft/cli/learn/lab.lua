-- SPDX-License-Identifier: MIT
--
-- lab.lua - the subcommand luaraft lab: the course "write your own Raft".
--
-- Exit codes: 0: done, or all stages pass; 1: a stage fails, or the directory
--             cannot be written; 2: wrong usage, or a file does not load.

local course = require "raft.lab.course"
local languages = require "raft.lab.languages"
local shell = require "raft.support.shell"

local cli_lab = {}

local OK, FAILED, USAGE = 0, 1, 2

--- Adds the subcommand to the parser of luaraft.
---@param parser table from argparse
---@param read table argument parsers, see raft/cli/arguments.lua
function cli_lab.add(parser, read)
  local command = parser:command("lab", "Write your own Raft, in ten stages.")
  command:argument("verb", "new DIR: write the course to a directory. check"
    .. " [N]: run stage N, or all up to the first failure. solution N: print"
    .. " the model solution as of stage N."):argname("new|check|solution")
    :convert(read.named("VERB", read.one_of { "new", "check", "solution" }))
  command:argument("what", "The directory or the stage."):args("?")
    :argname("DIR|N")
  command:option("--dir", "check, solution: the directory of the course;"
    .. " default: the current one."):argname("DIR")
    :convert(read.named("--dir", require("raft.cli.parsers").directory))
  command:option("--seeds", "check: run this many seeds of each scenario.")
    :argname("N"):convert(read.named("--seeds", function(text)
      local count = text:find "^[1-9]%d?%d?%d?%d?%d?$" and tonumber(text)
      return count or nil, "expected a number from 1 to 999999, got " .. text
    end))
  command:flag("--installed", "check: run the installed stage files, not the"
    .. " directory's copies.")
  command:flag("--json", "check: print JSON, one line per scenario.")
  command:option("--junit", "check: write the results as JUnit XML.")
    :args(1):argname("FILE")
  command:flag("--diff", "solution: print only what stage N changes.")
  for i, language in ipairs(languages.all) do
    if language.name == "program" then
      command:option("--program", "new: in any other language; the shell runs"
        .. " this in DIR to start a member."):argname("COMMAND")
    elseif i > 1 then
      command:flag("--" .. language.name, "new, solution: in this language.")
    end
  end
end

local function refuse(console, code, format, ...)
  console.err("luaraft lab: " .. format:format(...) .. "\n")
  return code
end

-- Returns the language that a flag names, or nil.
local function language_of(given)
  for _, language in ipairs(languages.all) do
    if given[language.name] then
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

function VERBS.new(console, given)
  local name = given.what or given.dir
  if (name or "") == "" then
    return refuse(console, USAGE, "new: expected a directory, got none")
  elseif given.program and not given.program:find "%S" then
    return refuse(console, USAGE, "--program: expected a command, got none")
  end
  local dir, language = with_slash(name), language_of(given) or languages.all[1]
  local ok, message = require("raft.lab.folder").create(dir, language,
    language.name == "program" and given.program or nil)
  if not ok then
    return refuse(console, FAILED, "%s", message)
  end
  console.out(("The course is in %s. Read its README.md, and write your Raft %s"
    .. " %s:\n  cd %s\n  luaraft lab check 1\n"):format(name,
    given.program and "for the command in" or "in", language.file,
    shell.typed(name)))
  return OK
end

function VERBS.solution(console, given)
  local language = language_of(given) or require("raft.lab.folder").language(
    with_slash(given.dir)) or languages.all[1]
  if not language.stages then
    language = languages.all[1]
  end
  local stage, message = stage_of(given.what, language.stages)
  if not stage then
    return refuse(console, USAGE, "solution: %s", message)
  end
  local text = languages.solution(language, stage)
  if given.diff then
    local before = course.read(language.name .. "/skeleton.txt")
    if stage > 1 then
      before = languages.solution(language, stage - 1)
    end
    text = require("raft.lab.diff").unified(language.file, before, text)
  end
  console.out(text)
  return OK
end

function VERBS.check(console, given)
  local only, message = stage_of(given.what, #course.stages)
  if given.what and not only then
    return refuse(console, USAGE, "check: %s", message)
  end
  local dir = with_slash(given.dir)
  return require("raft.cli.learn.lab.check").run(console, given, dir,
    require("raft.lab.folder").language(dir), only)
end

--- Runs luaraft lab.
---@param console raft.cli.Console
---@param given table the parsed command line
---@return integer exit_code
function cli_lab.run(console, given)
  return VERBS[given.verb](console, given)
end

return cli_lab
