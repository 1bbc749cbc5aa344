-- SPDX-License-Identifier: MIT
--
-- Clients leave a follower that hears its leader but cannot keep up.

local story = require "spec.ticks.story"

local S, check = story.S, story.check

-- Returns a client that reads at member 'id', and its query that waits there.
local function watch_at(cluster, id)
  for _, other in ipairs(cluster:others(id)) do
    cluster:cut("clients", other)
  end
  local client = cluster:client()
  local call = client:start("query", { "owner", false },
    { read = "follower", wait = "50s" })
  cluster:sleep "4s"
  cluster:heal()
  return client, call
end

local FAULTS = {
  { "a full disk", function(cluster, id)
    cluster:disk(id, { full = true })
    for _ = 1, 30 do -- uses up the files that the log has allocated
      cluster:client():try("propose", { ("x"):rep(900) })
    end
  end },
  { "a disk that takes 40 s", function(cluster, id)
    cluster:disk(id, { slow = "40s" })
  end },
}

describe("a client leaves a follower with", function()
  for _, fault in ipairs(FAULTS) do
    it(fault[1] .. " within seconds", function()
      check({ "a", true }, function(cluster, leader)
        local id = cluster:others(leader)[1]
        local _, call = watch_at(cluster, id)
        fault[2](cluster, id)
        cluster:client():propose { "acquire", "a", 3600 * S }
        local began = cluster:now()
        return { call:wait(), cluster:now() - began < 3 * S }
      end, { limits = { segment_bytes = 8192 } })
    end)
  end

  it("requests that do not reach the leader, and can return", function()
    check({ false, false }, function(cluster, leader)
      local id, asked = cluster:others(leader)[1], { read = "follower" }
      local client = watch_at(cluster, id)
      cluster:cut(id, leader)
      local elsewhere = client:query({ "owner" }, asked)
      cluster:heal()
      return { elsewhere,
        cluster:client(id, { only = true }):query({ "owner" }, asked) }
    end)
  end)
end)
