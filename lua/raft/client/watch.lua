-- SPDX-License-Identifier: MIT
--
-- watch.lua - client:watch: follows the events of a service's topic.

local steps = require("raft.client.steps")
local tasks = require("raft.client.task")

local watch = {}

---@class raft.client.Event
---@field position string
---@field index integer
---@field value any

---@alias raft.client.OnEvent fun(event: raft.client.Event): any

--- Calls fn(event) for each event of a topic, once and in order, while the
-- client's loop runs. The call ends only when it is cancelled, or with an error
-- that no retry cures, such as position_lost.
---@param client raft.Client
---@param topic string
---@param given raft.client.WatchOptions|function|nil
---@param fn raft.client.OnEvent?
---@return raft.Call
function watch.start(client, topic, given, fn)
  tasks.check_client(client, "watch")
  return tasks.start(client, nil, steps.of_watch(topic, given, fn))
end

return watch
