-- SPDX-License-Identifier: MIT
--
-- sweep.lua - a slice of simulated runs.
--
--   sweep.lua SECONDS FIRST_SEED LUA BUG SUBJECT...
--
-- LUA is the command that starts this interpreter with this build. BUG is a
-- known bug, or empty. A SUBJECT is a scenario file of the checkout, a profile,
-- "lasting" (spec/sim/lasting), or "healed:PROFILE", in which the seed decides
-- whether a minority stays faulty. All subjects get the same time. Most seeds
-- have the newest settings, and clients with the options of real ones.
--
-- Unlike luaraft sim --time, it goes on after a failure, and names each seed
-- before it runs, so that a crash or a hang can be repeated.

package.path = "./?.lua;lua/?.lua;lua/?/init.lua;" .. package.path
package.cpath = os.getenv "RAFT_BUILD" .. "/lua-5.4/?.so;" .. package.cpath

local core = require "raft.core"
local scenario_result = require "raft.scenario.result"
local settings = require "raft.sim.settings"
local shell = require "raft.support.shell"
local slice = require "scripts.lib.search.slice"
local subjects = require "raft.cli.test.sim.subjects"

local seconds, seed, lua = tonumber(arg[1]), tonumber(arg[2]), arg[3]
local bug = arg[4]:match ".+"

local OWN_EVERY = 8 -- such seeds keep the settings and options of their subject
local VARIED = [[return require "scripts.lib.search.varied" (%q, { %s })]]
local FILE = "build/searched.lua"

local function command_of(words, number)
  return lua .. shell.line(" scripts/luaraft sim %s",
    { words, subjects.flags { bug = bug, settings = number } }).text
end

-- The command writes the same file as the one that is loaded here.
local function open_varied(name, number, more)
  local source, path = VARIED:format(name, more), os.tmpname()
  assert(assert(io.open(path, "w")):write(source)):close()
  local list, problem = subjects.of { files = { path }, bug = bug,
    settings = number }
  os.remove(path)
  return { run = assert(list, problem)[1].run,
    command = shell.line("echo %s > %s; ", source, FILE).text
      .. command_of(FILE, number) }
end

local function open_lasting()
  local function run(run_seed)
    local play = require "spec.sim.lasting.play"
    return { violation = play.seed(run_seed, { bug = bug }).failure }
  end
  return { run = run, command = lua .. shell.line(
    " spec/sim/lasting/main.lua %s", subjects.flags { bug = bug }).text }
end

-- 'number' overrides the settings of the subject, and 'more' adds options to
-- it, as fields of a Lua table. Both may be nil.
local function open(name, number, more)
  local healed = name:match "^healed:(.*)"
  if name == "lasting" then
    return open_lasting()
  elseif healed then
    return open_varied(healed, number, 'heal = "some", ' .. (more or ""))
  elseif more then
    return open_varied(name, number, more)
  end
  local given = { profile = name, files = {}, bug = bug }
  if name:find "%.lua$" then
    given = { files = { name }, bug = bug }
  end
  local subject = assert(subjects.of(given))[1]
  return { run = subject.run, command = command_of(subject.words) }
end

-- The wider faults change the odds of the others, so half of the seeds lack
-- them.
local function variant_of(subject)
  if seed % OWN_EVERY == 0 then
    return subject.own
  end
  return seed % 2 == 0 and subject.newest or subject.widest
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
  list[#list + 1] = { used_us = 0, own = open(arg[at]),
    newest = open(arg[at], settings.NEWEST, "real_clients = 1"),
    widest = open(arg[at], settings.NEWEST,
      "real_clients = 1, wide_faults = 1") }
end
repeat
  local subject, began = least_used(list), core.now()
  local variant = variant_of(subject)
  slice.say("begin", ("%s --seed %d"):format(variant.command, seed))
  local failure = scenario_result.failure(variant.run(seed), seed)
  if failure then
    slice.say("failed", failure.name .. ": " .. failure.text)
  else
    slice.say("passed", 1)
  end
  subject.used_us = subject.used_us + core.now() - began
  seed = seed + 1
until core.now() >= ends
slice.say "done"
