-- SPDX-License-Identifier: MIT
--
-- Runs a member's HTTP server in this process, so that ThreadSanitizer can
-- check its threads.

local Cluster = require "spec.real.cluster"
local probe = require "raft.probe"
local raft = require "raft"

describe("the threads of HTTP #tsan", function ()
  it("answer side by side, and end with requests under way", function ()
    local dir, host = os.tmpname(), Cluster.host()
    os.remove(dir)
    assert(raft.init { id = 1, dir = dir, members = { host .. ":7101" } })
    local node = assert(raft.node { dir = dir, machine = "raft.kv" })
    local sockets = {}
    finally(function ()
      node:close()
      for _, socket in ipairs(sockets) do
        probe.socket_close(socket)
      end
      for _, name in ipairs { "log-0000000001", "log-0000000002", "log-new" } do
        os.remove(dir .. "/" .. name)
      end
      os.remove(dir)
    end)
    for i, path in ipairs { "status", "metrics", "cluster", "" } do
      local request = "GET /" .. path .. " HTTP/1.1\r\nHost: localhost\r\n\r\n"
      sockets[i] = assert(probe.socket_connect(host, 7101))
      assert(probe.socket_send(sockets[i], request:rep(20)))
    end
    for _, socket in ipairs(sockets) do
      assert.matches("^HTTP/1.1 200", probe.socket_receive(socket, 60000))
    end
    assert.is_true(node:close())
  end)
end)
