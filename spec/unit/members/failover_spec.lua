-- SPDX-License-Identifier: MIT
--
-- A closed connection shows that the peer's process is gone only if the next
-- connection attempt is refused.

local harness = require "spec.support.harness"

-- Isolates the leader, and reports to each follower that its link to the leader
-- is down, once for each reason in '...'. Returns how many milliseconds the
-- followers take to elect a new leader.
local function time_to_lead(...)
  local cluster = harness.new { members = 3 }
  local old = harness.leader(cluster, 3)
  harness.cut_off(cluster, old, true)
  for _, why in ipairs { ... } do
    for id = 1, 3 do
      if id ~= old then
        cluster:link_down(id, old, why)
      end
    end
  end
  for passed = 1, 1000 do
    cluster:run(1000)
    for id = 1, 3 do
      if id ~= old and cluster:status(id).role == "leader" then
        return passed
      end
    end
  end
  error "nobody leads"
end

-- A fast failover takes less than SOON ms. A failover that waits for the
-- election timeout takes more than TIMEOUT ms, even if the last heartbeat came
-- 60 ms before the failure.
local SOON, TIMEOUT = 150, 190

describe("replica: a link to the leader", function ()
  it("that closes and is then refused shows that the leader is gone",
      function ()
    assert.is_true(time_to_lead("ended", "refused") < SOON)
  end)

  it("that only closes causes no early election", function ()
    assert.is_true(time_to_lead("ended") > TIMEOUT)
  end)

  it("that times out causes no early election, even if refused later",
      function ()
    assert.is_true(time_to_lead("silent", "refused") > TIMEOUT)
    assert.is_true(time_to_lead("ended", "silent", "refused") > TIMEOUT)
  end)

  it("is reported once when it closes, and at each refusal", function ()
    assert.is_true(time_to_lead("ended", "refused", "refused") < SOON)
  end)
end)
