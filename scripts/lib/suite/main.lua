-- SPDX-License-Identifier: MIT
--
-- main.lua - the command line of scripts/test. It runs in the root of the
-- checkout, before anything is built, so it uses no C module.

package.path = "./?.lua;lua/?.lua"

local plan = require "scripts.lib.suite.plan"
local run = require "scripts.lib.suite.run"
local shell = require "raft.support.shell"
local stages = require "scripts.lib.suite.stages"

local USAGE = "usage: scripts/test [--quick|--all|--full] [--resume] [--list]"
  .. " [--no-setup] [STAGE...]"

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

local function first_line(command)
  local pipe = shell.open(command)
  local line = pipe:read "*l"
  pipe:close()
  return line
end

local options = parse(arg)
local level, chosen = choose(options)
if options.list then
  list(chosen, options.names)
  os.exit(0)
end
local is_passed = run.stages(chosen, {
  folder = "build/test/" .. level,
  command = level == "default" and "scripts/test" or "scripts/test --" .. level,
  is_whole = #options.names == 0,
  resume = options.resume,
  seed = os.getenv "SPEC_SEED",
  commit = first_line "git describe --always --dirty --exclude='*' 2> /dev/null"
    or "unknown",
  repeats = level == "full",
  goal = stages.GOALS[level],
  cores = assert(tonumber(first_line "nproc")),
  print = function (line)
    print(line)
    io.stdout:flush()
  end,
})
os.exit(is_passed and 0 or 1)
