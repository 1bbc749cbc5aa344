-- SPDX-License-Identifier: MIT
--
-- state.lua - reads the state of a real member's machine from its directory,
-- as luaraft state does. A helper process does that, so that clients and faults
-- continue. Its answer is a file next to the directory.

local backend_state = require "raft.internal.harness.backend.state"
local input = require "raft.internal.support.input"
local output = require "raft.internal.support.output"
local version = require "raft.internal.member.upgrade.version"

local state = {}

--- Ends the helper processes that read this member's state.
---@param member MemberProcess
function state.close(member)
  for _, reader in pairs(member.readers) do
    reader:close()
  end
end

-- Runs a helper process, and returns what it has written.
local function ask_helper(member, wait)
  local number = 1
  while member.readers[number] do
    number = number + 1
  end
  local path = ("%s.state-%d"):format(member.dir, number)
  local reader = assert(member:run_module("raft.internal.chaos.state", path))
  member.readers[number] = reader
  wait(function() return reader:ended() end)
  reader:close()
  member.readers[number] = nil
  local answer = version.decode((input.read(path)))
  os.remove(path)
  return answer
end

--- See 'state' in backend/interface.lua.
---@param member MemberProcess
---@param wait fun(condition: function)
---@return true?
---@return any state on failure: the error message
---@return string? code
function state.read(member, wait)
  if member.options.sandbox == false then
    return nil, "real members show only the state of a machine in the sandbox",
      "unsupported"
  elseif member.state ~= "up" then
    return nil, "the member is not up", "unreachable"
  elseif member.paused or ((member:status() or {}).machine_version or 0) == 0
  then
    return nil, "the member is paused, or has no code yet", "busy"
  end
  local answer = ask_helper(member, wait)
  if answer.state then
    return true, backend_state.decode(answer.state)
  elseif answer.code == "machine" then
    return nil, answer.message, "machine"
  end
  return nil, answer.message or "the member's files could not be read", "busy"
end

--- The main function of the helper process.
---@param path string for its answer
function state.run(path)
  local ok, found, code = require("raft.state").read {
    dir = path:match "^(.*)%.state%-%d+$" }
  local answer = { message = found, code = code }
  if ok then
    answer = { state = version.encode(found.value) }
  end
  assert(output.write(path, "own", { version.encode(answer) }))
end

return state
