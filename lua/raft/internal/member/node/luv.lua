-- SPDX-License-Identifier: MIT
--
-- luv.lua - node:attach: runs a node and a client in the loop of luv.

local luv = {}

-- Calls 'step' whenever a node or a client has work. Returns a function that
-- ends this.
local function drive(uv, subject, step)
  local prepare, timer, poll = uv.new_prepare(), uv.new_timer(), nil
  local due_ms = math.huge
  local function on_timer()
    due_ms = math.huge
    step()
  end
  prepare:start(function ()
    local seconds = subject:timeout()
    local ms = seconds and math.ceil(seconds * 1000)
    if ms and uv.now() + ms < due_ms then -- a busy loop must not postpone it
      due_ms = uv.now() + ms
      timer:start(ms, 0, on_timer)
    end
    if not poll and subject:fd() then
      poll = uv.new_poll(subject:fd())
      poll:start("r", step)
    end
  end)
  return function ()
    for _, handle in ipairs { prepare, timer, poll } do
      if not handle:is_closing() then
        handle:close()
      end
    end
  end
end

---@param uv table
---@param node raft.Node
---@param client raft.Client
---@param on_stop fun(message: string, code: string)
function luv.attach(uv, node, client, on_stop)
  local release = drive(uv, node, function ()
    local is_running, message, code = node:step()
    if not is_running and node.handle then
      node:close()
      on_stop(message --[[@as string]], code --[[@as string]])
    end
  end)
  client.detach = drive(uv, client, function () client:step() end)
  function node.detach()
    release()
    client:close()
  end
end

return luv
