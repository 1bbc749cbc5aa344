-- SPDX-License-Identifier: MIT
--
-- Builds random states with shared tables, classes, constants and compact maps.
-- Single members restart and receive snapshots, and all upgrade. They must stay
-- like a machine that has done none of this.

local core = require "raft.core"
local helper = require "spec.support.helper"
local input = require "raft.internal.support.input"
local random = require "raft.internal.support.random"
local steps = require "spec.services.links.steps"
local version = require "raft.internal.member.upgrade.version"

local SEEDS = tonumber(os.getenv "LINKS_SEEDS") or helper.full and 30 or 2
local STEPS = 150

local TEXT = assert(input.read "spec/fixture/links/graph.lua")
local GIVEN = { options = { limits = { most = 3 } } }
local MIGRATING = TEXT:gsub("return S\n$",
  "function S:migrate(image) self:restore(image) end return S")
local KEYS = { "a", "b", "first", 1, 2 }
local KINDS = { "record", "record", "record", "plain", "plain", "odd", "odd",
  "empty", "empty_object", "map", "null", "admin", "rights", "guest", "roles",
  "locked", "limits", "items", "nothing" }

local function command_of(generator)
  local function key()
    return KEYS[generator:number(#KEYS)]
  end
  local function place()
    local keys = {}
    for i = 1, generator:number(5) - 1 do
      keys[i] = key()
    end
    return keys
  end
  local choice = generator:number(10)
  if choice <= 4 then
    return { "make", place(), key(), KINDS[generator:number(#KINDS)] }
  elseif choice <= 7 then
    return { "link", place(), key(), place(), key() }
  elseif choice == 8 then
    return { "keep", place(), key(), { x = { 1.5, core.null }, core.map {} } }
  end
  return { "count", place(), key() }
end

local function code_of(text)
  local rig = steps.open_file(text, GIVEN)
  local code = version.decode(rig.machine:code())
  rig.machine:close()
  code.variables = { TALLY = "keep" }
  return version.encode(code)
end

-- members[1] never restarts.
local function disturb(generator, members, codes)
  local choice, in_background = generator:number(12), generator:number(8) == 1
  if choice == 1 then
    steps.restart(members[1 + generator:number(2)], in_background)
  elseif choice == 2 then
    local image = steps.save(members[generator:number(2)], in_background)
    assert(members[3].machine:restore { image })
  elseif choice == 3 and generator:number(3) == 1 then
    local code = codes[generator:number(2)]
    local hash = assert(steps.upgrade(members[1], code, true))
    assert.equal(hash, steps.upgrade(members[2], code))
    assert.equal(hash, steps.upgrade(members[3], code))
  end
end

local function run(seed, codes)
  local generator, members = random.new(seed), {}
  local original = steps.open_file(TEXT, GIVEN)
  for id = 1, 3 do
    members[id] = steps.open_file(TEXT, GIVEN)
  end
  for step = 1, STEPS do
    local command, where = command_of(generator), seed .. ":" .. step
    local answer, message = original:apply { command = command }
    assert.is_nil(message, where)
    for _, member in ipairs(members) do
      assert.equal(answer, member:apply { command = command }, where)
    end
    disturb(generator, members, codes)
    local state, image = assert(original:ask "describe"), steps.save(members[1])
    for _, member in ipairs(members) do
      assert.equal(state, member:ask "describe", where)
      assert.equal(original.machine:digest(), member.machine:digest(), where)
      assert.is_true(image == steps.save(member), where)
    end
  end
  for _, member in ipairs(members) do
    local _, hash, evidence = steps.save(member, true)
    assert.same({ original.machine:digest(), "strong" }, { hash, evidence })
    member.machine:close()
  end
  original.machine:close()
end

describe("members with a random state that is no tree", function()
  it("stay like a machine that never restarts or upgrades #long", function()
    local codes = { code_of(TEXT), code_of(MIGRATING) }
    for seed in helper.seeds(SEEDS) do
      run(seed, codes)
    end
  end)
end)
