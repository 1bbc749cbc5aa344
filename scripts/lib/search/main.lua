-- SPDX-License-Identifier: MIT
--
-- main.lua - the command line of scripts/seeds --time. It runs in the root of
-- the checkout, before anything is built, so it uses no C module.

package.path = "./?.lua;lua/?.lua"

local exit_code = require "raft.internal.support.exit_code"
local list = require "raft.internal.support.list"
local methods = require "scripts.lib.search.methods"
local prepare = require "scripts.lib.search.prepare"
local profile_names = require "raft.internal.harness.sim.profile_names"
local quantity = require "raft.internal.support.quantity"
local run = require "scripts.lib.search.run"
local shell = require "raft.internal.support.shell"

---@class search.Options
---@field time number seconds
---@field from integer the first seed
---@field jobs integer
---@field shard { number: integer, count: integer }
---@field method string[]?
---@field profile string[]?
---@field bug string?
---@field no_setup boolean?
---@field dir string of the record
---@field build string the directory of the modules without sanitizers
---@field is_built boolean whether the user has provided that directory

local SEED_MAX = 1 << 52 -- all seeds of a search must be exact as floats

local function refuse(format, ...)
  io.stderr:write("scripts/seeds: ", format:format(...), "\n")
  os.exit(exit_code.USAGE)
end

local function whole(text, highest)
  local number = tonumber(text:match "^%d+$" or "0")
  return number >= 1 and number <= highest and number,
    ("a number from 1 to %d"):format(highest)
end

local function some_of(text, names)
  local known = list.set_of(table.concat(names, " "))
  local items = list.read(text, { noun = "names", example = names[1] }) or {}
  local is_valid = #items > 0
  for _, item in ipairs(items) do
    is_valid = is_valid and known[item]
  end
  return is_valid and items, "some of " .. table.concat(names, ", ")
end

-- Each returns the value of its option if that is valid, and what it expects.
local READERS = {}

function READERS.time(text)
  local us = quantity.duration(text)
  return us and us >= 1e6 and us / 1e6, "a time from 1s, such as 10min or 1h"
end

function READERS.from(text)
  return whole(text, SEED_MAX)
end

function READERS.jobs(text)
  return whole(text, 512)
end

function READERS.shard(text)
  local count = whole(text:match "^%d+/(%d+)$" or "", 1000)
  local number = count and whole(text:match "^%d+", count)
  return number and { number = number, count = count }, "K/N, such as 2/8"
end

function READERS.method(text)
  local names = {}
  for i, method in ipairs(methods.ALL) do
    names[i] = method.name
  end
  return some_of(text, names)
end

function READERS.profile(text)
  return some_of(text, profile_names)
end

function READERS.bug(text)
  return shell.run("test -e spec/bugs/*/%s.patch", text) and text,
    "a name that luaraft bugs lists"
end

local function random_seed()
  local file <close> = assert(io.open "/dev/urandom")
  return (1 << 40) + ("I6"):unpack(file:read(6))
end

-- scripts/seeds has checked that each option is known and has its value.
local function parse(words)
  local given = { from = random_seed(), jobs = 2,
    shard = { number = 1, count = 1 },
    dir = os.getenv "SEEDS_FOLDER" or "build/seeds" }
  for at, word in ipairs(words) do
    local name = word:match "^%-%-(.*)"
    if name == "no-setup" then
      given.no_setup = true
    elseif READERS[name] then
      local value, expected = READERS[name](words[at + 1])
      if not value then
        refuse("%s: expected %s, got %s", word, expected, words[at + 1])
      end
      given[name] = value
    elseif name then
      refuse("expected one of --time and %s, got both", word)
    end
  end
  local build = (os.getenv "SEEDS_BUILD" or ""):match ".+"
  if build and not shell.run("test -e %s/lua-5.4/raft/core.so", build) then
    refuse("SEEDS_BUILD: expected a build for Lua 5.4, got %s", build)
  end
  given.is_built = build ~= nil
  given.build = build or (given.bug and "build/bugs" or "build/gcc")
  return given
end

io.stdout:setvbuf "line"
local given = parse(arg)
local chosen = methods.chosen(given)
for _, method in ipairs(chosen) do
  if given.bug and not method.is_simulated then
    refuse("expected methods of the simulator beside --bug, got %s",
      method.name)
  end
end
if not prepare.run(chosen, given) then
  os.exit(exit_code.UNKNOWN)
end
os.exit(run.search(chosen, given))
