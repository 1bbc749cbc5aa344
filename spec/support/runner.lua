-- SPDX-License-Identifier: MIT
--
-- runner.lua - runs specs where busted does not start: on Lua 5.5, and in the
-- small systems of scripts/platforms. It needs only luassert, which is pure
-- Lua.
--
--   lua spec/support/runner.lua [--exclude-tags=A,B] [--tags=A,B] FILE...
--
-- Each file gets its own globals and freshly loaded modules, as with busted.
-- Pending specs and the counts are printed as by scripts/lib/suite/handler.lua.

local luassert = require "luassert"

local counts = { passed = 0, failed = 0, pending = 0 }
local PENDING = {} -- raised by pending() within a spec
local FOREIGN = " cqueues lfs luasql luv socket ssl "
local tags, paths = {}, {}
local file -- the path of the current one
local block, cleanup -- the current describe(); the function from finally()

for _, word in ipairs(arg) do
  local option, list = word:match "^%-%-([%a-]*tags)=(.*)"
  if option then
    tags[option] = list
  else
    paths[#paths + 1] = word
  end
end

local function has_tag(name, list)
  for tag in list:gmatch "[^,]+" do
    if name:find("#" .. tag .. "%f[%W]") then
      return true
    end
  end
  return false
end

local function is_chosen(name)
  return not has_tag(name, tags["exclude-tags"] or "")
    and (not tags.tags or has_tag(name, tags.tags))
end

-- Whether a spec has failed for lack of a C module of another project.
local function lacks_module(problem)
  local name = problem:match "module '(%a+)[%w.]*' not found"
  return name and FOREIGN:find(" " .. name .. " ")
end

local function count_pending(name)
  counts.pending = counts.pending + 1
  print(("pending: %s: %s"):format(file, name))
end

-- Calls fn, and counts and prints its failure. Returns whether fn returned.
local function try(name, fn)
  local ok, problem = xpcall(fn, function(raised)
    return raised == PENDING and raised or debug.traceback(tostring(raised), 2)
  end)
  if problem == PENDING or not ok and lacks_module(problem) then
    count_pending(name)
  elseif not ok then
    counts.failed = counts.failed + 1
    print(("FAILED %s\n%s\n"):format(name, problem))
    io.stdout:flush()
  end
  return ok
end

local function try_all(name, list)
  for _, fn in ipairs(list) do
    if not try(name, fn) then
      return false
    end
  end
  return true
end

-- Runs the hooks that come before a spec, from the outermost block inwards.
local function enter(at, kind)
  if not at then
    return true
  elseif not enter(at.parent, kind) then
    return false
  elseif kind == "before_each" then
    return try_all(at.name, at.before_each)
  elseif at.is_set_up == nil then
    at.is_set_up = try_all(at.name, at.lazy_setup)
  end
  return at.is_set_up
end

local function run_spec(at, name, fn)
  if not enter(at, "lazy_setup") then
    return
  elseif enter(at, "before_each") then
    cleanup = nil
    local ok = try(name, fn)
    if (not cleanup or try(name, cleanup)) and ok then
      counts.passed = counts.passed + 1
    end
  end
  while at do
    try_all(name, at.after_each)
    at = at.parent
  end
end

local HOOKS = { "setup", "lazy_setup", "before_each", "after_each", "teardown",
  "lazy_teardown" }

-- Runs 'declare', and then the specs and blocks that it has declared.
local function run_block(parent, name, declare)
  local own = { parent = parent, name = name, items = {} }
  for _, kind in ipairs(HOOKS) do
    own[kind] = {}
  end
  block = own
  local ok = try(name, declare)
  block = nil
  for _, item in ipairs(ok and try_all(name, own.setup) and own.items or {}) do
    item()
  end
  try_all(name, own.is_set_up ~= nil and own.lazy_teardown or {})
  try_all(name, own.teardown)
end

local function declaration(run, is_wanted)
  return function(name, fn)
    local at, whole = block, block.name .. " " .. name
    at.items[#at.items + 1] = is_wanted(whole) and function()
      run(at, whole, fn)
    end or nil
  end
end

local GLOBALS = {
  assert = luassert,
  mock = require "luassert.mock", spy = require "luassert.spy",
  stub = require "luassert.stub",
  it = declaration(run_spec, is_chosen),
  describe = declaration(run_block, function(name)
    return not has_tag(name, tags["exclude-tags"] or "")
  end),
  finally = function(fn)
    cleanup = fn
  end,
  pending = function(name)
    if not block then
      error(PENDING)
    elseif is_chosen(block.name .. " " .. name) then
      count_pending(name)
    end
  end,
}
for _, kind in ipairs(HOOKS) do
  GLOBALS[kind] = function(fn)
    table.insert(block[kind], fn)
  end
end

-- Returns a function that gives the table its present contents again.
local function remember(t)
  local saved = {}
  for key, value in pairs(t) do
    saved[key] = value
  end
  return function()
    for key in pairs(t) do
      t[key] = saved[key]
    end
  end
end

for _, path in ipairs(paths) do
  file = path
  local restore_globals, restore_modules = remember(_G),
    remember(package.loaded)
  run_block(nil, path, function()
    local env = setmetatable({}, { __newindex = _G,
      __index = function(_, name)
        return GLOBALS[name] or _G[name]
      end })
    local chunk = assert(loadfile(path, "t", env))
    local setfenv = rawget(_G, "setfenv")
    return (setfenv and setfenv(chunk, env) or chunk)()
  end)
  restore_globals()
  restore_modules()
  print(("%s: %d passed so far"):format(path, counts.passed))
  io.stdout:flush()
end

print(("specs: %d passed, %d failed, %d pending"):format(counts.passed,
  counts.failed, counts.pending))
os.exit(counts.failed == 0 and counts.passed > 0 and 0 or 1)
