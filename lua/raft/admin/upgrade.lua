-- SPDX-License-Identifier: MIT
--
-- upgrade.lua - upgrades the machine of a running cluster, after it has saved
-- the state.

local keep = require "raft.upgrade.keep"
local request = require "raft.admin.request"
local settings = require "raft.upgrade.settings"
local version = require "raft.upgrade.version"

local upgrade = {}

-- Returns a function that sends all its requests to one member, even if the
-- leader changes.
---@param member raft.Admin
---@return raft.upgrade.Ask
local function pinned(member)
  local at = member.dir
  return function(method, params, timeout_us)
    if not at then
      local message, code
      at, message, code = request.find(member)
      if not at then
        return nil, message, code
      end
    end
    return request.at(at, member.tls, method, params, timeout_us)
  end
end

---@param member raft.Admin
---@param given table the validated options of admin:upgrade
---@return true?
---@return any result on failure: the error message
---@return string? code
---@return table? detail
function upgrade.run(member, given)
  local copy = keep.new { dir = member.given_dir, timeout = given.timeout,
    backup_dir = given.backup_dir }
  local function ask(method, params, timeout_us)
    return request.send(member, method, params, timeout_us)
  end
  local codes
  local function before(now, code)
    codes = now.code and { old = now.code, new = code }
    if given.backup ~= false then
      copy:save(pinned(member), now, code)
    end
  end
  given.forward = member.dir ~= nil
  local ok, result, code, detail = version.upgrade(ask, given, before)
  copy:finish(ok, result, code)
  if ok and result.changed and codes then
    settings.note(result, given, codes, copy.fields)
    copy:note_shared(result, codes)
  end
  return ok, result, code, detail
end

return upgrade
