-- SPDX-License-Identifier: MIT
--
-- script.lua - recognizes a script in a place where scenarios are expected.
--
-- A scenario may use all of luaraft, so loading a script as one would let it
-- write to clusters and files.

local guard = require "raft.machine.guard"
local limits = require "raft.support.user_code.limits"
local outline = require "raft.cli.test.test.outline"
local scenario_file = require "raft.scenario.file"
local set_of = require("raft.support.list").set_of
local source = require "raft.support.user_code.source"
local words = require "raft.cli.test.test.words"

local script = {}

-- These name both the fields of raft, and the modules below it.
local WITH_IO = set_of("admin backup cert chaos cli client core history init"
  .. " inspect join lint move node plain recover report state support trace")
local FOR_SCENARIOS = set_of "drive lab maelstrom scenario"

--- Returns whether a file uses luaraft's I/O, and makes no scenario. It is
--- loaded as a scenario would be, but with stubs for that I/O.
---@param path string
---@return boolean
function script.is(path)
  local text = source.read(path) or ""
  local env = scenario_file.environment(path:match "^.*/" or "./")
  local require_real, has_io, has_scenario = env.require, false, false
  local function stub_for(name)
    has_io = has_io or WITH_IO[name] ~= nil
    has_scenario = has_scenario or FOR_SCENARIOS[name] ~= nil
    return (WITH_IO[name] or FOR_SCENARIOS[name]) and outline.stub {}
  end
  local raft = setmetatable({}, { __index = function(_, name)
    return stub_for(name) or require_real("raft")[name]
  end })
  function env.require(name)
    return name == "raft" and raft or stub_for(name:match "^raft%.([^.]*)")
      or require_real(name)
  end
  local chunk = guard.compile(text, "@" .. path, env)
  if chunk then
    limits.call(limits.LIMITS.run, "@" .. path, chunk)
  end
  return has_io and not has_scenario and not words.hints(text).scenario
end

return script
