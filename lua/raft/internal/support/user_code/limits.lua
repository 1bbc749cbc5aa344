-- SPDX-License-Identifier: MIT
--
-- limits.lua - runs user code with limits on instructions, memory and time.
--
-- Scenarios, models and checks are written by users. The limits apply each time
-- such code is resumed, until it waits, returns or raises an error. An endless
-- loop or a table that grows without bound raises an error at the offending
-- line. A long-running C function such as string.find cannot be interrupted, so
-- in that case luaraft prints the line of the call and exits.

local user_line = require "raft.internal.support.user_code.user_line"
local core = require "raft.core"
local messages = require "raft.internal.support.messages"

local limits = {}

-- The memory limit for the whole lua_State. It is far more than a scenario
-- needs, but stops runaway allocation before a typical computer runs out.
local BYTES = 2 ^ 30

---@class raft.support.Limit
---@field instructions integer
---@field bytes integer memory of the whole lua_State
---@field patience integer limit on processor time, as a multiple of
--- limits.SECONDS
---@field has_steps boolean? the instruction count and the timer restart at each
--- call of limits.step

--- The limits of each kind of user code.
---@type table<string, raft.support.Limit>
limits.LIMITS = {
  -- For scenario code between two waits, and for loading a file.
  run = { instructions = 10000000, bytes = BYTES, patience = 1 },
  -- For a function that checks a finished run, which may need a long search.
  judge = { instructions = 1000000000, bytes = BYTES, patience = 10 },
  -- For a model during a linearizability search. The memory limit is higher
  -- because it includes the search's own data.
  search = { instructions = 100000000, bytes = 2 * BYTES, patience = 1,
             has_steps = true },
}

--- User code may use this many seconds of processor time, multiplied by the
--- 'patience' of its limits. Unlike the instruction limit, this time limit also
--- stops code that hangs inside a C function.
limits.SECONDS = 30

--- A marker in the message given to limits.last_words. It is replaced with the
-- location of the call that hangs.
limits.CALL = "<the call>"

local current -- the limits of the user code that runs now; nil: none runs

--- Resumes a coroutine of user code under the given limits.
---@param limit raft.support.Limit
---@param source string? the file that an error should point to, as "@file.lua"
---@param thread thread
---@return boolean ok as from coroutine.resume
---@return any result the first value, or the error
---@return boolean has_met_limit
function limits.resume(limit, source, thread, ...)
  if current then
    user_line.raise("a simulation cannot be started inside of another one;"
      .. " return the scenario without running it, or run this file with lua")
  end
  core.sim_watch(thread, user_line.prefix, limit, source)
  current = limit
  local ok, what = coroutine.resume(thread, ...)
  current = nil
  local has_met = core.sim_unwatch()
  return ok, what, has_met and not ok
end

--- Like limits.resume, but may be called while other user code runs. The
--- limits of that code then apply, since a new coroutine inherits its hook.
---@param limit raft.support.Limit
---@param thread thread
---@return boolean ok
---@return any result
---@return boolean? has_met_limit
function limits.resume_within(limit, thread, ...)
  if not current then
    return limits.resume(limit, nil, thread, ...)
  end
  local ok, what = coroutine.resume(thread, ...)
  -- After a failure the count begins anew, or the caller would fail too.
  return ok, what, not ok and core.sim_watch_step()
end

--- Restarts the instruction count and the timer before each call of a user's
--- model in a linearizability search, so that each call has its own budget.
--- Does nothing unless the current limits set has_steps.
function limits.step()
  if current and current.has_steps then
    core.sim_watch_step()
  end
end

--- Returns whether the caller runs under limits.
---@return boolean
function limits.are_active()
  return current ~= nil
end

--- Calls luaraft's own code, whose instructions must not count as the user's.
---@generic T
---@param fn fun(): T
---@param instructions number? its own limit; default: that of a judge
---@return T
function limits.uncounted(fn, instructions)
  if not current then
    return fn()
  end
  core.sim_watch_step(instructions or limits.LIMITS.judge.instructions)
  local result = fn()
  core.sim_watch_step()
  return result
end

-- Calls the __tostring of an error object, if it has one. This runs user code.
local function own_text(problem)
  local meta = getmetatable(problem)
  return type(meta) == "table" and meta.__tostring and tostring(problem)
end

local NO_WAIT = "waiting is not possible inside of table.sort and other C"
  .. " functions that call a Lua function"

--- Converts the error that ended user code to text.
---@param problem any the value that was raised
---@param limit raft.support.Limit limits of the code that raised it
---@return string
function limits.text(problem, limit)
  local kind = type(problem)
  if kind == "string" or kind == "number" then
    return (tostring(problem):gsub("attempt to yield across.*", NO_WAIT)
      :gsub("not enough memory.*", ("more than %.0f MiB of memory: a table or"
        .. " a string without end?"):format(limit.bytes / 2 ^ 20)))
  end
  local ok, text
  if current then
    ok, text = pcall(own_text, problem)
  else
    ok, text = limits.resume(limits.LIMITS.run, nil, coroutine.create(own_text),
      problem)
  end
  return ok and type(text) == "string" and text
    or "raised " .. messages.describe(problem)
end

--- Calls a function with LuaJIT's compiler off, because compiled code does not
-- call the hooks that count instructions.
---@param fn function
---@param ... any arguments for the function
---@return any result
---@return any more
function limits.interpreted(fn, ...)
  local jit = rawget(_G, "jit")
  if not jit or not jit.status() then
    return fn(...)
  end
  jit.off()
  jit.flush()
  local ok, result, more = pcall(fn, ...)
  jit.on()
  if not ok then
    error(result, 0)
  end
  return result, more
end

--- Returns whether an error is the one that the Lua interpreter raises for
-- Ctrl-C.
---@param raised any
---@return boolean
function limits.is_interrupt(raised)
  return type(raised) == "string" and raised:find("interrupted!$") ~= nil
end

--- Calls a user's function under the given limits. The function must not yield.
---@param limit raft.support.Limit
---@param source string? as for limits.resume
---@param fn function
---@return boolean ok
---@return any result or the error as one line of text
function limits.call(limit, source, fn)
  local thread = coroutine.create(fn)
  local ok, what = limits.interpreted(limits.resume, limit, source, thread)
  if ok and coroutine.status(thread) ~= "dead" then
    ok, what = false, limits.NO_YIELD
  end
  if ok then
    return true, what
  elseif limits.is_interrupt(what) then
    error(what, 0) -- Ctrl-C is not an error of the user's function
  end
  return false, user_line.explain(thread, limits.text(what, limit))
end

--- The error for user code that calls coroutine.yield outside of a coroutine
--- that the user created.
limits.NO_YIELD = "coroutine.yield works only inside a coroutine that you"
  .. " made; to wait, use cluster:sleep"

-- ---- the time limit of a command -------------------------------------------

local STDOUT, STDERR = 1, 2

--- Sets the exit code and the message with which the process ends if user code
-- exceeds the time limit.
---@param code integer exit code; with 2 the message goes to stderr, else stdout
---@param text string the message; limits.CALL in it stands for the source line
--- of the call that hangs
function limits.last_words(code, text)
  local from, to = text:find(limits.CALL, 1, true)
  core.last_words(code == 2 and STDERR or STDOUT, code, text:sub(1, from - 1),
    text:sub(to + 1))
end

--- Turns the time limit (limits.SECONDS) on or off for all user code that runs
--- after this call.
---@param name string? the subcommand to name in the error message, such as
--- "sim"; nil: no time limit
function limits.set_time_limit(name)
  if name then
    limits.last_words(2, ("luaraft %s: %s\n"):format(name, limits.CALL))
  end
  core.patience(name and limits.SECONDS or 0)
end

return limits
