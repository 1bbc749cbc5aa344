-- SPDX-License-Identifier: MIT
--
-- watch.lua - client:watch and client:follow, which deliver a service's events
-- and a query's answers.

local steps = require("raft.internal.client.common.steps")
local tasks = require("raft.internal.client.common.task")

local watch = {}

---@class raft.client.Event
---@field position string the value of the option 'after' that continues a watch
--- behind this event
---@field index integer the log entry that has published the event
---@field value any what the service has published

---@alias raft.client.OnEvent fun(event: raft.client.Event): any

--- Calls fn(event) for each event of a topic, once and in order, while the
--- client's loop runs. The call ends only when it is cancelled, or with an
--- error that no retry fixes, such as position_lost. See
--- docs/services.md#events.
---@param client raft.Client
---@param topic string a topic of the service
---@param options raft.client.WatchOptions|function|nil
---@param fn raft.client.OnEvent? receives each event; default: required
---@return raft.Call call
function watch.start(client, topic, options, fn)
  tasks.check_client(client, "watch")
  return tasks.start(client, nil, steps.of_watch(topic, options, fn))
end

---@alias raft.client.OnAnswer fun(answer: any): any

--- Calls fn(answer) with the answer of a query, and then with each changed
--- answer, while the client's loop runs. The call ends only when it is
--- cancelled, or when the query fails. See docs/clients.md#follow-a-live-query.
---@param client raft.Client
---@param query any
---@param options raft.client.FollowOptions|function|nil
---@param fn raft.client.OnAnswer? receives each answer; default: required
---@return raft.Call call
function watch.follow(client, query, options, fn)
  tasks.check_client(client, "follow")
  return tasks.start(client, nil, steps.of_follow(query, options, fn))
end

return watch
