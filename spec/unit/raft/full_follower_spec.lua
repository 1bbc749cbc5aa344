-- SPDX-License-Identifier: MIT
--
-- What a leader sends to a follower whose disk is full.

local round_table = require "spec.paper.round_table"

local MS = 1000

-- Returns a cluster with leader 1 and 20 entries, which need a message each.
-- The disk of member 3 becomes full before or after them.
local function cluster(is_full_before)
  local t = round_table.new { members = 3, limits = { append_entries = 1 } }
  t:elect(1)
  t:step(3, { kind = "disk_full", yes = is_full_before })
  t:propose(1, 20)
  t:run(200 * MS)
  t:step(3, { kind = "disk_full", yes = true })
  return t
end

describe("a follower with a full disk", function()
  it("gets entries once a second, and all as soon as it has room", function()
    local t = cluster(true)
    local before, count = #t.talk, 0
    t:run(5000 * MS)
    for i = before + 1, #t.talk do
      local message = t.talk[i]
      if message.to == 3 and message.kind == "append" then
        count = count + message.entry_count
      end
    end
    assert.equal(5, count)
    t:step(3, { kind = "disk_full", yes = false })
    t:run(100 * MS)
    assert.same(t:terms(1), t:terms(3))
  end)

  it("gets a new leader's no-op at once, also after a reconnect", function()
    local t = cluster(false)
    t:crash(1)
    t:timeout(2)
    for _ = 1, 1000 do
      if t:role(2) == "leader" then
        break
      elseif not t:deliver() then
        t:wait(1000 * MS)
        t:timeout(2)
      end
    end
    t:drop()
    t:step(2, { kind = "link_up", member = 3 })
    t:run(100 * MS)
    assert.equal(t:status(2).last, t:commit(2))
  end)
end)
