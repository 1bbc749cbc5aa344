-- SPDX-License-Identifier: MIT
--
-- The built-in driver for etcd, with an action. A member may exit when its disk
-- is full, but not by dereferencing nil.

local http = require "raft.chaos.driver.http"

local function defrag(conn)
  local status, body = http.request(conn, "POST", "/v3/maintenance/defragment",
    "{}")
  if status ~= 200 then
    conn:fail(body)
  end
end

return { "etcd", install = "install Debian's package etcd-server",
  actions = { defrag = defrag }, never_prints = { "nil pointer dereference" } }
