-- SPDX-License-Identifier: MIT
--
-- upgrade.lua - upgrades the machine of a running cluster, after it has saved
-- the state.

local keep = require "raft.upgrade.keep"
local request = require "raft.admin.request"
local settings = require "raft.upgrade.settings"
local version = require "raft.upgrade.version"

local upgrade = {}

-- All requests of a backup go to one member, even if the leader changes.
---@param member raft.Admin
---@param copy raft.upgrade.Keep
---@param now raft.upgrade.InForce
---@param code string
local function save(member, copy, now, code)
  local made, message
  if not member.dir then
    made, message = request.find(member)
  end
  copy:save(function(...)
    if made then
      return made:ask(...)
    elseif member.dir then
      return request.at(member.dir, nil, ...)
    end
    return nil, message
  end, now, code)
  if made then
    made:close()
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
      save(member, copy, now, code)
    end
  end
  if given.backup ~= false then -- stays if 'before' is never called
    copy.problem = "the member had not applied the version that was replaced"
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
