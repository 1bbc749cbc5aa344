-- SPDX-License-Identifier: MIT
--
-- main.lua - the command line of scripts/test. It runs in the root of the
-- checkout, before anything is built, so it uses no C module.

package.path = "./?.lua;lua/?.lua"

local Directory = require "scripts.lib.suite.directory"
local input = require "raft.internal.support.input"
local plan = require "scripts.lib.suite.plan"
local run = require "scripts.lib.suite.run"
local shell = require "raft.internal.support.shell"
local stages = require "scripts.lib.suite.stages"
local verdict = require "scripts.lib.suite.verdict"

local USAGE = "usage: scripts/test [--quick|--all|--full] [--resume] [--list]"
  .. " [--no-setup] [STAGE|PART...]\n"
  .. "       scripts/test --verdict [--since COMMIT]"
local EXCUSES = "spec/excused.txt"

local LEVELS = { ["--quick"] = "quick", ["--all"] = "all", ["--full"] = "full" }
local FLAGS = { ["--resume"] = "resume", ["--list"] = "list",
  ["--no-setup"] = "no_setup" }

local function refuse(message)
  io.stderr:write(message, "\n")
  os.exit(2)
end

local function parse(words)
  local options = { names = {} }
  for _, word in ipairs(words) do
    if LEVELS[word] then
      -- The last level counts, so that ".ci/run --full" works.
      options.level = LEVELS[word]
    elseif FLAGS[word] then
      options[FLAGS[word]] = true
    elseif word:find "^%-" then
      refuse(USAGE)
    else
      options.names[#options.names + 1] = word
    end
  end
  return options
end

-- Returns the level, and the stages to run. Without a level on the command
-- line, that is the first level from the default on that has the named stages.
local function choose(options)
  local levels = { "default", "all", "full" }
  if options.level then
    levels = { options.level }
  end
  local chosen, problem
  for _, level in ipairs(levels) do
    chosen, problem = plan.choose(stages.of(level, not options.no_setup),
      options.names)
    if chosen then
      return level, chosen
    end
  end
  refuse("scripts/test: " .. problem)
end

local function list(chosen, names)
  for _, stage in ipairs(chosen) do
    print(stage.name)
    for _, job in ipairs(#names > 0 and stage.jobs or {}) do
      print("  " .. job.command.text)
    end
  end
end

local function first_line(...)
  local pipe = shell.open("%s 2> /dev/null", { ... })
  local line = pipe:read "*l"
  pipe:close()
  return line
end

local function git(...)
  return shell.run("git %s 2> /dev/null", { ... })
end

local function read_excuses()
  return verdict.excuses(input.read(EXCUSES) or "")
end

-- A file that git does not track yet is a change too: it may be a module.
local is_dirty = first_line("git", "--no-optional-locks", "status",
  "--porcelain", "--untracked-files=normal") ~= nil
local commit = first_line("git", "rev-parse", "--short", "HEAD") or "unknown"

local function give_verdict(since)
  if since and not git("merge-base", "--is-ancestor", since, "HEAD") then
    refuse("scripts/test: expected HEAD or a commit before it, got " .. since)
  end
  -- Specs run the manual and the scripts too, so only the excuses may differ.
  -- git refuses the names "unknown" and "COMMIT-dirty".
  local function accepts(other)
    if git("diff", "--quiet", other, "HEAD", "--", ":!" .. EXCUSES) then
      return true
    end
    return since ~= nil and git("merge-base", "--is-ancestor", since, other)
      and git("merge-base", "--is-ancestor", other, "HEAD")
  end
  print("commit=" .. commit .. (since and " since=" .. since or ""))
  return verdict.judge(stages.of("full", false), Directory.at "build/test/full",
    { excuses = read_excuses(), accepts = accepts, is_dirty = is_dirty }, print)
end

if arg[1] == "--verdict" then
  if #arg ~= 1 and (#arg ~= 3 or arg[2] ~= "--since") then
    refuse(USAGE)
  end
  os.exit(give_verdict(arg[3]) and 0 or 1)
end
local options = parse(arg)
local level, chosen = choose(options)
if options.list then
  list(chosen, options.names)
  os.exit(0)
end
if level == "full" and is_dirty then
  print "git status lists changes, so --verdict will not accept these results"
end
local is_passed = run.stages(chosen, {
  dir = "build/test/" .. level,
  command = level == "default" and "scripts/test" or "scripts/test --" .. level,
  is_whole = #options.names == 0,
  resume = options.resume,
  seed = os.getenv "SPEC_SEED",
  commit = is_dirty and commit .. "-dirty" or commit,
  has_changed = function ()
    return level == "full" and not is_dirty
      and not git("diff", "--quiet", commit, "--", ":!" .. EXCUSES)
  end,
  excuses = level == "full" and read_excuses() or nil,
  repeats = level == "full",
  goal = stages.GOALS[level],
  cores = assert(tonumber(first_line "nproc")),
  print = function (line)
    print(line)
    io.stdout:flush()
  end,
})
os.exit(is_passed and 0 or 1)
