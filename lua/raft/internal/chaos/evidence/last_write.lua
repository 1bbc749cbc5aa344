-- SPDX-License-Identifier: MIT
--
-- last_write.lua - tests whether an external system accepts a write after the
-- faults.
--
-- The write follows the final reads and the check of the history, of which it
-- is no part. An earlier write could replace a lost one, or repair a replica.

local core = require "raft.core"

local last_write = {}

local TIMEOUT_US, PAUSE_US = 10 * 1000 * 1000, 300 * 1000

local function is_over(external)
  return external.violation ~= nil or core.sim_interrupted()
end

local function write_at(external, client, id, command)
  local calls = external.parts.calls
  local _, bytes = assert(core.encode(command))
  calls:pin(client, id)
  calls:invoke(client, "write", bytes, TIMEOUT_US)
  repeat
    external:advance(external:now() + PAUSE_US)
    local done = calls:take(client)
    if done then
      return done.ok, done.message
    end
  until is_over(external)
end

--- Sends writes to each member in turn, until one succeeds.
---@param external ExternalCluster
---@param new_command fun(): any
---@param limit_us integer the first round that begins after this is the last
---@return string? failure nil: a write has succeeded
function last_write.try(external, new_command, limit_us)
  local client, ends = external.parts.calls:client(), external:now() + limit_us
  local failure = "no member serves clients"
  repeat
    local is_last = external:now() >= ends
    for _, id in ipairs(external:servers()) do
      local ok, message = write_at(external, client, id, new_command())
      if ok then
        return nil
      elseif is_over(external) then
        return external.violation and external.violation.text or "interrupted"
      end
      failure = ("member %d: %s"):format(id, message)
    end
    external:advance(external:now() + PAUSE_US)
  until is_last or is_over(external)
  return failure
end

return last_write
