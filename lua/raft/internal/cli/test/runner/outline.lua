-- SPDX-License-Identifier: MIT
--
-- outline.lua - finds out what an unknown Lua file returns and requires.
--
-- The file may be a script. The globals of a scenario would let it reach files
-- and clusters through luaraft's modules, so here those are stubs.

local code = require "raft.machine.code"
local core = require "raft.core"
local files = require "raft.machine.files"
local guard = require "raft.machine.guard"
local limits = require "raft.internal.support.user_code.limits"
local scenario_file = require "raft.internal.harness.scenario.file"
local scenario_program = require "raft.internal.harness.scenario.program"
local semantics = require "raft.machine.semantics"
local source = require "raft.internal.support.user_code.source"
local words = require "raft.internal.cli.test.runner.words"

local outline = {}

---@class raft.cli.test.Outline
---@field path string
---@field text string
---@field required table<string, string> its modules' texts, by file identity
---@field has_ended boolean? without an error
---@field is_scenario boolean?
---@field is_maelstrom boolean? luaraft maelstrom saves each test so
---@field is_real any the scenario needs real processes
---@field is_service boolean? it returns one, or makes one and returns nothing
---@field may_be_plain boolean? it returns a table with new and apply, or the
--- value of a module that does not load
---@field is_library boolean? what it returns is unlike a plain machine
---@field needs_host boolean? it uses what no machine in the sandbox has
---@field needs_root boolean? a member would not find a module of the project
---@field has_broken_module boolean? one that it requires does not compile

local LIMIT = { instructions = 1000000, bytes = 2 ^ 28, patience = 1 }
local ROOTS = "?.lua;?/init.lua;src/?.lua;src/?/init.lua;lua/?.lua;"
  .. "lua/?/init.lua"

-- Each call of a stub gives the stub, and so does each name that it lacks.
local function stub(fields)
  local function itself() return fields end
  local function get(_, key) return type(key) == "string" and fields or nil end
  return setmetatable(fields, { __call = itself, __concat = itself,
    __newindex = itself, __index = get })
end
outline.stub = stub

--- Returns the path of a user's module, and notes what finding it takes.
---@param self table an outline, of which only the path is read
---@param name string
---@return string|false|nil
function outline.find_module(self, name)
  if semantics.ASKED[name] or name == "raft.atomic" or name == "raft.ordered"
  then
    return nil
  end
  local text, path = code.from_files({ machine = self.path, sandbox = true },
    package.path).read(name)
  if text then
    return not name:find "^raft%." and path
  end
  local in_project = not name:find "^raft%." and files.search(name, ROOTS)
  if in_project then
    self.needs_root = true
  elseif package.loaded[name]
     or files.search(name, package.path .. ";" .. package.cpath) then
    self.needs_host = true
  end
  return in_project
end

local UNLOADED = stub {}

-- Runs a module. If it does not load, a stub stands for its value.
local function run_or_stub(run, text, name, service)
  local ok, value = pcall(run, text, name)
  if ok then
    return value or true
  end
  return words.hints(text).service and service or UNLOADED
end

-- Notes whether the value of a file is like a plain machine.
local function describe(self, value)
  if type(value) == "table" then
    local has_new = type(rawget(value, "new")) == "function"
    local has_apply = type(rawget(value, "apply")) == "function"
    self.may_be_plain = has_new and has_apply or rawequal(value, UNLOADED)
    self.is_library = not (has_new or has_apply or self.may_be_plain)
  else
    self.is_library = type(value) == "function"
  end
end

-- Workers are functions, or stubs from a module, and run in the simulator.
local function has_commands(apps)
  for _, app in pairs(type(apps) == "table" and apps or {}) do
    if type(app) == "table" and type(rawget(app, 1)) == "string" then
      return true
    end
  end
  return false
end

---@param path string
---@param own_text string
---@param goes_on boolean? a module that does not load becomes a stub
---@return raft.cli.test.Outline
function outline.of(path, own_text, goes_on)
  local self = { path = path, text = own_text, required = {} }
  local env, depth, has_made = scenario_file.environment "./", 0, false
  local function use_host() self.needs_host = true end
  local scenario, service = stub { run = use_host, check = use_host }, stub {}
  getmetatable(scenario).__call = function(_, args)
    self.is_real = args.driver or has_commands(args.apps)
      or args.program and not scenario_program.is_lua(args.program)
    return scenario
  end
  ---@type table<string, any>
  local loaded = { ["raft.scenario"] = scenario, ["raft.drive"] = scenario,
    raft = stub { scenario = scenario, node = use_host, client = use_host },
    ["raft.lab"] = stub { scenario = function(_, options)
      return scenario(options)
    end },
    ["raft.maelstrom"] = function(args)
      self.is_maelstrom = true
      return scenario { program = not args.simulate and args.bin }
    end,
    ["raft.services"] = service,
    ["raft.service"] = stub { new = function()
      has_made = has_made or depth == 0
      return service
    end } }
  local function run(text, name)
    local chunk, message = guard.compile(text, "@" .. path, env)
    if name and not chunk then
      self.has_broken_module = true
    end
    return assert(chunk, message)(name)
  end
  function env.require(name)
    if not loaded[name] then
      loaded[name] = stub {}
      local found = outline.find_module(self, name)
      if found then
        local text = assert(source.read(found))
        self.required[select(2, core.file_look(found))] = text
        depth = depth + 1
        loaded[name] = goes_on and run_or_stub(run, text, name, service)
          or run(text, name) or true
        depth = depth - 1
      end
    end
    return loaded[name]
  end
  function env.getmetatable(value) -- that of strings is ours too
    return type(value) == "table" and getmetatable(value) or nil
  end
  env.io = setmetatable({}, { __index = use_host })
  env.os, env.print, env.raft = env.io, stub {}, stub {}
  local ok, value = limits.call(LIMIT, "@" .. path, function()
    return run(self.text)
  end)
  if ok and type(value) == "table" and rawget(value, "new") then
    -- A constructor may be the first to use the host.
    limits.call(LIMIT, "@" .. path, function() value.new() end)
  end
  self.has_ended, self.is_scenario = ok, rawequal(value, scenario)
  self.is_service = rawequal(value, service) or has_made and not (ok and value)
  if ok then
    describe(self, value)
  end
  return self
end

return outline
