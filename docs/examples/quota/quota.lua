-- SPDX-License-Identifier: MIT
-- quota.lua - all HAProxies together pass 50 requests per hour to each path.
-- MEMBERS has the addresses of a cluster of raft.services. With MEMBER_DIR, a
-- directory from luaraft init, this HAProxy runs a member itself.
local raft = require "raft"

local dir, tls = os.getenv "MEMBER_DIR", os.getenv "TLS"
local host, client = { spawn = core.register_task }, nil
function host.poll() core.msleep(2) end -- HAProxy's Lua awaits no descriptor

if dir then
  core.register_task(function() -- runs after the fork and the change of user
    local node = assert(raft.node { dir = dir, tls = tls,
      machine = "raft.services",
      on_log = function(record) core.Info(record.text) end })
    client = assert(node:attach(host, function(why) core.Alert(why) end))
  end)
else
  client = assert(raft.client { os.getenv "MEMBERS", tls = tls,
    poll = host.poll })
end

core.register_action("quota", { "http-req" }, function(txn)
  if client then
    local ok, left, code = client:propose { "permit", txn.sf:path(), 50, "1h" }
    if ok then
      txn:set_var("txn.left", left)
    else
      txn:set_var("txn.error", code)
    end
  end
end)
