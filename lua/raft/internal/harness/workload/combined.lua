-- SPDX-License-Identifier: MIT
--
-- combined.lua - runs several workloads on one cluster, for workload.all.
--
-- In the history, each operation name is prefixed with the name of its
-- workload: "bank.transfer".

local promises = require "raft.internal.checker.promises"

---@class CombinedWorkload: Workload
---@field parts { name: string, sub_machine: string?, initial: any,
--- workload: BuiltInWorkload }[]
---@field is_custom boolean? one of the parts is
local All = { names_machine = true } -- see traits.lua
All.__index = All

--- Runs one client. Clients are distributed evenly over the workloads.
---@param cluster Cluster
---@param process integer
function All:client(cluster, process)
  local part = self.parts[(process - 1) % #self.parts + 1]
  part.workload:client(cluster, process, part)
end

--- Reads all keys of all workloads when faults and clients have ended.
---@param cluster Cluster
function All:finish(cluster)
  for _, part in ipairs(self.parts) do
    part.workload:finish(cluster, part)
  end
end

-- Returns the workload of an operation such as "bank.read", and "read".
local function owner_of(self, f)
  local name, word = f:match("^(.-)%.(.*)$")
  for _, part in ipairs(self.parts) do
    if part.name == name then
      return part.workload, word
    end
  end
end

--- Extracts the value to record in the history from an operation's result.
---@param f string the operation, "bank.read"
---@param result any
---@param input any the value of the operation
function All:observe(f, result, input)
  local owner, word = owner_of(self, f)
  return owner and owner:observe(word, result, input)
end

--- Returns whether a service's refusal stands for the result nil.
---@param f string the operation
---@param code string the code that the service chose
---@return boolean?
function All:is_answer(f, code)
  local owner, word = owner_of(self, f)
  return owner and owner:is_answer(word, code)
end

-- A user's judge names an operation of its part. Reports need that operation's
-- number in the whole history.
local function renumber(detail, whole, part)
  local named, numbers = detail.operation, {}
  for number, operation in ipairs(whole.operations) do
    if operation.f:match "^(.-)%." == part.name then
      numbers[#numbers + 1] = number
    end
  end
  detail.operation = numbers[type(named) == "table" and named.number or named]
end

--- Lets each workload check its part of the history. Returns the first
--- violation, or else the first inconclusive result, or else true.
---@param whole History
---@return boolean? ok nil: it could not be decided within the limits
---@return string? message
---@return table? detail
function All:judge(whole)
  local unknown, rows = nil, {}
  for _, part in ipairs(self.parts) do
    local ok, message, detail = part.workload:judge(whole, part)
    if ok == false then
      if type(detail) == "table" and detail.operation then
        renumber(detail, whole, part)
      end
      return ok, message, detail
    elseif not ok then
      unknown = unknown or { message, detail }
    end
    for _, row in ipairs(promises.rows(detail) or {}) do
      rows[#rows + 1] = { workload = part.name, promise = row.promise,
        verdict = row.verdict, text = row.text, counts = row.counts }
    end
  end
  if unknown then
    return nil, unknown[1], unknown[2]
  elseif rows[1] then
    return true, nil, { verdict = "kept", promises = rows }
  end
  return true
end

All.judge_so_far = All.judge -- see workload/clients.lua

return All
