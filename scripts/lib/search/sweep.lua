-- SPDX-License-Identifier: MIT
--
-- sweep.lua - a slice of simulated runs.
--
--   sweep.lua SECONDS FIRST_SEED LUA BUG SUBJECT...
--
-- LUA is the command that starts this interpreter with this build. BUG is a
-- known bug, or empty. A SUBJECT is a scenario file, a profile, or
-- "healed:PROFILE", in which the seed decides whether a minority stays faulty.
-- All subjects get the same time.
--
-- Unlike luaraft sim --time, it goes on after a failure, and names each seed
-- before it runs, so that a crash or a hang can be repeated.

package.path = "./?.lua;lua/?.lua;lua/?/init.lua;" .. package.path
package.cpath = os.getenv "RAFT_BUILD" .. "/lua-5.4/?.so;" .. package.cpath

local core = require "raft.core"
local scenario_result = require "raft.scenario.result"
local shell = require "raft.support.shell"
local sim = require "raft.sim"
local slice = require "scripts.lib.search.slice"
local subjects = require "raft.cli.test.sim.subjects"

local seconds, seed, lua = tonumber(arg[1]), tonumber(arg[2]), arg[3]
local bug = arg[4]:match ".+"

local function command_of(words)
  return lua .. shell.line(" scripts/luaraft sim %s",
    { words, subjects.flags { bug = bug } }).text
end

-- luaraft sim takes the option 'heal' only from a file.
local HEALED = [[echo 'local sim = require "raft.sim"; return]]
  .. [[ sim.mix(sim.profiles.%s, { heal = "some" })' > build/healed.lua; ]]

local function open_healed(name)
  local function run(number)
    return sim.run(sim.mix(sim.profiles[name],
      { heal = "some", seed = number, bug = bug }))
  end
  return { run = run, used_us = 0,
    command = HEALED:format(name) .. command_of "build/healed.lua" }
end

local function open(name)
  local given = { profile = name, files = {}, bug = bug }
  if name:find "^healed:" then
    return open_healed(name:match ":(.*)")
  elseif name:find "%.lua$" then
    given = { files = { name }, bug = bug }
  end
  local subject = assert(subjects.of(given))[1]
  return { run = subject.run, used_us = 0, command = command_of(subject.words) }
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
  list[#list + 1] = open(arg[at])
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
