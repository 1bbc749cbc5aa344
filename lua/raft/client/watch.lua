-- SPDX-License-Identifier: MIT
--
-- watch.lua - client:watch: follows the events of a service's topic.

local steps = require("raft.client.steps")
local tasks = require("raft.client.task")

local watch = {}

--- Calls fn(event) for each event of a topic, once and in order, while the
-- client's loop runs. The call ends only when it is cancelled, or with an error
-- that no retry cures, such as position_lost.
---@param client raft.Client
---@param topic string
---@param given raft.client.WatchOptions|function|nil
---@param fn fun(event: { position: string, index: integer, value: any })?
---@return raft.Call
function watch.start(client, topic, given, fn)
  tasks.check_client(client, "watch")
  return tasks.start(client, nil, steps.of_watch(topic, given, fn))
end

return watch
