-- SPDX-License-Identifier: MIT
--
-- dry_run.lua - tries an upgrade on the state of a running member.
--
-- The log of a local member is read from its directory. A remote member sends a
-- snapshot and entries, which are kept in a temporary directory.

local file_tree = require "raft.internal.support.file_tree"
local upgrade_dry_run = require "raft.internal.member.upgrade.trial.dry_run"
local remote_log = require "raft.internal.member.admin.remote_log"
local request = require "raft.internal.member.admin.request"
local version = require "raft.internal.member.upgrade.version"

local dry_run = {}

local ANSWER_US = 10 * 1000 * 1000

---@param member raft.Admin
---@param options table the validated options of admin:upgrade
---@return true?
---@return any report a raft.upgrade.Report, or the error message
---@return string? code
---@return table? detail
function dry_run.run(member, options)
  local ok, now, code, detail = request.send(member, "version", {}, ANSWER_US)
  if not ok then
    return nil, now, code, detail
  elseif not now.code then
    return nil, "the log has no version yet: luaraft status --long says why",
      "unsupported"
  end
  local refusal, refusal_code = version.refusal(options, now)
  if refusal then
    return nil, refusal, refusal_code
  end
  options.may_leave_sandbox = version.decode(now.code).sandbox == false
  options.earlier = now.earlier
  if now.number == 0 then
    options.first = { number = 1, index = 0, code = now.code,
      limits = now.limits }
  end
  if not options.memory then
    local has_status, status = request.send(member, "status", {}, ANSWER_US)
    options.memory = has_status and status.machine_bytes_limit or nil
  end
  if member.dir then
    return upgrade_dry_run.run(member.dir, options)
  end
  local connection, message
  connection, message, code = request.find(member)
  if not connection then
    return nil, message, code
  end
  local dir, problem = file_tree.temporary()
  if not dir then
    return nil, problem, "io"
  end
  local has_run, result, report, why, findings = pcall(function()
    return upgrade_dry_run.run_on(remote_log.copy(connection, dir,
      options.commands or upgrade_dry_run.COMMANDS), options)
  end)
  connection:close()
  file_tree.remove(dir)
  if not has_run and type(result) == "table" then
    return nil, result.message, result.code
  elseif not has_run then
    error(result, 0)
  end
  return result, report, why, findings
end

return dry_run
