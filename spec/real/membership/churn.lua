-- SPDX-License-Identifier: MIT
--
-- churn.lua - a scenario for docs/examples/registry: copies leave, and join
-- again with an empty directory, amid kills and partitions.

local raft = require "raft"

local nemesis, regd = raft.nemesis, require "driver"
local call, start, calls, leaves, lives = regd.call, regd.start, 0, 0, {}

function regd.start(place)
  local words = start(place)
  words[5] = words[5] .. (lives[place.id] or 0) -- the directory
  return words
end

function regd.call(conn, command)
  if command[1] == "add" then
    calls = calls + 1
    if calls % 60 < 2 and leaves < 6 then -- two clients at nearly one time
      conn:send "leave\n"
      conn:fail(conn:line())
    end
  end
  return call(conn, command)
end

function regd.may_exit(place, code)
  leaves = leaves + 1
  print("left:", place.id, code)
  lives[place.id] = leaves
  return code == 0
end

return raft.scenario {
  driver = regd, members = 5, duration = "30s",
  workload = raft.workload.set { pause = "100ms",
    promises = { "no-lost-writes", "replicas-agree" } },
  nemesis = nemesis.mix { nemesis.kill {}, nemesis.kill { target = "leader" },
    nemesis.partition {}, every = "2s" },
}
