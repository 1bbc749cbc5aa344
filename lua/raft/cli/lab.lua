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
  for i, language in ipairs(languages.all) do
    if i > 1 then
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
  end
  local dir, language = with_slash(name), language_of(given) or languages.all[1]
  local ok, message = require("raft.lab.folder").create(dir, language)
  if not ok then
    return refuse(console, FAILED, "%s", message)
  end
  console.out(("The course is in %s. Read its README.md, and write your Raft in"
    .. " %s:\n  cd %s\n  luaraft lab check 1\n"):format(name, language.file,
    shell.typed(name)))
  return OK
end

function VERBS.solution(console, given)
  local language = language_of(given) or require("raft.lab.folder").language(
    with_slash(given.dir)) or languages.all[1]
  local stage, message = stage_of(given.what, language.stages)
  if not stage then
    return refuse(console, USAGE, "solution: %s", message)
  end
  console.out(languages.solution(language, stage))
  return OK
end

-- ---- check ------------------------------------------------------------------

local FAILURE_FILE = "failure.lua"

-- Writes the shrunk run. Returns the arguments of luaraft sim that repeat it.
local function save(dir, name, failure)
  local small = failure.small
  if small then
    small.name, small.of = ("%s, seed %d"):format(name, failure.seed), name
    if require("raft.support.output").write(dir .. FAILURE_FILE, "schedule",
         { require("raft.schedule").text(small) }) then
      return shell.typed(dir .. FAILURE_FILE)
    end
  end
  return ("%s --seed %d"):format(shell.typed(dir .. name), failure.seed)
end

local function print_failure(console, dir, number, name, failure)
  local words = save(dir, name, failure)
  console.out(("  %s fails with seed %d\n\n%s"):format(name, failure.seed,
    require("raft.lab.lesson").text(failure))
    .. ("Step through it in the browser:\n  luaraft play %s\n"):format(words)
    .. ("Every message, as a picture or as text:\n"
    .. "  luaraft sim %s --no-shrink --view\n"
    .. "  luaraft sim %s --no-shrink --trace text\n"
    .. "Stage %d fails. Its page is %s%sREADME.md.\n"):format(words, words,
      number, dir, course.folder(number)))
end

local function check_stage(console, dir, number, seeds)
  local check, stage = require "raft.lab.check", course.stages[number]
  local progress = console.progress or function(_) end
  console.out(("Stage %d: %s\n"):format(number, stage.title))
  for _, row in ipairs(stage) do
    local name = course.folder(number) .. row[1] .. ".lua"
    local scenario, message = check.load(dir .. name)
    if not scenario then
      return refuse(console, USAGE, "%s", (tostring(message)
        :gsub("^.-stages/%d+/%.%./%.%./", dir:gsub("%%", "%%%%") .. "", 1)))
    end
    local failure = check.run(scenario, seeds or row[2], function(text)
      progress(("  %s: %s"):format(name, text))
    end)
    progress(nil)
    if failure then
      print_failure(console, dir, number, name, failure)
      return FAILED
    end
    console.out(("  %s passes %d seed%s\n"):format(name, seeds or row[2],
      (seeds or row[2]) == 1 and "" or "s"))
  end
  return OK
end

function VERBS.check(console, given)
  local dir, count = with_slash(given.dir), #course.stages
  local only, message = stage_of(given.what, count)
  if given.what and not only then
    return refuse(console, USAGE, "check: %s", message)
  elseif not require("raft.lab.folder").language(dir) then
    return refuse(console, USAGE, "check: expected the files of the course in"
      .. " %s: go to its directory, or make one with luaraft lab new DIR",
      given.dir or "the current directory")
  end
  local last = only or count
  for number = only or 1, last do
    local code = check_stage(console, dir, number, given.seeds)
    if code ~= OK then
      return code
    end
  end
  console.out(not only and "All stages pass.\n"
    or ("Stage %d passes.%s\n"):format(last, last < count
      and (" Next: %s%sREADME.md"):format(dir, course.folder(last + 1)) or ""))
  return OK
end

--- Runs luaraft lab.
---@param console raft.cli.Console
---@param given table the parsed command line
---@return integer exit_code
function cli_lab.run(console, given)
  return VERBS[given.verb](console, given)
end

return cli_lab
