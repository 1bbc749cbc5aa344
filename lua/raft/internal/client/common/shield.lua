-- SPDX-License-Identifier: MIT
--
-- shield.lua - protects both clients from a host that preempts coroutines.
--
-- Such a host yields from a count hook in C. Under that kind of hook, code that
-- changes shared state runs in a coroutine of its own, the shield. Hooks in Lua
-- cannot yield, so they need no shield.
--
-- Rule: the host can suspend or drop shielded code only in shield.outside.

local shield = {}

local running = coroutine.running
local resume, yield = coroutine.resume, coroutine.yield
-- There is no shield in LuaJIT, which has one hook for all coroutines, nor in
-- PUC Lua 5.1, where a host cannot tell when it may preempt.
local is_yieldable = _VERSION ~= "Lua 5.1" and rawget(coroutine, "isyieldable")

local function nothing() end

--- debug.gethook, if there can be a shield. A host may omit that function.
---@type function
shield.gethook = is_yieldable and debug and debug.gethook or nothing
local gethook = shield.gethook

--- pcall for a function that may yield. PUC Lua 5.1 cannot yield across pcall,
-- so there it catches nothing inside a coroutine.
---@type function
shield.protect = pcall
if _VERSION == "Lua 5.1" and not rawget(_G, "jit") then
  shield.protect = function(fn, ...)
    if coroutine.running() then
      return true, fn(...)
    end
    return pcall(fn, ...)
  end
end

local OUTSIDE, DONE = {}, {} -- what a shield yields first

-- Shields for reuse. No hook interrupts table.insert or table.remove.
local idle = setmetatable({}, { __mode = "v" })

--- The set of coroutines that are shields.
---@type table<thread, true>
shield.threads = setmetatable({}, { __mode = "k" })
local threads = shield.threads

--- Returns whether the host may preempt the running coroutine. Hot paths first
-- test shield.gethook(), which saves this call.
---@param client raft.Client? its own coroutines need no shield
---@return boolean
function shield.is_needed(client)
  local hook, _, count = gethook()
  if hook ~= "external hook" or count == 0 then
    return false
  end
  local thread = running()
  return is_yieldable()
    and not (threads[thread] or client and client.tasks[thread])
end

--- Returns whether a coroutine was suspended by a hook, and not by a call.
---@param thread thread
---@return boolean
function shield.is_preempted(thread)
  return debug.getinfo(thread, 0, "S").what ~= "C"
end

local function is_haproxy()
  local api = rawget(_G, "core")
  return type(api) == "table"
    and type(rawget(api, "register_task")) == "function"
end

-- A coroutine of HAProxy 3 points to the context of the task or request that
-- made it, even after that is freed, and HAProxy's functions follow the
-- pointer. So ours are made by 'maker', a coroutine of a task that never ends.
local maker ---@type thread?

local function make(fn)
  return make(yield(coroutine.create(fn)))
end

local function keep_context()
  local thread = coroutine.create(make)
  debug.sethook(thread)
  maker = thread
  while true do
    rawget(_G, "core").sleep(86400)
  end
end

-- core.register_task crashes in a coroutine that a program has made. Only the
-- main thread, which loads the program's file, is certainly none of those.
if gethook ~= nothing and is_haproxy() and select(2, running()) then
  local register = rawget(_G, "core").register_task
  if debug.getinfo(register, "S").what == "C" then -- a mock may call it at once
    register(keep_context)
  end
end

--- Makes a coroutine that may outlive the running one. It does not inherit
-- HAProxy's count hook, which would use the creator's freed context. Other
-- hooks stay: a host's may end infinite loops, and a debugger's follows lines.
---@param fn function
---@return thread
function shield.create(fn)
  local thread = coroutine.create(fn)
  local hook, mask, count = gethook(thread)
  if hook == "external hook" and count > 0 and not mask:find "l"
     and is_haproxy() then
    debug.sethook(thread)
  end
  return thread
end

--- Like shield.create, but in HAProxy 3 the coroutine does not belong to the
-- running request, so txn:set_priv and txn:done do not work there.
---@param fn function
---@return thread
function shield.create_detached(fn)
  if maker then
    local ok, thread = resume(maker, fn)
    if ok then
      return thread
    end
  end
  return shield.create(fn)
end

local function serve(fn, ...)
  return serve(yield(DONE, fn(...)))
end

-- Handles the results of coroutine.resume, until the shielded call returns.
local function relay(thread, ok, first, ...)
  if not ok then
    error(first, 0)
  elseif first == DONE then
    table.insert(idle, thread)
    return ...
  elseif first == OUTSIDE then
    return relay(thread, resume(thread, pcall(...)))
  end
  return relay(thread, resume(thread, yield(first, ...)))
end

--- Calls fn(...) in a shield. Check the program's arguments before, since
-- an error in the shield cannot name the caller's line.
---@param fn function
---@param ... any
---@return any ...
function shield.run(fn, ...)
  local thread = table.remove(idle)
  if not thread then
    thread = shield.create_detached(serve)
    threads[thread] = true
    debug.sethook(thread)
  end
  return relay(thread, resume(thread, fn, ...))
end

--- Calls fn(client, ...), in a shield if one is needed.
---@param fn function
---@param client raft.Client
---@param ... any
---@return any ...
function shield.call(fn, client, ...)
  if gethook() and shield.is_needed(client) then
    return shield.run(fn, client, ...)
  end
  return fn(client, ...)
end

--- Returns a function that calls 'fn', in a shield if one is needed. Use
-- shield.call for code that may suspend a coroutine of client:go.
---@generic F: function
---@param fn F
---@return F
function shield.wrap(fn)
  return function(...)
    if gethook() and shield.is_needed() then
      return shield.run(fn, ...)
    end
    return fn(...)
  end
end

--- Calls the program's fn(...) in the host's coroutine, where it may wait.
-- Other callers may run meanwhile, and this one may never continue.
---@param fn function
---@param ... any
function shield.outside(fn, ...)
  if threads[running()] then
    local ok, message = yield(OUTSIDE, fn, ...)
    if not ok then
      error(message, 0)
    end
  else
    fn(...)
  end
end

--- Lets the host preempt a blocking wait, which only another caller may end.
function shield.pause()
  shield.outside(nothing)
end

return shield
