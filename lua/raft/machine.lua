-- SPDX-License-Identifier: MIT
--
-- machine.lua - finds, loads and checks the Lua code of a replicated machine.
--
-- This runs in the machine's own lua_State (bindings/machine/machine.c), but
-- outside of the sandbox that it makes for the machine. All files are loaded
-- before the first command, so that members can compare a hash of all sources.
--
-- Errors begin with the name of a source file, and a machine may store their
-- text. So this name must be the same on every member: it never contains the
-- directory in which the file is.

-- luacheck: read globals package.searchers package.loaders jit.off jit.flush
-- luacheck: read globals loadstring

local machine_error = require "raft.machine.error_text"

local machine = {}

local error, ipairs, next, type = error, ipairs, next, type
local io_open = io.open
local string_find, string_gsub = string.find, string.gsub
local string_gmatch, string_match = string.gmatch, string.match
local string_sub = string.sub
local table_concat, table_sort = table.concat, table.sort
local math_min = math.min

-- Modules of luaraft that a machine may require, beside raft and raft.ordered.
local ALLOWED_MODULES = { ["raft.kv"] = true }

local METHODS = { "apply", "query", "snapshot", "restore", "digest", "opened" }

-- Raises an error without a line number: the text names the file.
local function refuse(...)
  error(table_concat { ... }, 0)
end

local function read_file(path)
  local file, message = io_open(path, "rb")
  if not file then
    return nil, message
  end
  local source, why = file:read("*a")
  file:close()
  return source, why and path .. ": " .. why
end

-- Searches a module's file in templates such as "./?.lua;./?/init.lua".
---@return string? path
---@return string? tried the first two paths without such a file
local function search(name, templates)
  local tried = {}
  local file_name = string_gsub(name, "%.", "/")
  for template in string_gmatch(templates, "[^;]+") do
    local path = string_gsub(template, "%?", (string_gsub(file_name, "%%",
      "%%%%")))
    local file = io_open(path, "rb")
    if file then
      file:close()
      return path
    end
    tried[#tried + 1] = path
  end
  local more = #tried > 2 and " and " .. #tried - 2 .. " more" or ""
  return nil, table_concat(tried, ", ", 1, math_min(2, #tried)) .. more
end

--- Finds the file of a machine.
---@param name string a module name ("raft.kv", "shop.orders") or a path
--- ("machines/kv.lua")
---@param templates string where to search modules, as in package.path
---@return string? path
---@return string? message
function machine.find(name, templates)
  if string_find(name, "/", 1, true) or string_match(name, "%.lua$") then
    local source, message = read_file(name)
    if not source then
      return nil, "machine: cannot read " .. message
    end
    return name
  end
  local path, tried = search(name, templates)
  if not path then
    return nil, "machine: expected a module name or the path of a Lua file,"
      .. " got '" .. name .. "'; looked for " .. tried
  end
  return path
end

-- Templates for the files that a machine may require: in the directory that
-- contains its package, then in its own directory. For "shop.orders" in
-- "lib/shop/orders.lua" these are "lib/" and "lib/shop/".
local function beside(name, path)
  local folder = string_match(path, "^(.*/)[^/]*$") or "./"
  local templates = folder .. "?.lua;" .. folder .. "?/init.lua"
  local inner = string_gsub(name, "%.", "/")
  local at = #path - #inner - #".lua"
  if at > 0 and string_sub(path, at + 1) == inner .. ".lua" then
    local root = string_sub(path, 1, at)
    if root ~= folder then
      templates = root .. "?.lua;" .. root .. "?/init.lua;" .. templates
    end
  end
  return templates
end

-- All loaded sources as one string, sorted by module name: members compare its
-- hash.
local function all_sources(sources)
  local names = {}
  for name in next, sources do
    names[#names + 1] = name
  end
  table_sort(names)
  local parts = {}
  for _, name in ipairs(names) do
    parts[#parts + 1] = name .. "\0" .. #sources[name] .. "\0"
    parts[#parts + 1] = sources[name]
  end
  return table_concat(parts)
end

-- Some errors name a line of luaraft itself, such as "raft/ordered.lua:218: …".
-- A machine can store that text, so it must be the same in members of every
-- build: modules that were renamed keep their old names here, and their code
-- stays at the same lines (spec/lua/machine_error_lines_spec.lua).
local CHUNK_NAMES = {
  ["raft.machine.error_text"] = "raft/machine_error.lua",
  ["raft.machine.guard"] = "raft/sandbox_guard.lua",
  ["raft.machine.nondeterminism"] = "raft/unsteady.lua",
  ["raft.machine.patterns"] = "raft/sandbox_pattern.lua",
  ["raft.machine.sandbox"] = "raft/sandbox.lua",
  ["raft.machine.text"] = "raft/sandbox_text.lua",
}

-- The name of a source in error messages: the file name of the machine itself,
-- else the module name as a path. It does not contain the directory, which may
-- differ between members.
local function chunk_name(path, module_name)
  if module_name == "" then
    return string_match(path, "[^/]*$")
  end
  return CHUNK_NAMES[module_name]
    or string_gsub(module_name, "%.", "/") .. ".lua"
end

-- Loads a source file; module_name is "" for the machine's own file.
---@return function chunk
local function load_file(loader, path, module_name)
  local source, why = read_file(path)
  if not source then
    refuse("machine: cannot read ", why)
  end ---@cast source string
  loader.sources[module_name] = source
  if string_sub(source, 1, 3) == "\239\187\191" then
    source = string_sub(source, 4) -- the byte order mark of some editors
  end
  if string_sub(source, 1, 1) == "#" then
    source = "--" .. source -- the first line of a script: #!/usr/bin/lua
  end
  local chunk, message = loader.compile(source, "@"
    .. chunk_name(path, module_name))
  if not chunk then
    if message == "not enough memory" then
      loader.host.exhausted(message)
    end
    local line, rest = string_match(message, "^[^\n]-:(%d+): (.*)$")
    refuse("machine: ", path, line and ":" .. line or "", ": ",
      rest or message)
  end
  return chunk
end

-- Finds the file of a module that the machine requires.
---@return string? path
---@return string message why there is none
local function find_required(loader, name)
  if string_match(name, "^raft%.") then
    if not ALLOWED_MODULES[name] then
      return nil, "of the toolkit only raft, raft.kv and raft.ordered are for"
        .. " machines, not '" .. name .. "'"
    end
    local path, tried = search(name, loader.templates)
    return path, "'" .. name .. "' is not installed; looked for "
      .. (tried or "")
  elseif string_find(name, "..", 1, true) or string_find(name, "[/\\%z]") then
    return nil, "expected the name of a module beside the machine, got '"
      .. name .. "'"
  end
  local path, tried = search(name, loader.beside)
  return path, "'" .. name .. "' is not beside the machine, and a machine"
    .. " loads nothing else; looked for " .. (tried or "")
end

-- Makes the function require of the sandbox.
local function new_require(loader)
  local loaded, LOADING = loader.loaded, {}
  return function(name)
    if type(name) ~= "string" then
      error("bad argument #1 to 'require' (string expected, got "
        .. type(name) .. ")", 2)
    end
    local value = loaded[name]
    if value == LOADING then
      error("require: '" .. name .. "' requires itself", 2)
    elseif value ~= nil then
      return value
    elseif loader.frozen then
      error("require: '" .. name .. "' was not loaded when the machine was;"
        .. " require it at the top of the file", 2)
    end
    local path, message = find_required(loader, name)
    if not path then
      error("require: " .. message, 2)
    end
    loaded[name] = LOADING
    value = load_file(loader, path, name)(name)
    if value == nil then
      value = true
    end
    loaded[name] = value
    return value
  end
end

-- Prepares the lua_State for a machine without a sandbox: it uses Lua's own
-- libraries and require. Only the source of its own file is hashed. In
-- simulations, 'seed' makes the libraries behave differently on each member.
local function prepare_plain(loader, seed)
  if seed then
    require("raft.machine.nondeterminism").install(_G, seed)
  end
  local compile = require("raft.machine.guard").compile
  package.path = loader.beside .. ";" .. package.path
  loader.compile = function(source, name)
    return compile(source, name, _G)
  end
  loader.tostring = tostring
end

-- Changes require in this lua_State so that modules get names without a
-- directory, which error messages then contain: those of luaraft, and without a
-- sandbox also those of the machine.
local function name_modules()
  local load = rawget(_G, "loadstring") or load
  local function find(name)
    local path = search(name, package.path)
    local source = path and read_file(path)
    if not source then
      return nil
    end
    local chunk, message = load(source, "@" .. chunk_name(path, name))
    if not chunk then
      refuse(path, ": ", message)
    end
    return chunk, path
  end
  ---@diagnostic disable-next-line: deprecated
  local searchers = package.searchers or package.loaders
  for i = #searchers, 2, -1 do
    searchers[i + 1] = searchers[i]
  end
  searchers[2] = find
end

-- Prepares the sandbox for a machine.
local function prepare_sandbox(loader, host)
  local made = require("raft.machine.sandbox").new(host)
  loader.compile, loader.tostring = made.compile, made.tostring
  loader.loaded = {
    raft = made.globals.raft, ["raft.ordered"] = made.ordered,
  }
  made.globals.require = new_require(loader)
end

local function check(path, class, tostring)
  if type(class) ~= "table" then
    refuse("machine: ", path, ": expected the file to return a table with",
      " the functions new and apply, got ", tostring(class))
  end
  if type(class.new) ~= "function" then
    refuse("machine: ", path, ": expected a function 'new', got ",
      tostring(class.new))
  end
end

local function check_instance(path, instance, tostring)
  if type(instance) ~= "table" then
    refuse("machine: ", path, ": expected new() to return a table, got ",
      tostring(instance))
  end
  for _, name in ipairs(METHODS) do
    local method = instance[name]
    if type(method) ~= "function" and (method ~= nil or name == "apply") then
      refuse("machine: ", path, ": expected a method '", name, "', got ",
        tostring(method))
    end
  end
end

-- A machine that does not apply commands but generates them, for luaraft lint:
-- its results are what the function commands(random) of 'class' returns.
---@return table class
local function generator_of(class)
  local function apply(_, _, entry)
    return { class.commands(entry.random) }
  end
  local function has_commands()
    return type(class.commands) == "function"
  end
  return { new = function()
    return { apply = apply, query = has_commands }
  end }
end

---@class raft.machine.Options
---@field machine string a module name or the path of a Lua file
---@field options any? passed to the machine's new()
---@field sandbox boolean
---@field counted boolean? instructions are counted
---@field unsteady integer? seed for machine/nondeterminism.lua, in simulations
---@field commands boolean? makes a generator of commands instead

--- Loads a machine and makes its first instance; called from C.
---@param host table functions from bindings/machine/host.c
---@param options raft.machine.Options
---@return table instance
---@return string sources all sources as one string
---@return fun(value: any): string error_text converts a raised value to text
---@return fun(): table new makes another instance
function machine.open(host, options)
  if options.counted and jit then
    jit.off() -- compiled code does not call the hook that counts instructions
    jit.flush()
  end
  local templates = package.path
  name_modules()
  local path, message = machine.find(options.machine, templates)
  if not path then
    refuse(message)
  end
  local loader = {
    host = host, sources = {}, templates = templates,
    beside = beside(options.machine, path),
  }
  if options.unsteady then
    require("raft.machine.nondeterminism").collect(options.unsteady)
  end
  if options.sandbox then
    prepare_sandbox(loader, host)
  else
    prepare_plain(loader, options.unsteady)
  end
  local class = load_file(loader, path, "")(options.machine)
  check(path, class, loader.tostring)
  loader.frozen = true
  if options.commands then
    class = generator_of(class)
  end
  -- Without a sandbox new() also gets a function that halts the member.
  local halt = not options.sandbox and host.halt or nil
  local function new()
    local instance = class.new(options.options, halt)
    check_instance(path, instance, loader.tostring)
    return instance
  end
  local function text(value)
    local result = machine_error.text(value, loader.tostring)
    return result
  end
  local instance = new()
  return instance, all_sources(loader.sources), text, new
end

return machine
