-- SPDX-License-Identifier: MIT
--
-- propose.lua - client:propose with the options key, wait and index.

local core = require("raft.core")
local line = require("raft.client.line")
local status = require("raft.client.status")
local tasks = require("raft.client.task")

local propose = {}

local function link_of(task, o)
  return {
    now = core.now,
    sleep = function(us) task:sleep(us) end,
    query = function(question, wait_us)
      return task:send("query", question, "linear", o.timeout, nil, nil,
        wait_us)
    end,
    propose = function(command, attempt)
      if not attempt then
        task.is_cancelled = false -- a cancelled call still leaves the line
      end
      return task:send("propose", command, o.timeout,
        (line.key_of(o.key, attempt)))
    end,
  }
end

-- The caller may change its table while the command waits.
local function copy_of(command)
  local ok, bytes = core.encode(command)
  return ok and select(2, core.decode(bytes)) or command
end

local function run(task, command, o)
  local ok, result, more, detail
  if o.wait then
    ok, result, more, detail = line.propose(link_of(task, o), copy_of(command),
      o.wait)
  else
    ok, result, more, detail = task:send("propose", command, o.timeout, o.key)
  end
  if not ok then
    return nil, result, more, detail
  elseif o.index then
    local began = core.now()
    local index = status.index(task, o.timeout or task.client.deadline)
    return true, result, { index = index,
      age_us = more and more.age_us + core.now() - began }
  elseif o.wait then
    return true, result, more
  end
  return true, result
end

---@param client raft.Client
---@param command any
---@param o table the checked options
---@param callback function?
---@return raft.Call
function propose.start(client, command, o, callback)
  return tasks.start(client, callback, function(task)
    return run(task, command, o)
  end)
end

return propose
