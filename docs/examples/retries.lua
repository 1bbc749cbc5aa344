-- SPDX-License-Identifier: MIT
local raft = require "raft"

return raft.scenario {
  driver = {
    name = "redis-py", client = { "/usr/bin/python3", "retries.py" },
    ready = "client",
    start = function(place)
      return { "redis-server", "--bind", place.host, "--port", place.port,
               "--dir", place.dir, "--protected-mode", "no" }
    end,
  },
  members = 1, duration = "4s",
  workload = raft.workload.counter {},
  nemesis = raft.nemesis.pause { every = "700ms", lasts = "300ms" },
}
