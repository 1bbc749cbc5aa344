-- SPDX-License-Identifier: MIT
--
-- survey.lua - finds which parts of a state have changed, at a bounded cost.
--
-- A survey takes a step for each key and value of the state. Each account, such
-- as one handler, earns steps with every call, and surveys only if it has
-- enough. So a large state is surveyed at some calls only, but a rare command
-- does not pay for a frequent one.

local private = require "raft.machine.private"

local FIRST_STEPS = 200000 -- a few milliseconds
local STEPS_PER_CALL = 4000

---@class raft.watcher.Survey
---@field watcher raft.watcher.Watcher
---@field accounts table<any, { steps: number, needed: number }>
local Survey = {}
Survey.__index = Survey

---@param watcher raft.watcher.Watcher
---@return raft.watcher.Survey
function Survey.new(watcher)
  return setmetatable({ watcher = watcher, accounts = {} }, Survey)
end

-- Returns the fingerprints of the state's parts by name, and the steps that are
-- left; nil if the steps do not suffice.
local function measure(self, instance, steps, has_waiters)
  local watcher, parts = self.watcher, {}
  for key, value in watcher.host.next, instance do
    steps = steps - 1
    if steps < 0 then
      return nil
    elseif key == private.FIELD and watcher.class then
      private.add_parts(parts, value, watcher, has_waiters)
    elseif type(key) == "string" then
      parts["self." .. key] = value
    else
      parts["self[" .. watcher.show(key) .. "]"] = value
    end
  end
  for name, value in watcher.host.next, parts do
    parts[name], steps = watcher.host.fingerprint(value, steps)
    if not steps then
      return nil
    end
  end
  return parts, steps
end

--- Surveys the state, if the account can pay for that.
---@param name any of the account
---@param instance table
---@param has_waiters boolean? the lines of a service may move meanwhile
---@return table? before for Survey:changed; nil: the state is too large now
function Survey:take(name, instance, has_waiters)
  local account = self.accounts[name] or { steps = FIRST_STEPS, needed = 0 }
  self.accounts[name] = account
  account.steps = account.steps + STEPS_PER_CALL
  if account.steps < account.needed then
    return nil
  end
  local parts, left = measure(self, instance, account.steps, has_waiters)
  if not left then
    account.steps, account.needed = 0, 2 * account.steps
    return nil
  end
  account.steps, account.needed = left, account.steps - left
  return { parts = parts, steps = account.needed, has_waiters = has_waiters }
end

--- Names the parts of the state that have changed since a survey.
---@param before table from Survey:take
---@param instance table
---@return string? names such as "self.stock, the timers"
function Survey:changed(before, instance)
  local parts = measure(self, instance, before.steps + FIRST_STEPS,
    before.has_waiters)
  if not parts then
    return "the state"
  end
  local next, names = self.watcher.host.next, {}
  for name, fingerprint in next, parts do
    if before.parts[name] ~= fingerprint then
      names[#names + 1] = name
    end
  end
  for name in next, before.parts do
    if not parts[name] then
      names[#names + 1] = name
    end
  end
  table.sort(names)
  return names[1] and table.concat(names, ", ")
end

return Survey
