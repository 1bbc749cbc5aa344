-- SPDX-License-Identifier: MIT
--
-- globals.lua - the functions of Lua that behave differently inside a worker.
--
-- A worker is a user's real code, so it gets the time and random numbers that a
-- scenario is refused, and it may block inside its own coroutines.

local core = require "raft.core"
local processes = require "raft.internal.harness.scenario.processes"
local random = require "raft.internal.support.random"
local shield = require "raft.internal.client.common.shield"
local user_line = require "raft.internal.support.user_code.user_line"

local globals = {}

local SIMULATED_EPOCH_US = 1767225600 * 1e6 -- WALL_START of the simulator

local function pcall_in_coroutine(fn, ...)
  return processes.resume_blocking(
    coroutine.create(function(...) return fn(...) end), ...)
end

--- A pcall inside which a worker may block. PUC Lua 5.1 cannot yield across its
--- own.
globals.pcall = shield.protect == pcall and pcall or pcall_in_coroutine

local function checked(ok, ...)
  if not ok then
    error((...), 0)
  end
  return ...
end

local function handled(handler, ok, ...)
  if not ok then
    return false, handler((...))
  end
  return true, ...
end

-- Each function takes the worker before its usual arguments.
local OWN = { os = {}, math = {}, coroutine = {}, _G = {} }

function OWN.os.time(worker, date)
  if date ~= nil then
    return os.time(date)
  end
  local cluster = worker.cluster
  return math.floor((cluster.handle.kind == "simulator"
    and SIMULATED_EPOCH_US + cluster:now() or core.wall()) / 1e6)
end

-- The host's time zone must not change a run.
function OWN.os.date(worker, format, time)
  return os.date(((format or "%c"):gsub("^!?", "!")),
    time or OWN.os.time(worker))
end

function OWN.os.clock(worker)
  return (worker.cluster:now() - worker.started) / 1e6
end

function OWN.math.random(worker, least, most)
  local generator = worker.cluster.generator
  if least == nil then
    return (generator:number(random.MAX) - 1) / random.MAX
  elseif most == nil then
    least, most = 1, least
  end
  if least > most then
    user_line.raise "math.random: the interval is empty"
  end
  local size = most + 1.0 - least
  if size > random.MAX then
    return least + math.floor(OWN.math.random(worker) * size)
  end
  return least + generator:number(math.floor(size)) - 1
end

function OWN.math.randomseed() end

function OWN.coroutine.resume(_, thread, ...)
  return processes.resume_blocking(thread, ...)
end

function OWN.coroutine.wrap(_, fn)
  local thread = coroutine.create(fn)
  return function(...)
    return checked(processes.resume_blocking(thread, ...))
  end
end

if globals.pcall ~= pcall then
  function OWN._G.pcall(_, fn, ...)
    return globals.pcall(fn, ...)
  end

  function OWN._G.xpcall(_, fn, handler)
    return handled(handler, globals.pcall(fn))
  end
end

--- Makes the globals of a scenario's file serve workers too. Each call decides
--- anew, since a worker may use modules that the scenario has loaded.
---@param env table
function globals.add(env)
  for library, functions in pairs(OWN) do
    for name, own in pairs(functions) do
      local usual = env[library][name]
      env[library][name] = function(...)
        local worker = processes.active_worker()
        if worker then
          return own(worker, ...)
        end
        return usual(...)
      end
    end
  end
end

--- Returns the globals of the modules that a worker loads. What they set there
--- ends with the worker.
---@param worker Worker
---@param env table those of the scenario
---@return table
function globals.of(worker, env)
  if not worker.globals then
    worker.globals = setmetatable({}, { __index = env })
    worker.globals._G = worker.globals
  end
  return worker.globals
end

return globals
