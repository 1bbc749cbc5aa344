-- SPDX-License-Identifier: MIT
--
-- propose.lua - client:propose with the options key, wait and index, and the
-- rest of any call that a closed index has refused.

local core = require("raft.core")
local steps = require("raft.internal.client.common.steps")
local tasks = require("raft.internal.client.common.task")

local propose = {}

---@param client raft.Client
---@param command any
---@param o table the checked options
---@param callback function?
---@return raft.Call
function propose.start(client, command, o, callback)
  return tasks.start(client, callback, function(task)
    -- The caller may change its table before a later attempt.
    return steps.propose(task, o.wait and command or task:copy(command), o)
  end)
end

---@class raft.client.Refused a call, as the C client gives it back
---@field bytes string the encoded command or query
---@field left_us integer of its timeout and its wait
---@field read string? only a query has this and the next options
---@field max_age integer?
---@field index integer?
---@field wait integer?

--- Goes on with a single request that a closed index has refused.
---@param client raft.Client
---@param refused raft.client.Refused
---@param callback function
---@return raft.Call
function propose.go_on(client, refused, callback)
  local _, value = core.decode(refused.bytes)
  return tasks.start(client, callback, function(task)
    if not refused.read then
      return steps.outlast_index(task, value, {}, task:now() + refused.left_us)
    end
    local wait = math.min(refused.wait, refused.left_us - 1)
    return steps.query(task, value, { read = refused.read, wait = wait,
      timeout = refused.left_us - wait, max_age = refused.max_age,
      index = refused.index })
  end)
end

return propose
