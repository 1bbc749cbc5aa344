-- SPDX-License-Identifier: MIT
--
-- freshness.lua - mirror:age and mirror:sync, for both clients and scenarios.
--
-- Rule: a complete answer to a linearizable read has every command that was
--       answered before that read was sent.

local line = require("raft.internal.client.common.wait_queue")
local options = require("raft.internal.support.options")

local freshness = {}

---@class raft.client.Freshness
---@field copy raft.client.Mirror
---@field client any
---@field tasks raft.client.Tasks

---@class raft.client.MirrorMethods
local Mirror = {}

---@class raft.Mirror: raft.Call, raft.client.MirrorMethods
---@class raft.plain.Mirror: raft.plain.Call, raft.client.MirrorMethods

---@class raft.client.SyncOptions
---@field timeout string? how long to wait; default: the client's

local SYNC = { timeout = { "duration", min = 1 } }
local PAUSE_MIN_US = 1000

---@return raft.client.Freshness
local function state_of(call, method)
  return type(call) == "table" and rawget(call, "freshness")
    or error(("mirror:%s: expected a mirror as self; call it with a colon")
      :format(method), 3)
end

--- Returns how old the copy can be. It has all writes answered before then.
---@return number seconds `math.huge` until a leader has confirmed a copy
function Mirror:age()
  local own = state_of(self, "age")
  local as_of = own.copy.as_of -- first, since the host may preempt this call
  return (own.tasks.now(own.client) - as_of) / 1e6
end

-- Other fields of a complete answer's cursor are the same for every state.
local function is_same_state(a, b)
  return a.position == b.position and a.epoch == b.epoch
    and a.removal == b.removal
end

-- The mirror's own request may wait at a member, so another request learns the
-- present state. If that state is new, the mirror's request is woken anyway.
local function sync(call, copy, task, timeout)
  local began, asked, present = task:now(), nil, nil
  while not (call:is_done() or task:is_over()) do
    local shown, spent = copy.shown, task:now() - began
    if shown and (shown.as_of > began
                  or present and is_same_state(shown.cursor, present)) then
      copy.as_of = math.max(copy.as_of, began)
      return true
    elseif spent >= timeout then
      return nil, "the mirror has not caught up in time", "timeout"
    elseif shown == asked then
      task:sleep(math.min(PAUSE_MIN_US + spent / 8, line.PAUSE_US))
    else
      local ok, answer, code, detail = task:send("query",
        copy.query_of(shown.cursor), "follower", math.ceil(timeout - spent),
        nil, nil, 1)
      if ok or code == "position_lost" then
        asked, present = shown, ok and not answer.more and answer.cursor
      elseif line.may_ask_again(code, detail) then
        task:sleep(math.max(1,
          math.min(began + timeout - task:now(), line.PAUSE_US)))
      else
        return nil, answer, code, detail
      end
    end
  end
  return nil, "the mirror has ended", "closed"
end

--- Waits until the mirror's function has seen all writes that were answered
--- before this call. So do not call it in that function. With raft.plain,
--- another coroutine must be in the mirror's 'wait'.
---@param opts raft.client.SyncOptions?
---@return true? ok
---@return string? message
---@return string? code "closed": the mirror has ended
---@return table? detail
function Mirror:sync(opts)
  local own = state_of(self, "sync")
  local o = options.check("mirror:sync", opts, SYNC)
  return own.tasks.run(own.client, function(task)
    return sync(self, own.copy, task, o.timeout or task.client.timeout_us)
  end)
end

--- Gives the call of a mirror its methods 'age' and 'sync', and returns it.
---@param call table
---@param copy raft.client.Mirror
---@param client any
---@param tasks raft.client.Tasks
---@return any call
function freshness.extend(call, copy, client, tasks)
  -- A scenario's call hides the fields that are assigned to it.
  rawset(call, "freshness", { copy = copy, client = client, tasks = tasks })
  rawset(call, "age", Mirror.age)
  rawset(call, "sync", Mirror.sync)
  return call
end

return freshness
