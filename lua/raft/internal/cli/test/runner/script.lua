-- SPDX-License-Identifier: MIT
--
-- script.lua - recognizes a script in a place where scenarios are expected.
--
-- A scenario may use all of luaraft, so loading a script as one would let it
-- write to clusters and files.

local guard = require "raft.machine.guard"
local limits = require "raft.internal.support.user_code.limits"
local outline = require "raft.internal.cli.test.runner.outline"
local scenario_file = require "raft.internal.harness.scenario.file"
local set_of = require("raft.internal.support.list").set_of
local source = require "raft.internal.support.user_code.source"
local words = require "raft.internal.cli.test.runner.words"

local script = {}

-- These name both the fields of raft, and the modules below it.
local WITH_IO = set_of("admin backup cert chaos cli client core history init"
  .. " inspect internal join lint move node plain recover report state trace")
local FOR_SCENARIOS = set_of "drive lab maelstrom scenario"

-- Returns a stand-in for a value of luaraft, which has its data, but calls
-- 'instead' in place of each of its functions.
local function disarm(value, instead)
  if type(value) == "table" then
    return setmetatable({}, { __call = instead, __index = function(_, key)
      return disarm(value[key], instead)
    end })
  end
  return type(value) == "function" and instead or value
end

--- Gives a verdict to a file that calls luaraft's I/O, and makes no scenario.
--- It is loaded as a scenario would be, but with stubs for that I/O.
---@param path string
---@return "skipped"|"error"|nil verdict "error": it may be a broken scenario;
--- nil: it is no such file
function script.verdict(path)
  local text = source.read(path) or ""
  local env = scenario_file.environment(path:match "^.*/" or "./")
  local require_real, has_io, has_scenario = env.require, false, false
  local function call_io()
    has_io = true
    return outline.stub {}
  end
  local function stand_in(name, value)
    if FOR_SCENARIOS[name] then
      has_scenario = true
      return outline.stub {}
    end
    return WITH_IO[name] and disarm(value, call_io) or value
  end
  local raft = setmetatable({}, { __index = function(_, name)
    return stand_in(name, require_real("raft")[name])
  end })
  function env.require(name)
    return name == "raft" and raft
      or stand_in(name:match "^raft%.([^.]*)", require_real(name))
  end
  local chunk = guard.compile(text, "@" .. path, env)
  local has_ended = chunk and limits.call(limits.LIMITS.run, "@" .. path, chunk)
  if has_scenario or not has_io then
    return nil
  elseif has_ended then
    return "skipped"
  end
  return not words.hints(text).scenario and "error" or nil
end

return script
