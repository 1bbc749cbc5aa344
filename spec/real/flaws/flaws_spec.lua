-- SPDX-License-Identifier: MIT
--
-- Tests that each nemesis exposes the flaws that it should, and that the same
-- service without a flaw passes under it, as root and as an ordinary user.

local Runs = require "spec.real.chaos_runs"
local needs = require "spec.support.needs"
local service = require "spec.real.flaws.service"
local user = require "spec.real.supervisor.user"

local DISK = "driver.faults = { disk = true }"
local CLOCK = "driver.faults = { clock = true }"
local PACKETS = "driver.faults = { network = true }"
local PROXY = "driver.cuts = true"

local function often(name, options)
  return ('nemesis.%s { every = "700ms", lasts = "100ms"%s }'):format(name,
    options and ", " .. options or "")
end

local function long(name, options)
  return ('nemesis.%s { every = "100ms", lasts = "1500ms", %s }'):format(name,
    options)
end

-- Each row has a nemesis, and the flaws of registers.py that it must expose.
-- Those in 'quick' also run below the level --full.
local ROWS = {
  { nemesis = often "kill", members = 1, "forgets" },
  { nemesis = often("kill", "target = 3"), "lies", "hangs" },
  { nemesis = often "crash", members = 1, "never_syncs", "forgets" },
  { nemesis = often("crash", "target = 3"), "lies", "hangs" },
  { nemesis = often "crash_all", "never_syncs", "forgets", "lies" },
  -- Only once: members that have just restarted do not watch each other yet.
  { nemesis = 'nemesis.limit(1, nemesis.crash_all { every = "1500ms" })',
    "syncs_late", quick = { syncs_late = true, none = true } },
  { nemesis = 'nemesis.schedule { { at = "1500ms", "crash", 1 }, { at ='
      .. ' "1500ms", "crash", 2 }, { at = "1500ms", "crash", 3 } }',
    driver = DISK, "syncs_late", quick = { syncs_late = true } },
  { nemesis = often "wipe", "founds_anew" },
  { nemesis = long("disk", 'kind = "full", left = "0B"'), members = 1,
    "ignores_errors" },
  { nemesis = often("disk", 'kind = "fail_sync"'), members = 1,
    "ignores_errors" },
  { nemesis = long("partition", 'kind = "isolate"'), driver = PROXY,
    "answers_alone" },
  { nemesis = long("partition", 'kind = "isolate"'), driver = PACKETS,
    "answers_alone" },
  { nemesis = long("partition", 'kind = "halves"'), driver = PACKETS,
    "answers_alone" },
  { nemesis = long("partition", 'kind = "deaf"'), driver = PACKETS,
    "answers_alone" },
  { nemesis = long("network", 'kind = "loss", amount = "15%"'),
    driver = PACKETS, "answers_alone" },
  { nemesis = often("clock", 'kind = "jump"'), driver = CLOCK, "trusts_clock" },
  { nemesis = long("clock", 'kind = "skew", by = "1h"'), driver = CLOCK,
    "trusts_clock" },
  { nemesis = long("clock", 'kind = "strobe", by = "1h"'), driver = CLOCK,
    "trusts_clock" },
  { nemesis = often "pause" },
}

local IMPATIENT =
  ' require("raft.internal.chaos.external.readiness").recovery.limit_us'
  .. " = 3000000"

local function add_specs(it, row, run, quick)
  local runs

  before_each(function()
    runs = Runs.new()
  end)

  after_each(function()
    runs:close()
  end)

  -- On a busy computer a short run may prove nothing, so it is repeated for
  -- longer, until it ends with the code 'wanted' or fails.
  local function check(flaw, wanted)
    local path = service.scenario(runs, { flaw = flaw, members = row.members,
      nemesis = row.nemesis,
      driver = (row.driver or "") .. (flaw == "hangs" and IMPATIENT or "") })
    local code, said
    for _, time in ipairs { "2s", "6s", "18s" } do
      code, said = run(runs, path .. " --time " .. time)
      if code == wanted or code == 1 then
        break
      end
    end
    assert.equal(wanted, code, said)
    return said
  end

  for _, flaw in ipairs(row) do
    it("exposes " .. flaw .. (quick[flaw] and "" or " #full"), function()
      assert.matches(flaw == "hangs" and "liveness: member 3 has not recovered"
        or "workload: register: not linearizable", check(flaw, 1), 1, true)
    end)
  end

  it("passes the correct twin" .. (quick.none and "" or " #full"), function()
    check("none", 0)
  end)
end

describe("without a nemesis #once #full", function()
  for _, flaw in ipairs { "forgets", "lies", "hangs", "never_syncs",
    "syncs_late", "founds_anew", "ignores_errors", "trusts_clock",
  } do
    it("the flaw " .. flaw .. " stays hidden", function()
      local runs = Runs.new()
      local code, said = runs:run(service.scenario(runs, { flaw = flaw,
        wanted = { calls = 300 } }))
      runs:close()
      assert.equal(0, code, said)
    end)
  end
end)

for _, row in ipairs(ROWS) do
  local name = ("%s, members = %d, %s,"):format(row.nemesis,
    row.members or 3, row.driver or "a plain driver")

  describe(name .. " as an ordinary user #once", function()
    add_specs(it, row, user.run, row.quick or {})
  end)

  describe(name .. " as root #once", function()
    add_specs(needs.it(user.prefix() ~= "", "root", it, pending), row,
      Runs.run, {})
  end)
end
