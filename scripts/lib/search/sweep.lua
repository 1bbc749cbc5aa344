-- SPDX-License-Identifier: MIT
--
-- sweep.lua - a slice of simulated runs.
--
--   sweep.lua SECONDS FIRST_SEED LUA BUG SUBJECT...
--
-- LUA is the command that starts this interpreter with this build. BUG is a
-- known bug, or empty. A SUBJECT is a scenario file, a profile, or
-- "healed:PROFILE", in which the seed decides whether a minority stays faulty.
-- All subjects get the same time. Most seeds have the newest settings.
--
-- Unlike luaraft sim --time, it goes on after a failure, and names each seed
-- before it runs, so that a crash or a hang can be repeated.

package.path = "./?.lua;lua/?.lua;lua/?/init.lua;" .. package.path
package.cpath = os.getenv "RAFT_BUILD" .. "/lua-5.4/?.so;" .. package.cpath

local core = require "raft.core"
local scenario_result = require "raft.scenario.result"
local settings = require "raft.sim.settings"
local shell = require "raft.support.shell"
local sim = require "raft.sim"
local slice = require "scripts.lib.search.slice"
local subjects = require "raft.cli.test.sim.subjects"

local seconds, seed, lua = tonumber(arg[1]), tonumber(arg[2]), arg[3]
local bug = arg[4]:match ".+"

local OWN_EVERY = 8 -- such seeds keep the settings of their subject

local function command_of(words, number)
  return lua .. shell.line(" scripts/luaraft sim %s",
    { words, subjects.flags { bug = bug, settings = number } }).text
end

-- luaraft sim takes the option 'heal' only from a file.
local HEALED = [[echo 'local sim = require "raft.sim"; return]]
  .. [[ sim.mix(sim.profiles.%s, { heal = "some" })' > build/healed.lua; ]]

local function open_healed(name, number)
  local function run(run_seed)
    return sim.run(sim.mix(sim.profiles[name],
      { heal = "some", seed = run_seed, bug = bug, settings = number }))
  end
  return { run = run,
    command = HEALED:format(name) .. command_of("build/healed.lua", number) }
end

-- 'number' overrides the settings of the subject, unless it is nil.
local function open(name, number)
  local given = { profile = name, files = {}, bug = bug, settings = number }
  if name:find "^healed:" then
    return open_healed(name:match ":(.*)", number)
  elseif name:find "%.lua$" then
    given = { files = { name }, bug = bug, settings = number }
  end
  local subject = assert(subjects.of(given))[1]
  return { run = subject.run, command = command_of(subject.words, number) }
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
    newest = open(arg[at], settings.NEWEST) }
end
repeat
  local subject, began = least_used(list), core.now()
  local variant = seed % OWN_EVERY == 0 and subject.own or subject.newest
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
