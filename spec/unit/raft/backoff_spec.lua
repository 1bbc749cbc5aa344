-- SPDX-License-Identifier: MIT
--
-- Tests the pauses between elections and transfers that keep failing.

local round_table = require "spec.paper.round_table"
local MS = round_table.MS
local SETTLE = 2000 * MS

local function drop_all(t, kind)
  local deliver = t.deliver
  function t:deliver(wanted)
    self:drop(function (message) return message.kind == kind end)
    return deliver(self, wanted)
  end
end

-- Returns the pauses between transfers from member 1 to member 3, which all
-- fail, in units of SETTLE. 'each_step' is called every 50 ms.
local function pauses_of(t, each_step)
  t:elect(1)
  drop_all(t, "timeout_now")
  local pauses, ended = {}, nil
  for _ = 1, 1200 do
    local was_transferring = t:status(1).transferee == 3
    each_step()
    t:run(50 * MS)
    local is_transferring = t:status(1).transferee == 3
    if was_transferring and not is_transferring then
      ended = t.now
    elseif is_transferring and not was_transferring and ended then
      pauses[#pauses + 1] = math.floor((t.now - ended) / SETTLE + 0.5)
    end
  end
  return pauses
end

describe("raft: backoff", function ()
  it("elections of equal members keep their pace", function ()
    local t = round_table.new { members = 3 }
    drop_all(t, "vote")
    t:run(10000 * MS)
    local term = t:term(1)
    t:run(5000 * MS)
    assert.is_true(t:term(1) - term >= 10)
  end)

  it("the pause between failed transfers doubles three times", function ()
    local t = round_table.new { members = 3,
      priorities = { { id = 3, value = 200 } },
      limits = { priority_settle_us = SETTLE } }
    assert.same({ 1, 2, 4, 8, 8 }, pauses_of(t, function () end))
  end)

  it("so does the pause between failed returns of a loan", function ()
    local t = round_table.new { members = 3,
      limits = { priority_settle_us = SETTLE } }
    assert.same({ 1, 2, 4, 8, 8 }, pauses_of(t, function ()
      t:step(1, { kind = "message", message = { kind = "timeout_now",
        from = 3, to = 1, term = t:term(1) } })
    end))
  end)
end)
