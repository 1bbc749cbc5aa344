-- SPDX-License-Identifier: MIT
--
-- upgrade.lua - sends an upgrade request to a real member. A helper process
-- sends the request, so that clients and faults continue while the members
-- convert their state for the new code. The request and its outcome are passed
-- in files next to the member's directory.

local core = require "raft.core"
local input = require "raft.internal.support.input"
local output = require "raft.internal.support.output"
local version = require "raft.internal.member.upgrade.version"

local upgrade = {}

--- Ends the helper process that sent the last upgrade to this member.
---@param member MemberProcess
function upgrade.close(member)
  if member.upgrader then
    member.upgrader:close()
    member.upgrader = nil
  end
end

---@param member MemberProcess
---@param request table the new machine's 'code', and the upgrade options
--- 'close_first' and 'timeout'
function upgrade.start(member, request)
  upgrade.close(member)
  os.remove(member.dir .. ".outcome")
  assert(output.write(member.dir .. ".upgrade", "own",
    { version.encode(request) }))
  member.upgrader = assert(member:run_module("raft.internal.chaos.upgrade",
    member.dir))
end

--- Returns the outcome of a member's last upgrade.
---@param member MemberProcess
---@return string? code "ok" or an error code; nil: none yet
---@return string? text
function upgrade.outcome(member)
  local outcome = version.decode(member.upgrader
    and input.read(member.dir .. ".outcome"))
  return outcome[1], outcome[2]
end

--- The main function of the process that sends the upgrade.
---@param dir string directory of the member
function upgrade.run(dir)
  local request = version.decode((input.read(dir .. ".upgrade")))
  local ok, message, code = version.propose(function(method, params, us)
    local answer, text, why = core.ask(dir, method, version.encode(params), us)
    return answer and true, answer or text, why
  end, request.code, nil, request)
  assert(output.write(dir .. ".outcome", "own",
    { version.encode(ok and { "ok" } or { code, message }) }))
end

return upgrade
