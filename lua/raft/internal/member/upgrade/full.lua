-- SPDX-License-Identifier: MIT
--
-- full.lua - finds that an upgrade takes a service beyond its option 'bytes'.
-- No limit applies in a conversion, so the upgrade succeeds, and the service
-- then refuses new data.

local core = require "raft.core"

local full = {}

local ANSWER_US = 10 * 1000 * 1000
local PAUSE_US = 10 * 1000

---@class raft.upgrade.Usage
---@field used integer? the bytes that a service counts
---@field limit integer?

---@class raft.upgrade.Full
---@field before integer the bytes that the service counts before the upgrade
---@field after integer those bytes after the upgrade
---@field limit integer the option 'bytes' of the new version

---@param usage raft.upgrade.Usage
local function is_over(usage)
  return usage.used and usage.limit and usage.used > usage.limit
end

--- Returns nil unless the upgrade is what fills the service. One that was over
--- its limit before must have grown.
---@param old raft.upgrade.Usage
---@param new raft.upgrade.Usage
---@return raft.upgrade.Full?
function full.between(old, new)
  if not is_over(new) or is_over(old) and new.used <= old.used then
    return nil
  end
  return { before = old.used or 0, after = new.used, limit = new.limit }
end

--- Returns the usage of a machine in this process.
---@param machine raft.core.Machine
---@return raft.upgrade.Usage
function full.usage_of(machine)
  local used, limit = machine:usage()
  return { used = used, limit = limit }
end

--- Returns the usage at a member. It is empty if the member does not tell.
---@param ask raft.upgrade.Ask
---@param number integer waits until the member runs at least this version
---@return raft.upgrade.Usage
function full.usage_at(ask, number)
  local ends = core.now() + ANSWER_US
  repeat
    local ok, status = ask("status", {}, ANSWER_US)
    if not ok then
      break
    elseif (status.machine_version or 0) >= number then
      return { used = status.service_bytes, limit = status.service_bytes_limit }
    end
    core.poll({}, {}, PAUSE_US)
  until core.now() > ends
  return {}
end

--- Returns the warning for the result of an upgrade or a dry run, if any.
---@param result { full: raft.upgrade.Full? }
---@return string?
function full.text(result)
  local found = result.full
  return found and ("the service is full after the upgrade, and refuses new"
    .. " data: its bytes go from %.0f to %.0f, which is %.0f%% of the option"
    .. " bytes. Raise that option with --set-options, or delete data"):format(
    found.before, found.after, math.ceil(100 * found.after / found.limit))
end

return full
