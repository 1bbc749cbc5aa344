-- SPDX-License-Identifier: MIT
--
-- file.lua - loads a scenario from a file.
--
-- A scenario sees no global that could differ between two runs: random numbers
-- and time come from the cluster, pairs iterates in the order of the keys, and
-- tostring shows no address. Calling a function such as os.time raises an error
-- that names its replacement.
--
-- When a scenario requires a module, the scenario file's directory is searched
-- first, and the module sees the same globals as the scenario. The modules of
-- luaraft itself (raft.*) are loaded as usual. What only a worker requires is
-- loaded anew at each of its starts.

local user_line = require "raft.internal.support.user_code.user_line"
local core = require "raft.core"
local files = require "raft.machine.files"
local guard = require "raft.machine.guard"
local ordered = require "raft.ordered"
local sandbox_text = require "raft.machine.text"
local scenario = require "raft.scenario"
local semantics = require "raft.machine.semantics"
local processes = require "raft.internal.harness.scenario.processes"
local run_limits = require "raft.internal.support.user_code.limits"
local messages = require "raft.internal.support.messages"
local source_file = require "raft.internal.support.user_code.source"
local worker_globals = require "raft.internal.harness.scenario.workers.globals"

local scenario_file = {}

-- Functions that a scenario may not call, with their replacements.
local INSTEAD = {
  ["math.random"] = "cluster:random(n)",
  ["math.randomseed"] = "the seed of the run",
  ["os.time"] = "cluster:now()",
  ["os.clock"] = "cluster:now()",
  ["os.date"] = "cluster:now()",
  ["os.getenv"] = "options of the scenario",
  ["os.execute"] = "functions of the cluster",
  ["os.exit"] = "error(message)",
  ["os.remove"] = "functions of the cluster",
  ["os.rename"] = "functions of the cluster",
  ["os.tmpname"] = "functions of the cluster",
  ["io.open"] = "functions of the cluster",
  ["io.popen"] = "functions of the cluster",
  ["io.lines"] = "functions of the cluster",
  ["io.read"] = "options of the scenario",
  ["io.write"] = "print",
}

-- What a scenario must use instead of the functions of luaraft that need a real
-- cluster.
local INSTEAD_OF_REAL = {
  ["raft.client"] = "cluster:client()",
  ["raft.node"] = "the members of the cluster",
}

local KEPT = { "assert", "error", "getmetatable", "ipairs", "pcall", "print",
  "rawequal", "rawget", "rawlen", "rawset", "select", "setmetatable",
  "tonumber", "tostring", "type", "unpack", "xpcall", "_VERSION" }

local LIBRARIES = { "string", "table", "coroutine", "utf8", "math" }

local function refuse(env, list)
  for path, instead in pairs(list) do
    local library, name = path:match("^(%w+)%.(%w+)$")
    env[library] = env[library] or {}
    env[library][name] = function()
      user_line.raise(("%s is not available in scenarios, since a run depends"
        .. " only on its seed: use %s"):format(path, instead))
    end
  end
end

local function compile(path, env)
  local source, message = source_file.read(path)
  if not source then
    return nil, message
  end
  local chunk, why = guard.compile(source, "@" .. path, env)
  return chunk, why, #source
end

local LOADING = {} -- marks a module that is still loading

-- The globals of the files that have required a module of machines.
local needs_machine = setmetatable({}, { __mode = "k" })

local FOR_MACHINES = { ["raft.arguments"] = true, ["raft.atomic"] = true,
  ["raft.callers"] = true, ["raft.defaults_1_9"] = true,
  ["raft.leases"] = true, ["raft.records"] = true, ["raft.service"] = true }

local function is_for_machines(name)
  return semantics.ASKED[name] ~= nil or FOR_MACHINES[name]
    or (name .. "."):find "^raft%.services%." ~= nil
end

local function new_require(env, dir)
  ---@type table<string, any>
  local shared = { raft = setmetatable({}, { __index = require "raft" }) }
  refuse(shared, INSTEAD_OF_REAL)
  return function(name)
    local worker, loaded, globals = processes.active_worker(), shared, env
    if worker and shared[name] == nil then
      loaded, globals = worker.modules, worker_globals.of(worker, env)
    end
    if type(name) ~= "string" then
      user_line.raise("require: "
        .. select(2, messages.expected("a module's name", name)))
    elseif is_for_machines(name) then
      needs_machine[env] = true
      user_line.raise(("require: '%s' runs only in a machine"):format(name))
    elseif name:find("^raft%.") then
      return require(name)
    elseif loaded[name] == LOADING then
      user_line.raise(("require: '%s' requires itself, or failed before")
        :format(name))
    elseif loaded[name] ~= nil then
      return loaded[name]
    end
    local path = files.search(name,
      files.escape(dir) .. "?.lua;" .. package.path)
    if not path then
      user_line.raise(("require: there is no module '%s' beside the scenario or"
        .. " on package.path"):format(name))
    end
    local chunk, message = compile(path, globals)
    if not chunk then
      error(message, 0)
    end
    loaded[name] = LOADING
    local value = chunk(name)
    loaded[name] = value == nil and true or value
    return loaded[name]
  end
end

-- Versions of tostring, string.format and table.concat that never show memory
-- addresses. The method call ("%s"):format(t) still uses Lua's own function,
-- because all code shares one string metatable.
local TEXTS = sandbox_text.new {
  null = core.null,
  exhausted = function()
    error("not enough memory", 0)
  end,
}

--- Makes the globals of a scenario file, or of a program.
---@param dir string where 'require' looks first, with a slash at the end
---@param instead table<string, string>? overrides rows of INSTEAD
---@return table env
function scenario_file.environment(dir, instead)
  local env = {}
  for _, name in ipairs(KEPT) do
    env[name] = rawget(_G, name)
  end
  for _, library in ipairs(LIBRARIES) do
    local copy = {}
    for name, value in pairs(rawget(_G, library) or {}) do
      copy[name] = value
    end
    env[library] = rawget(_G, library) and copy
  end
  refuse(env, INSTEAD)
  refuse(env, instead or {})
  env.tostring, env.string.format, env.table.concat = TEXTS.tostring,
    TEXTS.format, TEXTS.concat
  env.pairs, env.next = ordered.pairs, ordered.next
  env.require = new_require(env, dir)
  env._G = env
  return env
end

-- The instruction budget for loading a scenario file, per byte of the file.
-- Loading a recorded schedule takes about 7 instructions per byte.
local PER_BYTE = 50

-- Returns the limits for loading a scenario file of 'size' bytes. Larger files
-- may run more instructions, because a recorded run can list very many events.
local function limits_for(size)
  local limits = {}
  for name, value in pairs(run_limits.LIMITS.run) do
    limits[name] = value
  end
  limits.instructions = math.max(limits.instructions, size * PER_BYTE)
  return limits
end

local function dir_of(path)
  return path:match("^(.*/)[^/]*$") or "./"
end

--- Runs a file as a program, until it first uses its node.
---@param path string
---@return boolean has_used
function scenario_file.uses_node(path)
  local chunk, _, size = compile(path,
    scenario_file.environment(dir_of(path)))
  local has_used = false
  local function stop()
    has_used = true
    error("the node was used", 0)
  end
  if chunk then
    run_limits.call(limits_for(size), "@" .. path, function()
      chunk(setmetatable({}, { __index = stop, __newindex = stop }))
    end)
  end
  return has_used
end

--- Finds out whether a file would return a scenario, if it could require the
--- modules of machines. Each of them gets a stand-in.
---@param path string
---@return string? message about the first of them; nil: it is no scenario
function scenario_file.blame_require(path)
  local env = scenario_file.environment(dir_of(path))
  local chunk, _, size = compile(path, env)
  local own, stand_in, message = env.require, {}, nil
  local function itself() return stand_in end
  local function lenient(name)
    env.require = own -- for the module's own calls
    local ok, value = pcall(own, name)
    env.require = lenient
    if ok then
      return value
    end
    message = message or ("%srequire: '%s' runs only in a machine, not in a"
      .. " scenario; to use a machine's generator, run the machine's file")
      :format(user_line.place() or "", name)
    return setmetatable(stand_in, { __index = itself, __call = itself })
  end
  env.require = lenient
  local _, value = run_limits.call(limits_for(size), "@" .. path, assert(chunk))
  return scenario.is(value) and message or nil
end

local function evaluate(path, source)
  local dir = dir_of(path)
  local env = scenario_file.environment(dir)
  worker_globals.add(env)
  local chunk, message = guard.compile(source, "@" .. path, env)
  if not chunk then
    return nil, message
  end
  local ok, value = run_limits.call(limits_for(#source), "@" .. path, chunk)
  if not ok then
    return nil, value:find "^[^\n]-:%d+: " and value or path .. ": " .. value,
      needs_machine[env]
  elseif scenario.is(value) then
    value.dir, value.path = dir, path
    value.name = value.definition.name or path
    if not (value.options.schedule or value.driven) then -- it has code to run
      function value.reload() -- the user may be editing the file meanwhile
        return assert(evaluate(path, source))
      end
    end
    return value
  elseif type(value) ~= "table" then
    return nil, ("%s: %s"):format(path, select(2, messages.expected(
      "the file to return raft.scenario { … } or a machine", value)))
  end
  return value
end

--- Loads a file that returns a scenario, or a table of options for sim.run.
---@param path string
---@param fallback string? the source, if the file is missing
---@return Scenario|table|nil
---@return string? message one line that says why it could not be loaded
---@return boolean? needs_machine it failed at a module that is for machines
function scenario_file.load(path, fallback)
  local source, message = source_file.read(path)
  if not (source or fallback) then
    return nil, message
  end
  return evaluate(path, source or fallback)
end

return scenario_file
