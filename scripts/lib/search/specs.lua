-- SPDX-License-Identifier: MIT
--
-- specs.lua - which specs the search runs, and the commands of their slices.

local input = require "raft.internal.support.input"
local selection = require "scripts.lib.suite.selection"
local shell = require "raft.internal.support.shell"

local specs = {}

---@class search.Specs a subject of a method: specs of one file
---@field path string
---@field options string[] of busted; they select the specs by their tags
---@field is_full boolean? whether the specs use their larger counts
---@field is_split boolean? whether a slice runs only one of the specs
---@field runner string[]? a command that runs the file; default: scripts/spec

local LIMIT = 30 * 60 -- seconds; the soak takes a third of that
local REAL_LIMIT = 10 * 60

-- With their larger counts, these files take an hour or more as a whole.
local SPLIT = { ["spec/sim/chaos_spec.lua"] = true,
  ["spec/sim/liveness_spec.lua"] = true, ["spec/sim/replay_spec.lua"] = true,
  ["spec/sim/seeds_spec.lua"] = true }

local COUNTED = { "helper.full", "helper.check", "RAFT_FULL", "brief_lint" }
local SEEDED = { "helper.seed", "helper.first_seed", "helper.random" }

local function mentions(path, words)
  local text = assert(input.read(path))
  for _, word in ipairs(words) do
    if text:find(word, 1, true) then
      return true
    end
  end
  return false
end

local function is_random(path)
  return mentions(path, COUNTED) or mentions(path, SEEDED)
end

-- Leaves out the specs of the scripts, which only talk about tags and seeds.
local function files(are_real)
  local paths = {}
  for _, path in ipairs(selection.files()) do
    if selection.is_real(path) == are_real and not path:find "^spec/tools/" then
      paths[#paths + 1] = path
    end
  end
  return paths
end

local function tagged(path)
  return { path = path, options = { "--tags=search" }, is_full = true,
    is_split = true }
end

local function full(are_real, is_wanted)
  local list = {}
  for _, path in ipairs(files(are_real)) do
    if is_wanted(path) then
      list[#list + 1] = { path = path, is_full = true, is_split = SPLIT[path],
        options = { "--exclude-tags=search" } }
    end
    if selection.has_tag(path, "search") then
      list[#list + 1] = tagged(path)
    end
  end
  return list
end

--- Lists the specs without real members that depend on the seed, have larger
--- counts, or have the tag #search.
---@return search.Specs[]
function specs.properties()
  return full(false, is_random)
end

--- Lists the specs with real members that have larger counts or that tag.
---@param may_install boolean
---@return search.Specs[]
function specs.soaks(may_install)
  local list = full(true, function (path)
    return mentions(path, COUNTED)
  end)
  local gallery = tagged "spec/platform/gallery.lua"
  gallery.runner = { "scripts/platforms/gallery" }
  if not may_install then
    table.insert(gallery.runner, "--no-setup")
  end
  table.insert(list, gallery)
  return list
end

local function as_in_gate(path, level, variant)
  local excluded = table.concat(selection.excluded_tags(level, variant), ",")
  return { path = path, options = { "--exclude-tags=" .. excluded } }
end

--- Lists the files that depend on the seed, as scripts/test --full runs them
--- with the sanitizers.
---@return search.Specs[]
function specs.sanitized()
  local list = {}
  for _, path in ipairs(files(false)) do
    if is_random(path) and selection.has_file(path, "full", "asan") then
      list[#list + 1] = as_in_gate(path, "full", "asan")
    end
  end
  return list
end

--- Lists the files with real members, as scripts/test --all runs them.
---@return search.Specs[]
function specs.real()
  local list = {}
  for _, path in ipairs(files(true)) do
    list[#list + 1] = as_in_gate(path, "all", "plain")
  end
  return list
end

-- Returns the option that selects one spec at random. If busted lists none, the
-- slice gets no option, and shows why.
local function one_of(subject, variables, random)
  local pipe = shell.open("%s timeout 20 scripts/spec 5.4 --list %s %s 2>&1",
    variables, subject.options, subject.path)
  local names = {}
  for name in pipe:read "a":gmatch "%.lua:%d+: ([^\n]+)" do
    names[#names + 1] = name
  end
  if not pipe:close() or #names == 0 then
    return {}
  end
  local pattern = names[random:number(#names)]:gsub("[^%w #:_]", ".")
  return "--filter=^" .. pattern .. "$"
end

--- Plans a slice.
---@param subject search.Specs
---@param turn search.Turn
---@param build string the directory of the compiled modules
---@return search.Plan
function specs.plan(subject, turn, build)
  local variables = shell.line("SPEC_SEED=%d SPEC_BUILD=%s", turn.short_seed,
    build)
  local limit, filter = LIMIT, {}
  if subject.is_full then
    variables = shell.line("RAFT_FULL=1 %s", variables)
  elseif selection.is_real(subject.path) then
    limit = REAL_LIMIT
  end
  if subject.is_split then
    filter = one_of(subject, variables, turn.random)
  end
  local runner = subject.runner or { "scripts/spec", "5.4", subject.path }
  local again = shell.line("%s", { variables, runner, subject.options, filter })
  return { subject = subject.path, seed = turn.short_seed, limit = limit,
    command = shell.line("%s -o scripts.lib.search.handler", again),
    again = again }
end

return specs
