-- SPDX-License-Identifier: MIT
--
-- host.lua - node:attach: runs a node and a client in two coroutines of a host
-- program.

local core = require "raft.core"
local scheduler = require "raft.internal.client.common.scheduler"
local shield = require "raft.internal.client.common.shield"

local hosts = {}

local PAUSE_MAX_S = 0.25 -- no descriptor announces node:leave

-- Repeats 'turn' in a new coroutine until it returns nil. The error of a
-- callback goes to the host, and another coroutine takes over.
local function keep_running(host, turn)
  host.spawn(function ()
    host.poll(nil, nil, 0) -- no callback may run before node:attach returns
    local ok, result
    repeat
      ok, result = shield.protect(shield.wrap(turn))
    until not (ok and result)
    if not ok then
      keep_running(host, turn)
      error(result, 0)
    end
  end)
end

---@param host raft.node.Host
---@param node raft.Node
---@param client raft.Client
---@param on_stop fun(message: string, code: string)
function hosts.attach(host, node, client, on_stop)
  -- The host waits for the wakeup fd, and not for node:fd, because a descriptor
  -- must stay open until 'poll' has returned.
  local wakeup ---@type raft.core.WakeupFd?
  local is_attached = true
  client.scheduler = client.scheduler or scheduler.new(client, host.poll)
  function node.detach()
    if wakeup and is_attached then
      wakeup:signal()
    end
    is_attached = false
    client:close()
  end
  keep_running(host, function ()
    if is_attached then
      local is_running, message, code = node:step()
      if is_attached and not is_running then
        node:close()
        shield.outside(on_stop, message, code)
      end
    end
    if is_attached then
      wakeup = wakeup or node:fd() and core.wakeup_fd(node:fd())
      shield.outside(host.poll, wakeup and wakeup:fd(), wakeup and "r",
        math.min(node:timeout() or PAUSE_MAX_S, PAUSE_MAX_S))
      return true
    elseif wakeup then
      wakeup:close()
    end
  end)
  keep_running(host, function ()
    client.scheduler:wait {
      check = function () return client.handle:is_closed() end,
    }
  end)
end

return hosts
