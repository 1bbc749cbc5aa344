-- SPDX-License-Identifier: MIT
--
-- Two releases upgrade a state of the earlier one with the unchanged file. They
-- must then give the same answers. SPEC_RELEASES=OLD or OLD..NEW names commits;
-- without NEW, the later release is this checkout.

local Cluster = require "spec.real.cluster"
local earlier = require "spec.support.earlier"
local helper = require "spec.support.helper"
local shell = require "raft.internal.support.shell"

local V1_3, V1_4 = "3ca9a472", "a11bd9f7"
-- Lines of a release that were wrong, and what later releases print instead.
local CORRECTED = { [V1_4] = {
  ['import\t{"problem":"more than 10000000 steps: a loop without end?"}'] =
    'import\t{"answer":400}' } }
local LUA = rawget(_G, "jit") and "luajit" or "lua" .. _VERSION:match "%d.%d"

local function lines_of(commit, mode, state, seed, pace)
  local code, printed = Cluster.sh(('here=$PWD/spec/real/releases; %s%s'
    .. ' "$here/calls.lua" %s "$here/market.lua" %s %d %s'):format(
    commit and earlier.build(commit).environment or "", LUA, mode,
    shell.quoted(state), seed, pace))
  assert(code == 0, printed)
  local lines = {}
  for line in printed:gmatch "[^\n]+" do
    lines[#lines + 1] = line
  end
  return lines
end

-- Returns the first difference of each command and query, by its name. 'pace'
-- is "busy" or "idle", as in calls.lua.
local function compare(old, new, seed, pace)
  local state, differences = os.tmpname(), {}
  lines_of(old, "write", state, seed, pace)
  local expected = lines_of(old, "upgrade", state, seed, pace)
  local got = lines_of(new, "upgrade", state, seed, pace)
  os.remove(state)
  assert(#expected > 1000 and #got == #expected, "calls are missing")
  for at, line in ipairs(expected) do
    local name = line:match "^%S+"
    local right = (CORRECTED[old] or {})[line] or line
    if right ~= got[at] and not differences[name] then
      differences[name] = { seed = seed, call = at, old = line, new = got[at] }
    end
  end
  return differences
end

describe("an upgrade with an unchanged file #full", function()
  it("has the same results as under the previous release", function()
    local given = os.getenv "SPEC_RELEASES" or earlier.PREVIOUS
    local old, new = given:match "^(%x+)%.%.(%x+)$"
    old = old or assert(given:match "^%x+$", "expected OLD or OLD..NEW")
    for seed in helper.seeds(2) do
      assert.same({}, compare(old, new, seed, "busy"))
    end
  end)

  -- Its state does not say which functions have filled its indexes, so the
  -- upgrade closes them all, and refuses a task in the middle of one.
  it("has the same results as under 1.3.0, after the rebuilds", function()
    assert.same({}, compare(V1_3, nil, 1, "idle"))
  end)

  it("shows the three programs that 1.4.0 has broken", function()
    local found = compare(V1_3, V1_4, 1, "busy")
    assert.matches('"taken"', found.register.old)
    assert.matches('"has_failed":true', found.outcome.new)
    assert.matches("steps", found.import.new)
  end)
end)
