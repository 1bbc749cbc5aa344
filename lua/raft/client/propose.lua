-- SPDX-License-Identifier: MIT
--
-- propose.lua - client:propose with the options key, wait and index.

local steps = require("raft.client.steps")
local tasks = require("raft.client.task")

local propose = {}

---@param client raft.Client
---@param command any
---@param o table the checked options
---@param callback function?
---@return raft.Call
function propose.start(client, command, o, callback)
  return tasks.start(client, callback, function(task)
    return steps.propose(task, command, o)
  end)
end

return propose
