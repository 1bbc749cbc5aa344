-- SPDX-License-Identifier: MIT
--
-- The real client's leases and mirrors under simulated faults, and the mistakes
-- that the scenario tenants.lua finds.

local compiled = require "spec.services.compiled"
local helper = require "spec.support.helper"
local mistakes = require "spec.services.mistakes"

local tenants = dofile "spec/services/store/tenants.lua"

-- A mistake can break several checks, so 'wanted' selects one by its text.
local function first_failure(last, wanted)
  return compiled.run(function()
    for seed = 1, last do
      local result = tenants:run { seed = seed, keep_traces = 0 }
      if not result.ok then
        local text = ("seed %d: %s"):format(seed, result.violation
          and result.violation.text or result.unknown or result.not_applicable)
        if text:find(wanted or "", 1, true) then
          return text
        end
      end
    end
  end)
end

local HELD = "an ended lease is held"
local client, machine = mistakes.in_client, mistakes.in_machine
local MISTAKES = {
  { "a client that counts a grant from the answer", client, "lease",
    "end_of(self, sent)", "end_of(self, task:now())", HELD },
  { "a client that counts a renewal from the answer", client, "renewal",
    "answer and renewal.end_of(held, sent)",
    "answer and renewal.end_of(held, task:now())", HELD },
  { "a client that revokes before it lets go", client, "renewal",
    "command)\n  renewal.lose(held)", "command)", HELD },
  { "a mirror that waits for the events of ended keys", client, "mirror",
    "    apply_removals(self)\n", "", "a mirror has a part of a lease" },
  { "leases that follow the wall clock", machine, "services/leases.lua",
    "self:after(ttl,", "self:at(self:time(ttl),", HELD },
  { "an end of a lease that wakes nobody", machine, "services/leases.lua",
    '  self:wake("lease/" .. id)\n', "", "not woken" },
  { "keys that vanish in pages", machine, "services/store/items.lua",
    "id and service.map(self, items.ENDED)[id]", "nil",
    "has a part of a lease" },
}

describe("holders of leases in a storm #long", function()
  it("pass", function()
    assert.is_nil(first_failure(helper.full and 3 or 1))
  end)

  for _, row in ipairs(MISTAKES) do
    it("fail with " .. row[1] .. " #full", function()
      assert.matches(row[6], row[2](row[3], row[4], row[5], function()
        return first_failure(60, row[6]) or "none"
      end), 1, true)
    end)
  end
end)
