-- SPDX-License-Identifier: MIT
--
-- guarded.lua - runs user code for a ProgramHost. Its errors become violations.

local limits = require "raft.internal.support.user_code.limits"
local user_line = require "raft.internal.support.user_code.user_line"

local function fail(host, thread, problem, is_endless)
  if limits.is_interrupt(problem) then
    error(problem, 0)
  elseif type(problem) == "table" and rawget(problem, "of_child") then
    host.has_failed, host.is_endless = true, problem.is_endless
    host.failure = problem
    return host.handle:program_violate(problem.of_child, problem.text)
  end
  local blamed, member = host.turns.blamed, host.turns.member
  local text = limits.text(problem, limits.LIMITS.run)
  host.has_failed, host.is_endless = true, is_endless or nil
  host.traceback = debug.traceback(thread, text)
  text = user_line.explain(thread, text)
  host.handle:program_violate(blamed, blamed == "program"
    and ("%s (member %d)"):format(text, member) or text)
end

-- Calls fn(host, ...) under the limits for user code. An error ends the
-- run. Returns fn's result, or false after an error.
---@return any
local function guarded(host, fn, ...)
  if host.has_failed then
    return false
  end
  local thread = coroutine.create(fn)
  local ok, result, is_endless = limits.resume_within(limits.LIMITS.run,
    thread, host, ...)
  if ok and coroutine.status(thread) ~= "dead" then
    ok, result = false, "a handler cannot yield; to wait, use node:after"
  end
  if not ok then
    fail(host, thread, result, is_endless)
  end
  return ok and result
end

return guarded
