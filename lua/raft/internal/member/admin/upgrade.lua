-- SPDX-License-Identifier: MIT
--
-- upgrade.lua - upgrades the machine of a running cluster, after it has tried
-- the new code on a copy of the state, and saved that state.

local dry_run = require "raft.internal.member.admin.dry_run"
local preflight = require "raft.internal.member.upgrade.trial.preflight"
local backup = require "raft.internal.member.upgrade.backup"
local request = require "raft.internal.member.admin.request"
local version = require "raft.internal.member.upgrade.version"

local upgrade = {}

local NOT_SAVED = "nothing was upgraded, because the state could not be saved"
  .. " first: %s. Try again, give --backup-dir, or risk the state with"
  .. " --no-backup"

-- All requests of a backup go to one member, even if the leader changes.
---@param member raft.Admin
---@param copy raft.upgrade.Backup
---@param is_lasting boolean
---@return true?
---@return string? message
---@return string? error_code
local function save(member, copy, is_lasting)
  if member.dir then
    return copy:save(function(...)
      return request.at(member.dir, nil, ...)
    end, is_lasting)
  end
  local connection, message, why = request.find(member)
  if not connection then
    return nil, message, why
  end
  local ok
  ok, message, why = copy:save(function(...)
    return connection:ask(...)
  end, is_lasting)
  connection:close()
  return ok, message, why
end

---@param member raft.Admin
---@param options table the validated options of admin:upgrade
---@return true?
---@return any result on failure: the error message
---@return string? code
---@return table? detail
function upgrade.run(member, options)
  local copy = backup.new { dir = member.given_dir, timeout = options.timeout,
    backup_dir = options.backup_dir }
  local function ask(method, params, timeout_us)
    return request.send(member, method, params, timeout_us)
  end
  local function run_dry(brief)
    return dry_run.run(member, brief)
  end
  local findings
  local function before(now, code)
    local pass, message, why, detail =
      preflight.pass(run_dry, options, now, code)
    if not pass then
      return nil, message, why, detail
    end
    findings = pass.result
    if options.backup == false then
      return true
    end
    local ok
    ok, message, why = save(member, copy, pass.keeps_backup)
    if not ok then
      return nil, NOT_SAVED:format(message), why
    end
    return true
  end
  options.forward = member.dir ~= nil
  local ok, result, code, detail = version.upgrade(ask, options, before)
  copy:finish(ok, result, code)
  for key, value in pairs(ok and result.changed and findings or {}) do
    result[key] = value
  end
  return ok, result, code, detail
end

return upgrade
