-- SPDX-License-Identifier: MIT
--
-- plain.lua ADDRESS: runs the calls of hiccup.py with raft.plain, one after the
-- other. Each ends by its timeout, so the orders to cancel are ignored.

local json = require "raft.internal.support.json"

local client = assert(require "raft.plain" { arg[1],
  tls = os.getenv "LUARAFT_TLS" })

for line in io.lines() do
  local _, orders = assert(json.decode(line))
  local call = orders[1]
  if type(call) == "table" then
    local _, result = client[call[1]](client, call[2][1], call[3])
    print(result)
    io.stdout:flush()
  end
end
