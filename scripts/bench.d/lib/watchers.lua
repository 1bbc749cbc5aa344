-- SPDX-License-Identifier: MIT
--
-- watchers.lua ADDRESSES COUNT [apart] - prints the median of the milliseconds
-- from sending a put until the last of COUNT watchers has its event.
--
-- The watchers have one client, as those of etcd_services.go do. With 'apart',
-- their timeouts differ, so that they share no request. This is a program, so
-- that it can run with the client of an earlier commit.

local core = require("raft.core")
local raft = require("raft")

local ROUNDS = 21

local addresses, watcher_count = {}, tonumber(arg[2])
for address in arg[1]:gmatch "[^,]+" do
  addresses[#addresses + 1] = address
end
addresses.timeout = "60s"

local client, times, count = assert(raft.client(addresses)), {}, 0
local _, last = assert(client:query { "events", "changes" })
for i = 1, watcher_count do
  client:watch("changes", { after = last.position,
    timeout = arg[3] == "apart" and 60 + i .. "s" or nil }, function()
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
