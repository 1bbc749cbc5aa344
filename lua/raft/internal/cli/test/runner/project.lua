-- SPDX-License-Identifier: MIT
--
-- project.lua - finds the files of luaraft test, and keeps new failures where
-- it will find them.

local core = require "raft.core"
local file_tree = require "raft.internal.support.file_tree"
local input = require "raft.internal.support.input"
local kind = require "raft.internal.harness.scenario.kind"
local machines = require "raft.internal.cli.test.runner.machines"
local ordered = require "raft.ordered"
local outline = require "raft.internal.cli.test.runner.outline"
local output = require "raft.internal.support.output"
local scenario = require "raft.scenario"
local scenario_file = require "raft.internal.harness.scenario.file"
local script = require "raft.internal.cli.test.runner.script"
local source = require "raft.internal.support.user_code.source"
local subject = require "raft.machine.subject"
local untested = require "raft.internal.cli.test.runner.untested"
local words = require "raft.internal.cli.test.runner.words"

local project = {}

---@class raft.cli.test.File
---@field path string
---@field is_spec boolean?
---@field options table? of a scenario that loads
---@field machine_options any? of a machine
---@field machine string? of a kept failure: the name of its machine's file
---@field verdict string? it cannot run: "skipped" or "error"
---@field text string? why
---@field command string? would test a file that is not tested
---@field is_unloaded boolean? an untested machine that does not load, and that
--- no test runs without the sandbox
---@field members string[]? the specs in this directory

local DEPTH_MAX = 9 -- of directories
local LARGE = 1024 * 1024 -- bytes, above which data is too slow to load
local PARTS = { "kept", "specs", "machines", "scenarios", "untested" }
local FIXTURE = "%f[%w]fixtures?/"
local SCRIPT = "it makes no scenario, and may write to clusters or files"
local FOREIGN = { lua_modules = true, node_modules = true }
local FOR_TESTS = { scenarios = true, spec = true, test = true, tests = true }

-- 'above' has the directories that are being listed: a link may lead upwards.
local function list_lua(dir, depth, paths, above)
  local names = core.file_list(dir .. ".") or {}
  local identity = select(2, core.file_look(dir .. ".")) or dir
  above[identity] = true
  table.sort(names)
  for _, name in ipairs(names) do
    local path = dir .. name
    local what, target = core.file_look(path)
    local top = path:match "^[^/]*"
    local is_lost = not what -- a broken link to a test is reported
      and (top == "scenarios" or name:find "_spec%.lua$")
    if (what == "file" or is_lost) and name:find "^[^.].*%.lua$" then
      table.insert(paths, path)
    elseif what == "directory" and name:find "^[^.]" and depth > 0
       and not (FOREIGN[name] or above[target])
       and (FOR_TESTS[top] or not core.file_look(path .. "/.git")) then
      list_lua(path .. "/", depth - 1, paths, above)
    end
  end
  above[identity] = nil
  return paths
end

--- Returns "shop" for "src/shop.lua". Saved files begin with that name.
---@param path string
---@return string
function project.name(path)
  return (path:match "[^/]*$":gsub("%.lua$", ""))
end

-- Adds a spec or a scenario. Otherwise returns false, and any module it is.
local function add_test(inventory, path)
  local name = project.name(path)
  if name:find "_spec[-%d]*$" then
    local machine = name:match "^(.*)_found_spec"
    table.insert(machine and inventory.kept or inventory.specs,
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
  table.insert(is_kept and inventory.kept or inventory.scenarios, { path = path,
    options = own, machine = loaded.is_partial and project.name(own.machine) })
  return true
end

---@param path string
---@return boolean
local function is_in_nested_repository(path)
  for dir_end = 1, #path do
    local dir = path:sub(1, dir_end)
    if dir:find "/$" and core.file_look(dir .. ".git") then
      return true
    end
  end
  return false
end

-- Says why a scenario must not run, and which command would run it.
local function obstacle_of(file, top, named, has_specs)
  local is_usual = top == "scenarios" or top == "spec"
  if file.is_real and top ~= "spec" then
    return "it needs real processes", "luaraft chaos %s"
  elseif top and not FOR_TESTS[top] then
    return "a scenario in another directory"
  elseif not is_usual and is_in_nested_repository(file.path) then
    return "a scenario of another repository"
  elseif file.path:find(FIXTURE) and (has_specs or not is_usual) then
    return "a fixture"
  elseif top ~= "spec" and named[file.path] then
    return "a spec names it"
  end
  ---@type any
  local loaded = (file.is_scenario or is_usual and not file.needs_host)
    and scenario_file.load(file.path)
  if not scenario.is(loaded) then -- in the top directory, sim reports the error
    return (top or file.needs_host or not file.is_scenario)
      and "it does not load as a scenario"
  end
  local own = loaded.options
  if not top and (loaded.is_partial or own.schedule or own.of
     or file.is_maelstrom or loaded.driven and loaded.driven.seed) then
    return "a saved run"
  end
end

-- Adds a scenario. Returns any other file, since it may be a machine.
local function add_scenario(inventory, path, named)
  local top, text = path:match "^(.-)/", source.read(path) or ""
  if #text > LARGE and words.is_data(text) then
    return nil
  elseif top ~= "scenarios" or path:find(FIXTURE) then
    local file = outline.of(path, text) --[[@as raft.cli.test.Candidate]]
    if not machines.is_scenario(file) then
      return file
    end
    local why, command = obstacle_of(file, top, named,
      inventory.specs[1] ~= nil)
    if why then
      return table.insert(inventory.untested,
        untested.entry(path, why, command))
    end
  else
    local verdict = script.verdict(path)
    if verdict then
      return table.insert(inventory.scenarios, { path = path, text = SCRIPT,
        verdict = verdict })
    end
  end
  local is_test, module = add_test(inventory, path)
  if is_test then
    return nil
  elseif kind.of(path) == "machine" and not machines.start_problem(path) then
    table.insert(inventory.untested, untested.entry(path, "it is no scenario"))
  else -- sim says why a file does not load
    table.insert(inventory.scenarios, { path = path, text = "it is no scenario",
      verdict = (module or kind.of(path)) and "skipped" or nil })
  end
end

-- Adds the specs and scenarios of the project, and returns its other files.
local function add_tests(inventory, paths)
  local rest, others, named = {}, {}, {}
  for _, path in ipairs(paths) do
    local top = path:match "^(.-)/"
    if not path:find "_spec[-%d]*%.lua$" then
      table.insert(rest, path)
    elseif top ~= "scenarios" and not core.file_look(path) then
      table.insert(inventory.untested, untested.entry(path, "a broken link"))
    elseif top == "spec" or top == "scenarios"
       or path:find "_spec%.lua$" and (not top or FOR_TESTS[top]) then
      add_test(inventory, path)
      words.add_names(named, source.read(path) or "")
    else
      table.insert(inventory.untested,
        untested.entry(path, "not where luaraft test looks for specs"))
    end
  end
  for _, path in ipairs(rest) do
    others[#others + 1] = add_scenario(inventory, path, named)
  end
  for _, file in ipairs(inventory.scenarios) do
    words.add_names(named, source.read(file.path) or "")
  end
  for _, file in ipairs(others) do
    local module = file.path:gsub("^src/", ""):gsub("^lua/", "")
      :gsub("%.lua$", ""):gsub("/init$", ""):gsub("/", ".")
    file.named = named[file.path] or named[module]
    file.is_fixture = FOR_TESTS[file.path:match "^(.-)/"]
      or file.path:find(FIXTURE) ~= nil
  end
  return others
end

local function add_named(inventory, path, options)
  local machine, file = subject.find(path)
  local what, loaded = kind.of(machine and file or path, true, machine)
  if what == "options" then
    return table.insert(inventory.scenarios, { path = path })
  end
  local problem = not what and loaded
    or machines.start_problem(machine or path, options)
  table.insert(inventory.machines, { path = path, machine_options = options,
    verdict = problem and "error", text = problem })
end

--- Sorts files into the parts of the test. A machine brings its kept failures.
---@param paths string[] none: all of the current directory
---@param options any for the machines
---@return table<string, raft.cli.test.File[]> found kept, specs, machines,
--- scenarios and untested
function project.find(paths, options)
  local all, inventory = {}, {}
  for _, part in ipairs(PARTS) do
    all[part], inventory[part] = {}, {}
  end
  if not paths[1] then
    machines.add(all, add_tests(all, list_lua("", DEPTH_MAX, {}, {})), options)
    return all
  end
  add_tests(all, list_lua("", 0, {}, {}))
  for dir in ordered.pairs(FOR_TESTS) do
    add_tests(all, list_lua(dir .. "/", DEPTH_MAX, {}, {}))
  end
  for _, path in ipairs(paths) do
    if not project.name(path):find "_spec[-%d]*$" and script.verdict(path) then
      table.insert(inventory.scenarios, { path = path, text = SCRIPT,
        verdict = "error" })
    elseif not add_test(inventory, path) then
      add_named(inventory, path, options)
      for _, file in ipairs(all.kept) do
        if file.machine == project.name(path) then
          table.insert(inventory.kept, file)
        end
      end
    end
  end
  return inventory
end

--- Moves a failure that sim or lint has saved to scenarios/ or spec/.
---@param path string
---@param comment string? lines for the top of a file that it moves
---@return string? kept its new path
---@return string? message
function project.keep(path, comment)
  local dir = path:find "%-small[-%d]*%.lua$" and "scenarios" or "spec"
  local text, message = input.read(path)
  if not text or path:find "^spec/" then
    return text and path, message
  end
  -- A scenario names other files relative to its own directory.
  for _, key in ipairs { "machine", "of", "upgrade_from" } do
    text = text:gsub("(\n  " .. key .. ' = ")([^/"][^"]*%.lua",)', "%1../%2")
  end
  file_tree.make(dir) -- writing reports a failure
  local kept, why = output.create(dir .. "/" .. path,
    (comment or "") .. text)
  if kept then
    os.remove(path)
  end
  return kept, why
end

return project
