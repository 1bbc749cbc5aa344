-- SPDX-License-Identifier: MIT
--
-- Retries that wait in the sockets of a paused member until their keys expire.

local Cluster = require "spec.real.cluster"
local core = require "raft.core"
local probe = require "raft.probe"
local web = require "spec.real.http.web"

describe("a member that was paused for longer than key_expire #long",
  function ()
    it("drops the retries that have waited", function ()
      local cluster = Cluster.new { count = 1,
        member = { machine = "raft.kv", limits = { key_expire = "2s" } } }
      finally(function () cluster:close() end)
      cluster:start_all()
      cluster:ready()
      local client = cluster:client()
      assert(client:propose({ "set", "n", 0 }, { key = "first" }))
      local requests, sockets = {}, {}
      local function send(request, socket)
        socket = socket or assert(probe.socket_connect(cluster.host, 7101))
        assert(probe.socket_send(socket, request))
        return socket
      end
      requests[1] = "POST /propose HTTP/1.1\r\nHost: " .. cluster.addresses[1]
        .. "\r\nContent-Type: application/json\r\nIdempotency-Key: http\r\n"
        .. 'Content-Length: 13\r\n\r\n["add","n",1]'
      requests[2] = select(2, assert(core.encode { 0, 1, "propose",
        { { "add", "n", 1 }, { key = "rpc" } } }))
      for i, request in ipairs(requests) do
        sockets[i] = send(request)
        assert(probe.socket_receive(sockets[i], 60000))
      end
      web.pause(cluster, 1)
      for i, request in ipairs(requests) do
        send(request, sockets[i])
        sockets[i + 2] = send(request)
      end
      Cluster.sh "sleep 3.1"
      cluster:kill(1, "CONT")
      for _, socket in ipairs(sockets) do
        probe.socket_receive(socket, 60000)
        probe.socket_close(socket)
      end
      assert.same({ true, 3 }, { client:propose { "add", "n", 1 } })
      client:close()
    end)
  end)
