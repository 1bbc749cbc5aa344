-- SPDX-License-Identifier: MIT
--
-- machine.lua - loads and checks the Lua code of a replicated machine.
--
-- This module runs in the machine's own lua_State (bindings/machine/machine.c),
-- outside the sandbox. A sandboxed machine must load all its files before the
-- first command, so that they can be stored in the log (machine/code.lua).
--
-- Lua error messages begin with a file name, and a machine may store such a
-- message in its state. The name must therefore be the same on every member, so
-- it never includes the directory in which the machine is installed.

-- luacheck: read globals package.searchers package.loaders jit.off jit.flush
-- luacheck: read globals loadstring

local code = require "raft.machine.code"
local files = require "raft.machine.files"
local input = require "raft.support.input"
local machine_error = require "raft.machine.error_text"
local semantics = require "raft.machine.semantics"

local machine = {}

local error, ipairs, next, type = error, ipairs, next, type
local string_gsub, string_match = string.gsub, string.match
local string_sub = string.sub
local table_concat, table_sort = table.concat, table.sort

---@class raft.machine.Loader
---@field host table functions from bindings/machine/host.c
---@field origin raft.machine.Origin
---@field templates string the member's original package.path
---@field sources table<string, string> loaded source code, by module name
---@field loaded table<string, any>? results of require in the sandbox
---@field is_stored boolean the code is a version from the log
---@field frozen boolean? the machine is loaded; require refuses new modules
---@field compile (fun(source: string, name: string): function?, string)?
---@field tostring (fun(value: any): string)?

-- Raises an error without a position, since the message already names the file.
local function refuse(...)
  error(table_concat { ... }, 0)
end

machine.find = files.find

-- Concatenates all loaded sources, sorted by module name. Members compare the
-- hash of this string to detect that they run different code.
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
-- A machine can store that text, so it must be equal in all luaraft releases.
-- Renamed modules therefore keep their old names in errors, and their code
-- keeps its line numbers (spec/lua/machine/error_lines_spec.lua).
local CHUNK_NAMES = {
  ["raft.machine.error_text"] = "raft/machine_error.lua",
  ["raft.machine.guard"] = "raft/sandbox_guard.lua",
  ["raft.machine.nondeterminism"] = "raft/unsteady.lua",
  ["raft.machine.patterns"] = "raft/sandbox_pattern.lua",
  ["raft.machine.sandbox"] = "raft/sandbox.lua",
  ["raft.machine.text"] = "raft/sandbox_text.lua",
}

-- Returns the file name that error messages show for a module. The name omits
-- the installation directory, which may differ between members.
---@param module_name string
---@return string
local function chunk_name(module_name)
  return CHUNK_NAMES[module_name]
    or string_gsub(module_name, "%.", "/") .. ".lua"
end

-- Compiles one source file of the machine and records it in loader.sources.
---@param loader raft.machine.Loader
---@param module_name string "" for the machine's own file
---@param source string
---@param path string
---@return function chunk
local function load_source(loader, module_name, source, path)
  loader.sources[module_name] = source
  if string_sub(source, 1, 3) == "\239\187\191" then
    source = string_sub(source, 4) -- the byte order mark of some editors
  end
  if string_sub(source, 1, 1) == "#" then
    source = "--" .. source -- the first line of a script: #!/usr/bin/lua
  end
  local chunk, message = loader.compile(source, "@"
    .. (module_name == "" and loader.origin.name or chunk_name(module_name)))
  if not chunk then
    if message == "not enough memory" then
      loader.host.exhausted(message)
    end
    local line, rest = string_match(message, "^[^\n]-:(%d+): (.*)$")
    refuse("machine: ", path, line and ":" .. line or "", ": ",
      rest or message)
  end
  return chunk --[[@as function]]
end

-- Returns whether requiring 'name' asks for semantics that the machine has. If
-- a file that is being loaded asks for newer ones, it is loaded again.
---@param loader raft.machine.Loader
---@param name string
---@return boolean
local function has_semantics(loader, name)
  local number = semantics.ASKED[name]
  if number and number > loader.origin.semantics
     and not (loader.frozen or loader.is_stored) then
    loader.host.asks(number)
  end
  return number ~= nil and number <= loader.origin.semantics
end

-- Returns the sandbox's replacement for require.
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
    elseif has_semantics(loader, name) then
      return true
    elseif loader.frozen then
      error("require: '" .. name .. "' was not loaded when the machine was;"
        .. " require it at the top of the file", 2)
    end
    local source, path = nil, "expected the name of a module, got ''"
    if name ~= "" then
      source, path = loader.origin.read(name)
    end
    if not source then
      error("require: " .. path, 2)
    end
    loaded[name] = LOADING
    value = load_source(loader, name, source, path)(name)
    if value == nil then
      value = true
    end
    loaded[name] = value
    return value
  end
end

-- Makes Lua's own require call 'searcher' before it searches package.path.
---@param searcher fun(name: string): function?, string?
local function add_searcher(searcher)
  table.insert(package.searchers or rawget(package, "loaders"), 2, searcher)
end

-- Prepares the lua_State for a machine without a sandbox: it uses Lua's own
-- libraries and require. In simulations, the libraries are made to behave
-- differently on each member, as in a real cluster (nondeterminism.lua).
---@param loader raft.machine.Loader
---@param options raft.machine.Options
local function prepare_plain(loader, options)
  local origin = loader.origin
  add_searcher(function(name)
    if has_semantics(loader, name) then
      return function() end
    elseif code.is_library(name) and name ~= "raft.service.units" then
      refuse("require: ", name, " runs in the sandbox only")
    elseif name == "" or name == "raft"
       or name ~= "raft.kv" and string_match(name, "^raft%.") then
      return nil
    end
    local source, path = origin.read(name)
    source = loader.sources[name] or source
    if source then
      return load_source(loader, name, source, path), path
    -- After an upgrade, refuse a module that the version in the log lacks.
    elseif (options.number or 1) > 1 and files.search(name, origin.beside) then
      refuse("require: ", path, "; require it at the top of the file")
    end
  end)
  if options.unsteady then
    require("raft.machine.nondeterminism").install(_G, options.unsteady)
  end
  local compile = require("raft.machine.guard").compile
  package.path = origin.beside .. ";" .. package.path
  loader.compile = function(source, name)
    return compile(source, name, _G)
  end
  loader.tostring = tostring
end

-- Changes require in this lua_State so that error messages identify modules by
-- chunk_name instead of by their full path.
local function name_modules()
  local load = rawget(_G, "loadstring") or load
  add_searcher(function(name)
    local path = files.search(name, package.path)
    local source = path and input.read(path)
    if not source then
      return nil
    end
    local chunk, message = load(source:gsub("^\239\187\191", ""),
      "@" .. chunk_name(name))
    if not chunk then
      refuse(path, ": ", message)
    end
    return chunk, path
  end)
end

-- Prepares the sandbox for a machine.
local function prepare_sandbox(loader, host)
  local made = require("raft.machine.sandbox").new(host)
  semantics.apply(made, loader.origin.semantics)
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

---@param reserved string[] names of methods, from bindings/machine/methods.h
local function check_instance(path, instance, tostring, reserved)
  if type(instance) ~= "table" then
    refuse("machine: ", path, ": expected new() to return a table, got ",
      tostring(instance))
  end
  for _, name in ipairs(reserved) do
    local method = instance[name]
    if type(method) ~= "function" and (method ~= nil or name == "apply") then
      refuse("machine: ", path, ": expected a method '", name, "', got ",
        tostring(method))
    end
  end
end

---@return boolean has_ticks
local function check_ticks(path, instance, tostring)
  if instance.on_tick == nil and instance.next_tick == nil then
    return false
  end
  for _, name in ipairs { "on_tick", "next_tick" } do
    if type(instance[name]) ~= "function" then
      refuse("machine: ", path, ": expected both on_tick and next_tick to be",
        " methods, but ", name, " is ", tostring(instance[name]))
    end
  end
  return true
end

-- Returns a stand-in machine with which luaraft lint generates test commands.
-- Its apply returns the command that class.commands(random) produces.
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
---@field machine string? a module name or the path of a Lua file
---@field code raft.machine.Code? code from the log, to run instead of 'machine'
---@field number integer? the version number of 'code'
---@field is_repair boolean? the file 'machine' replaces the sources in 'code'
---@field options any? passed to the machine's new()
---@field sandbox boolean false: this member may run code without the sandbox
---@field semantics integer? sandbox revision for 'machine' (semantics.lua)
---@field unversioned boolean? use the raft.kv that belongs to 'semantics'
---@field counted boolean? a hook counts the machine's Lua instructions
---@field unsteady integer? seed for machine/nondeterminism.lua, in simulations
---@field commands boolean? opens the machine's command generator, for lint
---@field describes boolean? only Opened.code is needed, so new() is not called

---@class raft.machine.Opened
---@field instance table
---@field new fun(): table makes another instance
---@field error_text fun(value: any): string converts a raised value to text
---@field sources string the source files as one string, which members hash
---@field code string? the loaded files as an encoded raft.machine.Code
---@field renewed string? 'code' with the newest raft.kv and sandbox revision
---@field sandbox boolean
---@field label string the field 'version' of the machine's table, encoded
---@field has_files boolean the machine keeps its state in files of its own
---@field has_migrate boolean
---@field has_signals boolean the machine has semantics 3
---@field has_ticks boolean

-- Runs the machine's main file and returns the table that the file returns.
---@param host table
---@param options raft.machine.Options
---@return table class
---@return raft.machine.Loader
local function load_class(host, options)
  local templates = package.path
  name_modules()
  if not options.number and not options.machine then
    host.lacks("machine: expected a file, because the log has no version yet")
  end
  local origin = options.number and code.from_version(host, options, templates)
    or code.from_files(options, templates)
  local loader = { host = host, origin = origin, sources = {},
    templates = templates, is_stored = options.number ~= nil }
  if options.unsteady then
    require("raft.machine.nondeterminism").collect(options.unsteady)
  end
  if origin.sandbox then
    prepare_sandbox(loader, host)
  else
    prepare_plain(loader, options)
  end
  local class = load_source(loader, "", assert(origin.read ""))(
    origin.module or origin.sandbox and origin.name or origin.path)
  check(origin.path, class, loader.tostring)
  loader.frozen = true
  return class, loader
end

--- Loads a machine and makes its first instance; called from C.
---@param host table functions from bindings/machine/host.c
---@param options raft.machine.Options
---@return raft.machine.Opened
function machine.open(host, options)
  if options.counted and jit then
    jit.off() -- compiled code does not call the hook that counts instructions
    jit.flush()
  end
  local class, loader = load_class(host, options)
  local plain = not loader.origin.sandbox and require "raft.machine.plain"
  local opened = { sandbox = not plain, sources = all_sources(
    plain and { [""] = loader.sources[""] } or loader.sources) }
  local is_value, label = host.encode(rawget(class, "version"))
  opened.label = is_value and label or select(2, host.encode(nil))
  local given = options.options
  if options.code and plain then
    given = plain.merged_options(class, options.code.options, given)
  elseif options.code then
    given = options.code.options
  else
    local shared = given
    if plain then
      plain.add_late_sources(loader)
      shared = plain.shared_options(class, given)
    end
    opened.code = code.describe(loader, shared)
    opened.renewed = options.unversioned
      and code.describe(loader, shared, true) or nil
  end
  if options.commands or options.describes then
    class = generator_of(class)
  end
  -- Without a sandbox new() also gets a function that halts the member.
  function opened.new()
    local instance = class.new(given, plain and host.halt or nil)
    check_instance(loader.origin.path, instance, loader.tostring, host.reserved)
    return instance
  end
  function opened.error_text(value)
    local result = machine_error.text(value, loader.tostring)
    return result
  end
  opened.instance = opened.new()
  opened.has_files = plain and opened.instance.opened ~= nil
  opened.has_migrate = (options.number or 1) > 1
    and type(opened.instance.migrate) == "function"
  opened.has_signals = loader.origin.semantics >= 3
  opened.has_ticks = opened.has_signals
    and check_ticks(loader.origin.path, opened.instance, loader.tostring)
  return opened
end

return machine
