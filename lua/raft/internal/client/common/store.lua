-- SPDX-License-Identifier: MIT
--
-- store.lua - client:lease, take and mirror, on the tasks of raft.client.

local freshness = require("raft.internal.client.common.freshness")
local job = require("raft.internal.client.common.job")
local lease = require("raft.internal.client.common.lease")
local mirror = require("raft.internal.client.common.mirror")
local tasks = require("raft.internal.client.common.task")

local store = {}

--- Gets a lease of the store or of raft.leases, which then renews itself while
--- the client's loop runs. See docs/services/store.md#leases.
---@param client raft.Client
---@param options raft.client.LeaseOptions?
---@return raft.Lease? lease
---@return string? message
---@return string? code
function store.lease(client, options)
  tasks.check_client(client, "lease")
  local made, message, code = lease.grant(client, options, tasks)
  return made, message, code
end

--- Waits for the oldest free job of raft.services.queue. The job then renews
-- itself, but only while the client's loop runs. See
-- docs/built-in.md#job-queues.
---@param client raft.Client
---@param queue string the queue's name
---@param options raft.client.TakeOptions?
---@return raft.Job? job
---@return string? message
---@return string? code "not_ready": the wait has ended
function store.take(client, queue, options)
  tasks.check_client(client, "take")
  local taken, message, code = job.take(client, queue, options, tasks)
  return taken, message, code
end

--- Keeps a copy of the store's keys with a prefix while the client's loop runs.
--- Calls fn(items, changes) when the copy is complete, and after each change.
--- See docs/services/store.md#mirror-a-prefix. For a collection, 'fn' gets
--- other tables: see docs/records.md#mirror-a-collection.
---@param client raft.Client
---@param prefix string|{ collection: string } the beginning of the keys, or
--- the name of a collection
---@param options raft.client.MirrorOptions|raft.client.OnMirror|nil
---@param fn raft.client.OnMirror? gets all items by key, and the changed ones.
--- In 'changes', a deleted key is false; default: required
---@return raft.Mirror mirror
---@overload fun(self: any, of: table, given: any, fn: function?): raft.Mirror
function store.mirror(client, prefix, options, fn)
  tasks.check_client(client, "mirror")
  local body, report, copy = mirror.steps(prefix, options, fn)
  local call = tasks.start(client, nil, body, report)
  return freshness.extend(call, copy, client, tasks)
end

return store
