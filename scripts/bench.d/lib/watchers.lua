-- SPDX-License-Identifier: MIT
--
-- watchers.lua COUNT equal|apart ADDRESS... - prints the median of the
-- milliseconds from sending a put until the last of COUNT watchers has it.
--
-- The watchers have one client, as those of etcd_services.go do. With 'apart',
-- their timeouts differ, so that they share no request. This is a program, so
-- that it can run with the client of an earlier commit.

local core = require("raft.core")
local raft = require("raft")

local unpack = rawget(table, "unpack") or rawget(_G, "unpack")

local ROUNDS = 21

local watcher_count, times, count = tonumber(arg[1]), {}, 0
local client = assert(raft.client { timeout = "60s", unpack(arg, 3) })
local _, last = assert(client:query { "events", "changes" })
for i = 1, watcher_count do
  client:watch("changes", { after = last.position,
    timeout = arg[2] == "apart" and 60 + i .. "s" or nil }, function()
    count = count + 1
  end)
end
for round = 1, ROUNDS do
  client:sleep "100ms"
  local sent = core.now()
  assert(client:propose { "set", "key", "value" })
  while count < round * watcher_count do
    client:step "10ms"
  end
  times[round] = (core.now() - sent) / 1000
end
client:close()
table.sort(times)
print(times[math.ceil(ROUNDS / 2)])
