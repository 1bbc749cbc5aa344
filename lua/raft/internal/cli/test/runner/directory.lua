-- SPDX-License-Identifier: MIT
--
-- directory.lua - a directory as an argument of luaraft test. It is a project
-- of its own, or stands for the tests that this project has in it.

local core = require "raft.core"
local jobs = require "raft.internal.cli.test.sim.jobs"
local json = require "raft.internal.support.json"
local project = require "raft.internal.cli.test.runner.project"
local shell = require "raft.internal.support.shell"
local untested = require "raft.internal.cli.test.runner.untested"

local directory = {}

local OF_PROJECT = { spec = true, test = true, tests = true, scenarios = true,
  src = true, lua = true }

local function absolute(path)
  local _, found = shell.finish("CDPATH= cd -- %s; pwd -P", path)
  return (found:gsub("/?$", "/", 1))
end

-- Returns "spec/" for "./spec", and "" for a directory outside this one.
local function prefix_of(path)
  local here, there = absolute ".", absolute(path)
  return there:sub(1, #here) == here and there:sub(#here + 1) or ""
end

-- "shop" names the module shop.lua, also beside a directory with its parts.
local function is_directory(path)
  return core.file_look(path .. "/.") and not core.file_look(path .. ".lua")
end

---@param path string
---@return boolean?
function directory.is_project(path)
  return is_directory(path) and not OF_PROJECT[prefix_of(path):match "[^/]*"]
end

--- Runs luaraft test in the directory that the command line names.
---@param args table the parsed command line
---@return integer exit_code
function directory.enter(args)
  local function from_here(path)
    if path and path ~= "-" and path:find "^[^/]" then
      return absolute "." .. path
    end
    return path
  end
  local words, options = jobs.command(), args.machine_options
  words[#words], words.dir = from_here(words[#words]), args.files[1]
  table.insert(words, "test")
  for flag, value in pairs { json = args.json, verbose = args.verbose,
    time = args.time, seed = args.seed, jobs = args.jobs,
    view = from_here(args.view), junit = from_here(args.junit),
    ["upgrade-from"] = from_here(args.upgrade_from),
    variables = args.variables and args.variables.text,
    ["machine-options"] = options and json.encode(options.value) } do
    local is_bare = value == true or value == ""
    table.insert(words, "--" .. flag .. (is_bare and "" or "=" .. value))
  end
  for _, rename in ipairs(args.rename or {}) do
    table.insert(words, "--rename=" .. rename.text)
  end
  core.sim_interrupt(true, true)
  local process = assert(core.process_start(words))
  local how, code, is_signalled
  while not how do
    if core.sim_interrupted() and not is_signalled then
      is_signalled = true
      process:signal "INT"
    end
    how, code = process:ended(100000)
  end
  core.sim_interrupt(false)
  return how == "exit" and code or 2
end

--- Like project.find, but a path may be a directory of this project.
---@param paths string[]
---@param options any for the machines
---@return table<string, raft.cli.test.File[]>
function directory.find(paths, options)
  local files, prefixes = {}, {}
  for _, path in ipairs(paths) do
    if is_directory(path) then
      table.insert(prefixes, prefix_of(path))
    else
      table.insert(files, path)
    end
  end
  local inventory = { kept = {}, specs = {}, machines = {}, scenarios = {},
    untested = {} }
  if files[1] or not prefixes[1] then
    inventory = project.find(files, options)
  end
  for _, prefix in ipairs(prefixes) do
    local all, names = project.find({}, options), {}
    for _, part in ipairs { "machines", "kept", "scenarios", "untested" } do
      for _, file in ipairs(all[part]) do
        if file.path:sub(1, #prefix) == prefix or names[file.machine] then
          table.insert(inventory[part], file)
          names[project.name(file.path)] = part == "machines"
        end
      end
    end
    local is_run, members = prefix:find "^spec/" or prefix:find "^tests?/", {}
    for _, file in ipairs(all.specs) do
      if file.path:sub(1, #prefix) == prefix and is_run then
        table.insert(members, file.path)
      elseif file.path:sub(1, #prefix) == prefix then
        table.insert(inventory.untested, untested.entry(file.path, "a spec"))
      end
    end
    if is_run then
      table.insert(inventory.specs,
        { path = prefix:sub(1, -2), members = members })
    end
  end
  return inventory
end

return directory
