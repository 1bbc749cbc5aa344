-- SPDX-License-Identifier: MIT
--
-- last_write.lua - tests whether a service accepts a write after the faults.
--
-- The write follows the final reads and the check of the history, of which it
-- is no part. An earlier write could replace a lost one, or repair a replica.

local core = require "raft.core"

local last_write = {}

local TIMEOUT_US, PAUSE_US = 10 * 1000 * 1000, 300 * 1000

local function is_over(service)
  return service.violation ~= nil or core.sim_interrupted()
end

local function write_at(service, client, id, command)
  local calls = service.parts.calls
  local _, bytes = assert(core.encode(command))
  calls:pin(client, id)
  calls:invoke(client, "write", bytes, TIMEOUT_US)
  repeat
    service:advance(service:now() + PAUSE_US)
    local done = calls:take(client)
    if done then
      return done.ok, done.message
    end
  until is_over(service)
end

--- Sends writes to each member in turn, until one succeeds.
---@param service ExternalCluster
---@param new_command fun(): any
---@param limit_us integer the first round that begins after this is the last
---@return string? failure nil: a write has succeeded
function last_write.try(service, new_command, limit_us)
  local client, ends = service.parts.calls:client(), service:now() + limit_us
  local failure = "no member serves clients"
  repeat
    local is_last = service:now() >= ends
    for _, id in ipairs(service:servers()) do
      local ok, message = write_at(service, client, id, new_command())
      if ok then
        return nil
      elseif is_over(service) then
        return service.violation and service.violation.text or "interrupted"
      end
      failure = ("member %d: %s"):format(id, message)
    end
    service:advance(service:now() + PAUSE_US)
  until is_last or is_over(service)
  return failure
end

return last_write
