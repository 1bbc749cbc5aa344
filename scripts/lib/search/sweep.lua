-- SPDX-License-Identifier: MIT
--
-- sweep.lua - a slice of simulated runs.
--
--   sweep.lua SECONDS FIRST_SEED LUA BUG SUBJECT...
--
-- LUA is the command that starts this interpreter with this build. BUG is a
-- known bug, or empty. A SUBJECT is a scenario file of the checkout, a profile,
-- "lasting" (spec/sim/lasting), or "healed:PROFILE", in which the seed decides
-- whether a minority stays faulty. All subjects get the same time.
--
-- Unlike luaraft sim --time, it goes on after a failure, and names each seed
-- before it runs, so that a crash or a hang can be repeated.

package.path = "./?.lua;lua/?.lua;lua/?/init.lua;" .. package.path
package.cpath = os.getenv "RAFT_BUILD" .. "/lua-5.4/?.so;" .. package.cpath

local core = require "raft.core"
local scenario_result = require "raft.internal.harness.scenario.result"
local shell = require "raft.internal.support.shell"
local slice = require "scripts.lib.search.slice"
local subjects = require "raft.internal.cli.test.sim.subjects"

local seconds, seed, lua = tonumber(arg[1]), tonumber(arg[2]), arg[3]
local bug = arg[4]:match ".+"

local HEALED = [[local sim = require "raft.sim"; ]]
  .. [[return sim.mix(sim.profiles.%s, { heal = "some" })]]
local FILE = "build/searched.lua"

local function command_of(words)
  return lua .. shell.line(" scripts/luaraft sim %s",
    { words, subjects.flags { bug = bug } }).text
end

-- The command writes the same file as the one that is loaded here.
local function open_healed(profile)
  local source, path = HEALED:format(profile), os.tmpname()
  assert(assert(io.open(path, "w")):write(source)):close()
  local list, problem = subjects.of { files = { path }, bug = bug }
  os.remove(path)
  return { run = assert(list, problem)[1].run,
    command = shell.line("echo %s > %s; ", source, FILE).text
      .. command_of(FILE) }
end

local function open_lasting()
  local function run(run_seed)
    local play = require "spec.sim.lasting.play"
    return { violation = play.seed(run_seed, { bug = bug }).failure }
  end
  return { run = run, command = lua .. shell.line(
    " spec/sim/lasting/main.lua %s", subjects.flags { bug = bug }).text }
end

local function open(name)
  local healed = name:match "^healed:(.*)"
  if name == "lasting" then
    return open_lasting()
  elseif healed then
    return open_healed(healed)
  end
  local given = { profile = name, files = {}, bug = bug }
  if name:find "%.lua$" then
    given = { files = { name }, bug = bug }
  end
  local subject = assert(subjects.of(given))[1]
  return { run = subject.run, command = command_of(subject.words) }
end

local function least_used(list)
  local least = list[1]
  for _, subject in ipairs(list) do
    if subject.used_us < least.used_us then
      least = subject
    end
  end
  return least
end

local ends, list = core.now() + seconds * 1e6, {}
for at = 5, #arg do
  local subject = open(arg[at])
  subject.used_us = 0
  list[#list + 1] = subject
end
repeat
  local subject, began = least_used(list), core.now()
  slice.say("begin", ("%s --seed %d"):format(subject.command, seed))
  local failure = scenario_result.failure(subject.run(seed), seed)
  if failure then
    slice.say("failed", failure.name .. ": " .. failure.text)
  else
    slice.say("passed", 1)
  end
  subject.used_us = subject.used_us + core.now() - began
  seed = seed + 1
until core.now() >= ends
slice.say "done"
