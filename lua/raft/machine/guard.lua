-- SPDX-License-Identifier: MIT
--
-- guard.lua - pcall, coroutines, setmetatable and load for the sandbox.
--
-- A machine may catch errors that its own code raises, because they occur on
-- every member. Running out of memory, stack or instructions may happen on one
-- member only, so the functions here re-raise such errors and the member halts.
-- The message handler host.handler inspects each error as it is raised. After
-- an error is caught, host.caught (for pcall) or host.died (for coroutines)
-- re-raises it if it is fatal. See bindings/machine/host.c.
-- Do not move code in this file. Its line numbers appear in error messages,
-- which machines may store (see CHUNK_NAMES in machine.lua).

-- luacheck: read globals loadstring setfenv
-- luacheck: read globals coroutine.isyieldable

local guard = {}

local error, rawget, rawset = error, rawget, rawset
local next, select, type = next, select, type
local getmetatable = debug.getmetatable
local real_xpcall = xpcall
local real_setmetatable = setmetatable
local create, resume = coroutine.create, coroutine.resume
local load, loadstring, setfenv = load, loadstring, setfenv
local string_byte, table_concat = string.byte, table.concat

-- Returns an xpcall that forwards arguments: Lua's own, which allows yields, or
-- host.xpcall on Lua 5.1, whose own xpcall drops the arguments.
local function with_arguments(host)
  local ok, value = real_xpcall(function(value)
    return value
  end, function() end, true)
  return ok and value and real_xpcall or host.xpcall
end

local function add_calls(made, host)
  local call = with_arguments(host)
  local handler, caught = host.handler, host.caught

  local function finish(ok, ...)
    if not ok then
      caught((...))
    end
    return ok, ...
  end

  function made.pcall(...)
    if select("#", ...) == 0 then
      error("bad argument #1 to 'pcall' (value expected)", 2)
    end
    local fn = ...
    return finish(call(fn, handler, select(2, ...)))
  end

  -- Calls the machine's message handler. Unlike in standard Lua, the stack is
  -- already unwound, but only the debug library could reveal that.
  local function handled(own, ok, ...)
    if ok then
      return ok, ...
    end
    caught((...))
    return false, own((...))
  end

  function made.xpcall(fn, own, ...)
    if type(own) ~= "function" then
      error("bad argument #2 to 'xpcall' (function expected, got "
        .. type(own) .. ")", 2)
    end
    return handled(own, call(fn, handler, ...))
  end
end

local NESTED_MAX = 150 -- maximum depth of nested resumes; LuaJIT has no limit
                       -- of its own and would overflow the C stack

local function add_coroutines(made, host)
  local died = host.died
  local depth = 0

  local function entering()
    if depth >= NESTED_MAX then
      host.exhausted("C stack overflow")
    end
    depth = depth + 1
  end

  local function resumed(thread, ok, ...)
    depth = depth - 1
    if not ok then
      died(thread, (...))
    end
    return ok, ...
  end

  local function wrapped(thread, ok, ...)
    depth = depth - 1
    if ok then
      return ...
    end
    died(thread, (...))
    error((...), 0)
  end

  made.coroutine = {
    create = create,
    isyieldable = coroutine.isyieldable,
    running = coroutine.running,
    status = coroutine.status,
    yield = coroutine.yield,
    resume = function(thread, ...)
      if type(thread) ~= "thread" then
        error("bad argument #1 to 'resume' (coroutine expected)", 2)
      end
      entering()
      return resumed(thread, resume(thread, ...))
    end,
    wrap = function(fn)
      local thread = create(fn)
      return function(...)
        entering()
        return wrapped(thread, resume(thread, ...))
      end
    end,
  }
end

local REFUSED = {
  { "__close", "errors could be replaced while they travel" },
  { "__gc", "finalizers run when memory is collected" },
  { "__mode", "weak tables lose entries when memory is collected" },
}

local function refusal(meta)
  for i = 1, #REFUSED do
    if rawget(meta, REFUSED[i][1]) ~= nil then
      return "a metatable with " .. REFUSED[i][1] .. " is not in the sandbox: "
        .. REFUSED[i][2] .. ", which differs between members"
    end
  end
end

-- A machine could add a REFUSED field to a metatable after setmetatable has
-- checked it. So after each command, bindings/machine/metatables.c scans the
-- set host.metatables and calls host.late if it finds such a field. That file
-- has its own copy of the names in REFUSED.
local function add_metatables(made, host)
  local in_use = real_setmetatable({}, { __mode = "k" })
  host.metatables = in_use

  function made.setmetatable(table, meta)
    if type(table) ~= "table" then
      error("bad argument #1 to 'setmetatable' (table expected, got "
        .. type(table) .. ")", 2)
    elseif meta ~= nil and type(meta) ~= "table" then
      error("bad argument #2 to 'setmetatable' (nil or table expected)", 2)
    elseif meta then
      local why = refusal(meta)
      if why then
        error(why, 2)
      end
      in_use[meta] = true
    end
    if rawget(getmetatable(table) or {}, "__metatable") ~= nil then
      error("cannot change a protected metatable", 2)
    end
    return real_setmetatable(table, meta)
  end

  -- Removes the REFUSED fields from all metatables, so that only the command
  -- that added them fails, and not every later command.
  --
  -- Returns nil if the offending metatable was garbage-collected after
  -- metatables.c found it.
  ---@return string? message why a field is refused
  function host.late()
    local found
    for meta in next, in_use do
      local why = refusal(meta)
      if why then
        found = found and found < why and found or why -- first by sort order
        for i = 1, #REFUSED do
          rawset(meta, REFUSED[i][1], nil)
        end
      end
    end
    return found
  end
end

local function whole_text(chunk)
  if type(chunk) ~= "function" then
    return chunk
  end
  local pieces = {}
  while true do
    local piece = chunk()
    if piece == nil or piece == "" then
      return table_concat(pieces)
    elseif type(piece) ~= "string" then
      return nil, "reader function must return a string"
    end
    pieces[#pieces + 1] = piece
  end
end

--- Compiles source text with 'env' as its global environment. Returns the
--- function, or nil and a message.
function guard.compile(source, name, env)
  if string_byte(source, 1) == 27 then
    return nil, "expected Lua source text, got bytecode"
  elseif setfenv then
    local fn, message = loadstring(source, name)
    return fn and setfenv(fn, env), message
  end
  return load(source, name, "t", env)
end

local function add_load(made, host)
  -- load() also reports exhausted memory or stack, which must halt the member.
  local function compiled(fn, message)
    if not fn and (message == "not enough memory"
                   or message == "C stack overflow") then
      host.exhausted(message)
    end
    return fn, message
  end

  function made.load(chunk, name, _, env)
    local source, message = whole_text(chunk)
    if type(source) ~= "string" then
      if message then
        return nil, message
      end
      error("bad argument #1 to 'load' (string or function expected, got "
        .. type(chunk) .. ")", 2)
    end
    return compiled(guard.compile(source, name or "=(load)",
      env or made.env))
  end
end

--- Returns the sandbox's pcall, xpcall, load, setmetatable and coroutine in a
--- table. The caller must set its field 'env' to the default globals for load.
---@param host table functions from bindings/machine/host.c
---@return table
function guard.new(host)
  local made = {}
  add_calls(made, host)
  add_coroutines(made, host)
  add_metatables(made, host)
  add_load(made, host)
  return made
end

return guard
