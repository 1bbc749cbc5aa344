-- SPDX-License-Identifier: MIT
--
-- project.lua - finds the files of luaraft test, and keeps new failures where
-- it will find them.

local Source = require "raft.cli.begin.dev.source"
local bare = require "raft.machine.bare"
local core = require "raft.core"
local input = require "raft.support.input"
local kind = require "raft.scenario.kind"
local ordered = require "raft.ordered"
local output = require "raft.support.output"
local scenario = require "raft.scenario"
local scenario_file = require "raft.scenario.file"
local shell = require "raft.support.shell"
local source = require "raft.support.user_code.source"
local subject = require "raft.machine.subject"

local project = {}

---@class raft.cli.test.File
---@field path string
---@field is_spec boolean?
---@field options table? of a scenario that loads
---@field machine_options any? of a machine
---@field machine string? of a kept failure: the name of its machine's file
---@field verdict string? it cannot run: "skipped" or "error"
---@field text string? why

local DEPTH_MAX = 8 -- of directories; a link may lead upwards

local function list_lua(folder, depth, paths)
  local names = core.file_list(folder .. ".") or {}
  table.sort(names)
  for _, name in ipairs(names) do
    if name:find "^[^.].*%.lua$" then
      table.insert(paths, folder .. name)
    elseif name:find "^[^.]" and depth > 0 then
      list_lua(folder .. name .. "/", depth - 1, paths)
    end
  end
  return paths
end

--- Returns "shop" for "src/shop.lua". Saved files begin with that name.
---@param path string
---@return string
function project.name(path)
  return (path:match "[^/]*$":gsub("%.lua$", ""))
end

-- Adds a spec or a scenario. Otherwise returns false, and any module it is.
local function add_test(found, path)
  local name = project.name(path)
  if name:find "_spec[-%d]*$" then
    local machine = name:match "^(.*)_found_spec"
    table.insert(machine and found.kept or found.specs,
      { path = path, is_spec = true, machine = machine })
    return true
  end
  local loaded = scenario_file.load(path)
  if not scenario.is(loaded) then
    return false, loaded
  end
  ---@cast loaded any
  local own = loaded.options
  local is_kept = loaded.is_partial or own.schedule or own.of
  table.insert(is_kept and found.kept or found.scenarios, { path = path,
    options = own, machine = loaded.is_partial and project.name(own.machine) })
  return true
end

-- A machine that does not start has no failing calls, so nothing is kept.
local function start_problem(machine, options)
  local _, message = bare.read({ machine = machine, options = options }, nil,
    function() return true end)
  return message and bare.reason(message)
end

-- Only its text tells a broken machine from a script, which must not be run.
local function is_broken(path)
  local text = input.read(path) or ""
  return not source.compile(path) or text:find "raft%.service%f[%W]"
    or text:find "function [%w_]+[.:]apply%("
end

local function add_machines(found, options)
  local machines, problems = Source.list()
  for _, path in ipairs(machines) do
    problems[path] = start_problem(path, options)
    if not problems[path] then
      table.insert(found.machines, { path = path, machine_options = options })
    end
  end
  for path, message in ordered.pairs(problems) do
    table.insert(found.machines, { path = path, verdict = is_broken(path)
      and "error" or "skipped", text = "not a working machine: " .. message })
  end
end

local function add_named(found, path, options)
  local machine, file = subject.find(path)
  local what, loaded = kind.of(machine and file or path, true, machine)
  if what == "options" then
    return table.insert(found.scenarios, { path = path })
  end
  local problem = not what and loaded or start_problem(machine or path, options)
  table.insert(found.machines, { path = path, machine_options = options,
    verdict = problem and "error", text = problem })
end

--- Sorts files into the parts of the test. A machine brings its kept failures.
---@param paths string[] none: all of the current directory
---@param options any for the machines
---@return table<"kept"|"specs"|"machines"|"scenarios", raft.cli.test.File[]>
function project.find(paths, options)
  local all = { kept = {}, specs = {}, machines = {}, scenarios = {} }
  local listed = list_lua("", 0, {})
  for _, folder in ipairs { "spec/", "test/", "tests/" } do
    list_lua(folder, DEPTH_MAX, listed)
  end
  for _, path in ipairs(listed) do
    if path:find "^spec/" or path:find "_spec%.lua$" then
      add_test(all, path)
    end
  end
  for _, path in ipairs(list_lua("scenarios/", DEPTH_MAX, {})) do
    local is_test, module = add_test(all, path)
    if not is_test then -- sim says why a file does not load
      table.insert(all.scenarios, { path = path, text = "it is no scenario",
        verdict = (module or kind.of(path)) and "skipped" or nil })
    end
  end
  if not paths[1] then
    add_machines(all, options)
    return all
  end
  local found = { kept = {}, specs = {}, machines = {}, scenarios = {} }
  for _, path in ipairs(paths) do
    if not add_test(found, path) then
      add_named(found, path, options)
      for _, file in ipairs(all.kept) do
        if file.machine == project.name(path) then
          table.insert(found.kept, file)
        end
      end
    end
  end
  return found
end

--- Moves a failure that sim or lint has saved to scenarios/ or spec/.
---@param path string
---@return string? kept its new path
---@return string? message
function project.keep(path)
  local folder = path:find "%-small[-%d]*%.lua$" and "scenarios" or "spec"
  local text, message = input.read(path)
  if not text or path:find "^spec/" then
    return text and path, message
  end
  -- A scenario names other files relative to its own directory.
  for _, key in ipairs { "machine", "of" } do
    text = text:gsub("(\n  " .. key .. ' = ")([^/"][^"]*%.lua",)', "%1../%2")
  end
  shell.finish("mkdir -p -- %s", folder) -- writing reports a failure
  local kept, why = output.create(folder .. "/" .. path, text)
  if kept then
    os.remove(path)
  end
  return kept, why
end

return project
