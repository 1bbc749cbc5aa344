-- SPDX-License-Identifier: MIT
--
-- Crosses each workload, built in or printed in the manual, with subjects that
-- are broken in the plainest ways, and with correct ones.
-- vacuous_checks_spec.lua has the rows for mistakes in the test itself.
-- spec/real/flaws/saboteurs_spec.lua has a sample for real processes.

local ordered = require "raft.ordered"
local raft = require "raft"
local saboteur = require "spec.sim.evidence.saboteur"
local whole_file = require "spec.support.whole_file"

local workload = raft.workload

local FLAWS = { "stores nothing", "acknowledges no write", "answers no read",
  "forgets at a restart", "serves an old copy" }
local CORRECT = { "has no flaw", "is slow", "refuses a few calls" }

local NO_QUERIES = { ["answers no read"] = "it reads with commands" }

-- A row has the workload's options, and in 'blind' why it cannot see a flaw.
-- It needs more 'seeds' than one if it makes few calls.
local BUILT_IN = {
  all = { options = { workload.register {}, workload.set {} } },
  append = {},
  bank = { options = { pause = "300ms", states = 5000 } },
  cas_register = {},
  counter = {},
  custom = { printed = "docs/scenarios.md 1" },
  exactly_once = { printed = "docs/chaos.md 1" },
  jobs = { blind = { ["answers no read"] = "its queries only end a wait" } },
  list_append = { blind = NO_QUERIES },
  lock = { seeds = 8 },
  queue = { blind = NO_QUERIES },
  register = {},
  rw_register = {},
  set = {},
  watch = {},
}

local STATELESS = "it has no state"
local MAELSTROM = {
  broadcast = {},
  echo = { blind = { ["stores nothing"] = STATELESS,
    ["answers no read"] = STATELESS, ["forgets at a restart"] = STATELESS,
    ["serves an old copy"] = STATELESS } },
  ["g-counter"] = {},
  ["g-set"] = {},
  kafka = {},
  ["lin-kv"] = {},
  ["pn-counter"] = {},
  ["txn-list-append"] = { blind = NO_QUERIES },
  ["txn-rw-register"] = { blind = NO_QUERIES },
  ["unique-ids"] = { blind = NO_QUERIES },
}

-- The workloads that the manual defines, by page and position.
local PRINTED = {
  ["docs/chaos.md 1"] = {},
  ["docs/chaos.md 2"] = { skip = "the same workload, for real applications" },
  ["docs/reference/scenarios.md 1"] = {},
  ["docs/scenarios.md 1"] = {},
}

local function examples()
  local found = {}
  local pages = assert(io.popen "ls README.md docs/*.md docs/reference/*.md")
  for page in pages:lines() do
    local count = 0
    for code in whole_file.read(page):gmatch "```lua\n(.-)```" do
      if code:find "workload%.custom" or code:find "workload%.exactly_once"
         or code:find "function %w+[:.]client%(" then
        count = count + 1
        found[page .. " " .. count] = code
      end
    end
  end
  pages:close()
  return found
end

-- Runs an example until it makes its scenario.
local function workload_in(code)
  local stop = setmetatable({ scenario = coroutine.yield }, { __index = raft })
  local source = code:gsub('require "raft"', "...")
  local chunk = assert((rawget(_G, "loadstring") or load)(source))
  return coroutine.wrap(chunk)(stop).workload
end

local function run(tested, flaw, seed)
  local machine, maelstrom = tested.machine or "raft.kv", nil
  if tested.is_maelstrom then
    machine, maelstrom = "spec.sim.evidence.maelstrom_machine", tested.name
  end
  local program, close = saboteur.new(machine, flaw, maelstrom)
  local result = raft.scenario { program = program, workload = tested,
    duration = "2s", sim_options = { settle_us = "2s" },
    nemesis = raft.nemesis.crash { target = 3, every = "1500ms",
      lasts = "10ms" } }:run { seed = seed }
  close()
  assert.is_nil(result.not_applicable)
  assert.is_nil(tostring(result):find("saboteur.lua", 1, true), result)
  return result
end

local function verdict_on(make, flaw, seeds)
  for seed = 1, seeds do
    if not run(make(), flaw, seed).ok then
      return "rejects"
    end
  end
  return "misses"
end

local function cross(name, row, make)
  for _, flaw in ipairs(FLAWS) do
    local verdict = "rejects"
    if row.blind and row.blind[flaw] then
      verdict = "misses"
    end
    it(("%s %s a subject that %s"):format(name, verdict, flaw), function()
      assert.equal(verdict, verdict_on(make, flaw, row.seeds or 1))
    end)
  end
  for _, trait in ipairs(CORRECT) do
    it(("%s passes a subject that %s"):format(name, trait), function()
      local result = run(make(), trait, 1)
      assert.is_true(result.ok and not result.doubts, tostring(result))
    end)
  end
end

describe("the table of saboteurs #once", function()
  local printed = examples()

  it("has a row for each workload", function()
    for name in pairs(workload) do
      assert(BUILT_IN[name] or name == "parts" or name == "maelstrom",
        name .. " has no row")
    end
    assert.same(
      ordered.keys((require "raft.internal.harness.workload.maelstrom.kinds")),
      ordered.keys(MAELSTROM))
    assert.same(ordered.keys(printed), ordered.keys(PRINTED))
  end)

  for name, row in ordered.pairs(BUILT_IN) do
    if row.printed then
      assert(printed[row.printed]:find("workload." .. name, 1, true))
    else
      cross(name, row, function() return workload[name](row.options) end)
    end
  end
  for name, row in ordered.pairs(MAELSTROM) do
    cross("maelstrom " .. name, row, function()
      return workload.maelstrom { name = name, rate = 50, availability = 0 }
    end)
  end
  for name, row in ordered.pairs(PRINTED) do
    if not row.skip then
      cross(name, row, function() return workload_in(printed[name]) end)
    end
  end
end)
