-- SPDX-License-Identifier: MIT
--
-- limits.lua - runs user code with limits on instructions, memory and time.
--
-- Scenarios, models and checks are Lua code of users. The limits apply to each
-- run of this code: from its start or the last wait until it waits, returns or
-- raises. An endless loop and an endless table raise an error at their line. A
-- C function that does not return, such as a long string.find, cannot be
-- stopped: then a command such as luaraft sim prints the line of the call and
-- exits.

local user_line = require "raft.support.user_line"
local core = require "raft.core"
local messages = require "raft.support.messages"

local limits = {}

-- Memory of the whole lua_State. Every computer has this much, and a scenario
-- needs far less.
local BYTES = 2 ^ 30

---@class raft.support.Limit
---@field instructions integer
---@field bytes integer memory of the whole lua_State
---@field patience integer processor time, as a multiple of limits.SECONDS
---@field has_steps boolean? the limits apply to each step, see limits.step

--- The limits of each kind of user code.
---@type table<string, raft.support.Limit>
limits.LIMITS = {
  -- A scenario between two waits, or a file until it returns.
  run = { instructions = 10000000, bytes = BYTES, patience = 1 },
  -- A function that checks a finished run; it may search.
  judge = { instructions = 1000000000, bytes = BYTES, patience = 10 },
  -- A model during a search; memory also holds the search's results.
  search = { instructions = 100000000, bytes = 2 * BYTES, patience = 1,
             has_steps = true },
}

--- Seconds of processor time after which user code ends even if it runs no Lua
-- instructions.
limits.SECONDS = 30

--- Stands for the line of the call in the message of limits.last_words.
limits.CALL = "<the call>"

local current -- the limits of the user code that runs now; nil: none runs

--- Resumes a coroutine with user code, with limits.
---@param limit raft.support.Limit
---@param source string? "@file.lua": the file stack level that an error names
---@param thread thread
---@return boolean ok as from coroutine.resume
---@return any result the first value, or the error
---@return boolean has_met_limit
function limits.resume(limit, source, thread, ...)
  if current then
    user_line.raise("a simulation cannot be started inside of another one")
  end
  core.sim_watch(thread, user_line.prefix, limit, source)
  current = limit
  local ok, what = coroutine.resume(thread, ...)
  current = nil
  local has_met = core.sim_unwatch()
  return ok, what, has_met and not ok
end

--- Begins a new step of a search: the limits apply to each step by itself. Does
-- nothing for code whose limits have no steps.
function limits.step()
  if current and current.has_steps then
    core.sim_watch_step()
  end
end

-- The text of an error that is a table with __tostring, which is user code.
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

--- Calls a function without LuaJIT's compiler: compiled code does not call the
-- hooks that count instructions.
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

--- Whether an error is the one that the Lua interpreter raises for Ctrl-C.
---@param raised any
---@return boolean
function limits.is_interrupt(raised)
  return type(raised) == "string" and raised:find("interrupted!$") ~= nil
end

--- Calls a function of a user with limits. The function cannot wait.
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

--- The error for a call of coroutine.yield outside of a coroutine.
limits.NO_YIELD = "coroutine.yield works only inside a coroutine that you"
  .. " made; to wait, use cluster:sleep"

-- ---- the time limit of a command -------------------------------------------

local STDOUT, STDERR = 1, 2

--- Sets what the process prints if it exits because user code exceeds the time
-- limit.
---@param code integer exit code; with 2 the message goes to stderr, else stdout
---@param text string the message; limits.CALL in it stands for the line of the
--- call
function limits.last_words(code, text)
  local from, to = text:find(limits.CALL, 1, true)
  core.last_words(code == 2 and STDERR or STDOUT, code, text:sub(1, from - 1),
    text:sub(to + 1))
end

--- Turns the time limit on or off for the following user code.
---@param name string? the subcommand that runs it, "sim"; nil: no time limit
function limits.set_time_limit(name)
  if name then
    limits.last_words(2, ("luaraft %s: %s\n"):format(name, limits.CALL))
  end
  core.patience(name and limits.SECONDS or 0)
end

return limits
