-- SPDX-License-Identifier: MIT
--
-- machines.lua - decides which machines of a project luaraft test runs.

local bare = require "raft.machine.bare"
local core = require "raft.core"
local ordered = require "raft.ordered"
local outline = require "raft.internal.cli.test.runner.outline"
local source = require "raft.internal.support.user_code.source"
local subject = require "raft.machine.subject"
local tables = require "raft.internal.support.tables"
local untested = require "raft.internal.cli.test.runner.untested"
local version = require "raft.internal.member.upgrade.version"
local words = require "raft.internal.cli.test.runner.words"

local machines = {}

---@class raft.cli.test.Candidate: raft.cli.test.Outline
---@field is_fixture boolean?
---@field named "sandbox"|"plain"|nil how a spec or scenario uses it
---@field loads boolean? in a machine's sandbox
---@field problem string? why it does not load or start
---@field hints raft.cli.test.Hints? once they were needed

local LOAD_INSTRUCTIONS = 10000000 -- as in sim
local SCRIPT_INSTRUCTIONS = 1000000 -- its loop may build ever longer strings
local OLD = { legacy = true, old = true, previous = true } -- in a copy's path

--- Says why a machine does not start. No call fails then, so nothing is kept.
---@param machine string
---@param options any
---@return string?
function machines.start_problem(machine, options)
  local _, message = bare.read({ machine = machine, options = options }, nil,
    function() return true end)
  return message and bare.reason(message)
end

local function hints_of(file)
  file.hints = file.hints or words.hints(file.text)
  return file.hints
end

local function hints_with_modules(file)
  local texts = {}
  for _, text in ordered.pairs(file.required) do
    table.insert(texts, text)
  end
  return words.hints(table.concat(texts, "\n") .. "\n" .. file.text)
end

local function is_service(file)
  return file.is_service or not file.has_ended and hints_of(file).service
end

-- A file is a machine if it starts as one. Hints only find a broken one.
local function is_machine(file)
  return file.loads and not file.problem or is_service(file)
    or not file.is_library and hints_of(file).plain
end

-- Returns the machine's code, or nil and why the file is none.
local function load_machine(file)
  local may_loop = not (file.has_ended or next(file.required)
    or is_machine(file))
  return bare.read({ machine = file.path, describes = true,
    instructions = may_loop and SCRIPT_INSTRUCTIONS or LOAD_INSTRUCTIONS }, nil,
    function(handle) return handle:code() end)
end

local function open(file, options)
  local code, message = load_machine(file)
  if not code then
    file.problem = bare.reason(message)
    if next(file.required) then
      -- Its modules may be what makes it a machine, also those after that one.
      local whole = file.has_ended and file
        or outline.of(file.path, file.text, true)
      if whole.is_service or whole.may_be_plain
         or file.has_broken_module and not whole.needs_host then
        file.hints = hints_with_modules(whole)
        file.is_service = whole.is_service
      end
    end
    return
  end
  file.loads, file.problem = true, machines.start_problem(file.path, options)
  for name, text in pairs(version.decode(code).sources) do
    local found = name ~= ""
      and outline.find_module({ path = file.path }, name)
    if found then
      file.required[select(2, core.file_look(found))] = text
    end
  end
end

-- In the top directory, less evidence makes a file an error.
local function is_broken_at_top(file)
  return file.problem and not file.path:find "/"
    and (not source.compile(file.path) or hints_of(file).service
      or hints_of(file).apply)
end

--- Returns whether a file is a scenario, or a broken one. A machine must not
--- pass for either, and nor must a broken machine, which is an error.
---@param file raft.cli.test.Candidate
---@return any
function machines.is_scenario(file)
  if file.has_ended then
    return file.is_scenario and (file.path:find "^spec/"
      or file.path:find "^scenarios/" or not load_machine(file))
  elseif is_service(file)
     or not file.path:find "/" and not source.compile(file.path) then
    return false
  end
  return hints_with_modules(file).scenario and not load_machine(file)
end

-- Returns 0 for the top directory, more for a less likely place of the
-- project's own machine, and nothing for other places.
local function rank_of(file)
  local _, depth = file.path:gsub("/", "")
  if file.is_fixture then
    return nil
  elseif depth == 0 or file.path:find "^src/" or file.path:find "^lua/" then
    return depth
  end
  return file.named and depth + 100
end

-- Returns "shop" for "src/old_shop-1.2.lua", and a key that is less for an
-- earlier version. A path without a version has the greatest key.
local function version_of(file)
  local name, key = "", ""
  for part in file.path:gsub("/init%.lua$", ".lua"):sub(1, -5):gmatch "[^/]+" do
    name = ""
    for word in part:gmatch "[^_. -]+" do
      local digits = OLD[word] and "0" or word:match "^v?(%d+)$"
      if digits then
        key = key .. ("0"):rep(20 - #digits) .. digits
      else
        name = name .. word
      end
    end
  end
  return name, key == "" and "9" or key
end

local function may_be_copy(file, other)
  local name, key = version_of(file)
  local other_name, other_key = version_of(other)
  return (name == other_name or name == "") and (key < other_key
    or key == other_key and rank_of(other) < rank_of(file))
end

local function is_chosen(file, all)
  local rank = rank_of(file)
  for _, other in ipairs(all) do
    if rank and rank > 0 and rank_of(other)
       and (rank_of(other) == 0 or may_be_copy(file, other)) then
      return false
    end
  end
  return rank ~= nil
end

-- The parts of a machine get its options too, unlike its other modules. A part
-- that starts without them does not explain why the machine fails to start.
local function takes_options(file, starts)
  for identity, text in pairs(file.required) do
    local hints = words.hints(text)
    if hints.options and (hints.service or hints.plain)
       and not starts[identity] then
      return true
    end
  end
  return hints_of(file).options
end

-- A correct machine may need more than its path. Returns why, and the command.
---@return string? why
---@return string? command
local function needs_of(file, options, starts)
  local is_below = file.path:find "/"
  if file.problem and file.needs_host and not file.is_service
     or is_below and file.named == "plain" then
    return "it needs more than the sandbox", "luaraft sim %s --no-sandbox"
  elseif is_below and not file.loads and file.needs_root then
    return file.problem, "git init && luaraft test %s"
  elseif file.loads and file.problem and options == nil
     and (takes_options(file, starts)
       or machines.start_problem(file.path, {}) ~= file.problem) then
    return file.problem, "luaraft test %s --machine-options JSON"
  elseif is_below and file.problem
     and not (is_service(file) or hints_of(file).commands) then
    -- Many classes that are no machines have the functions new, apply and
    -- query. They may need another Lua, or another program such as nginx.
    return file.problem
  elseif is_below and not file.problem then
    local own = subject.describe { machine = file.path }
    if own and not (own.has_commands or own.command[1]) then
      return "it has no function commands(random), so its calls are guesses"
    end
  end
end

--- Adds each machine to found.machines or found.untested.
---@param inventory table<string, raft.cli.test.File[]>
---@param candidates raft.cli.test.Candidate[]
---@param options any for the machines
function machines.add(inventory, candidates, options)
  local all, chosen, is_part, starts = {}, {}, {}, {}
  for _, file in ipairs(candidates) do
    open(file, options)
    if is_machine(file) then
      table.insert(all, file)
    end
    if file.loads and not file.problem then
      starts[select(2, core.file_look(file.path))] = true
    end
  end
  for _, file in ipairs(candidates) do
    chosen[file] = is_machine(file) and is_chosen(file, all)
    if chosen[file] or file.loads and rank_of(file) == 0 then
      tables.update(is_part, file.required)
    end
  end
  for _, file in ipairs(candidates) do
    local is_required = is_part[select(2, core.file_look(file.path))]
    local why, command
    if is_machine(file) then
      why, command = needs_of(file, options, starts)
    end
    if is_required then
      why = "another file requires it"
    elseif is_broken_at_top(file) then
      why, chosen[file] = nil, true
    elseif not chosen[file] then
      why = file.is_fixture and "a fixture"
        or "a copy, or a machine in another directory"
    end
    if why and is_machine(file) then
      local entry = untested.entry(file.path, why, command)
      entry.is_unloaded = chosen[file] and not (file.loads or is_required)
        and file.named ~= "plain"
      table.insert(inventory.untested, entry)
    elseif not why or rank_of(file) == 0 and not is_required then
      table.insert(inventory.machines, { path = file.path,
        machine_options = options,
        verdict = file.problem and (chosen[file] and "error" or "skipped"),
        text = file.problem and "not a working machine: " .. file.problem })
    end
  end
end

return machines
