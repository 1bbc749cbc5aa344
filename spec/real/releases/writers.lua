-- SPDX-License-Identifier: MIT
--
-- writers.lua NAME STOP TLS ADDRESS... - keeps a cluster of raft.kv busy until
-- the file STOP exists. It runs with the client of any release.
--
-- Each writer adds 1 to a counter of its own, so every answer shows whether a
-- command was lost or applied twice. It then prints the number of commands and
-- the longest time that one took, in milliseconds.

local raft = require "raft"

local WRITERS, READ_EVERY = 8, 10

local name, stop = arg[1], arg[2]
local options = { tls = arg[3], timeout = "60s" }
for i = 4, #arg do
  options[#options + 1] = arg[i]
end
local client = assert(raft.client(options))
local total, longest_us = 0, 0

local function expect(wanted, ok, got)
  if not ok or got ~= wanted then
    print(("expected %d, got %s"):format(wanted, tostring(got)))
    os.exit(1)
  end
end

for writer = 1, WRITERS do
  client:go(function ()
    local key, count = name .. writer, 0
    repeat
      local began = raft.core.now()
      count, total = count + 1, total + 1
      expect(count, client:propose { "add", key, 1 })
      longest_us = math.max(longest_us, raft.core.now() - began)
      if count % READ_EVERY == 0 then
        expect(count, client:query({ "get", key }, { read = "follower" }))
      end
    until raft.core.file_look(stop)
    expect(count, client:query { "get", key })
  end)
end
client:run()
client:close()
print(("%d commands, the longest %.0f ms"):format(total, longest_us / 1000))
