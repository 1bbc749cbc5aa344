-- SPDX-License-Identifier: MIT
--
-- When a leader counts steady time, and when it may append a tick.

local story = require "spec.ticks.story"
local workshop = require "spec.support.workshop"

local S, check = story.S, story.check

-- Runs a story with one member, whose machine always wants a tick at once.
local function with_eager_machine(expected, body)
  local path = workshop.write(workshop.around("end function M:restore() end"
    .. " function M:next_tick() return 0 end function M:on_tick() ",
    'require "raft.semantics_3" '))
  finally(function() os.remove(path) end)
  check(expected, body, { machine = path, members = 1 })
end

-- Returns the highest number of unapplied entries of member 1 during 2 s.
local function most_unapplied(cluster)
  local most = 0
  for _ = 1, 200 do
    cluster:sleep "10ms"
    local status = cluster:status(1)
    most = math.max(most, status.last - status.applied)
  end
  return most
end

describe("a leader", function()
  it("has at most one unapplied tick", function()
    with_eager_machine(1, function(cluster)
      cluster:disk(1, { slow = "200ms" })
      return most_unapplied(cluster)
    end)
  end)

  it("does not tick before it has applied an entry of its term", function()
    with_eager_machine(1, function(cluster)
      cluster:snapshot(1)
      cluster:sleep "200ms"
      cluster:kill(1)
      cluster:disk(1, { slow = "200ms" })
      cluster:restart(1)
      cluster:await_leader "30s"
      local first, most = cluster:status(1).last, 0
      while cluster:status(1).applied < first do
        most = cluster:status(1).last - first + 1
        cluster:sleep "10ms"
      end
      return most
    end)
  end)

  it("does not wait for a tick of its own that was truncated", function()
    check(false, function(cluster, old)
      local client = cluster:client(old, { only = true, session = false })
      client:propose { "acquire", "a", S / 10 }
      cluster:sleep "30ms"
      cluster:partition({ old }, cluster:others(old))
      for _ = 1, 100 do -- the tick that ends the lease follows these
        client:start("propose", {})
      end
      cluster:sleep "3s"
      cluster:heal()
      cluster:sleep "2s"
      cluster:transfer(old)
      cluster:sleep "1s"
      assert(client:propose { "acquire", "b", S })
      cluster:sleep "2s"
      return client:query { "owner" }
    end)
  end)

  it("does not count the time in which an upgrade holds commands", function()
    check("a", function(cluster, leader)
      local client = cluster:client(leader)
      client:propose { "acquire", "a", 3 * S }
      cluster:sleep "100ms"
      cluster:disk(cluster:others(leader)[1], { slow = "20s" })
      local began = cluster:now()
      assert(cluster:upgrade(story.LEASE, { machine_options = 2 }))
      assert(cluster:now() - began > 4 * S, "the upgrade was quick")
      cluster:sleep "100ms"
      return client:query { "owner" }
    end)
  end)
end)
