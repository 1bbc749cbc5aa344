-- SPDX-License-Identifier: MIT
--
-- watched.lua - a watched machine for specs, without a cluster.

local warnings = require "raft.internal.member.watcher.warnings"
local workshop = require "spec.support.workshop"

local Watched = {}
Watched.__index = Watched

local watched = {}

--- Returns the source of a service S. Its body begins on line 1.
function watched.service(body)
  return 'local service = require "raft.service" local S = service.new() '
    .. body .. "\nreturn S"
end

function watched.open(source, options)
  local handle = assert(workshop.open(source, options))
  handle:watch()
  return setmetatable({ handle = handle, index = 0 }, Watched)
end

function Watched:apply(entry)
  self.index = self.index + 1
  entry.index, entry.time = self.index, 1000000 * self.index
  return assert(self.handle:apply { entry })[1]
end

function Watched:propose(...)
  return self:apply { command = { ... } }
end

--- Starts the timers that were set, and lets a minute pass.
function Watched:wait()
  self:apply { elapsed = 0 }
  self:apply { elapsed = 60000000 }
end

function Watched:warnings()
  return warnings.of(self.handle:notes())
end

function Watched:remarks()
  return warnings.remarks(self.handle:notes())
end

--- Returns each warning as "LINE: text xCOUNT".
function Watched:lines()
  local lines = {}
  for i, warning in ipairs(self:warnings()) do
    lines[i] = ("%d: %s x%d"):format(warning.line, warning.text, warning.count)
  end
  return lines
end

--- Returns the text about a broken invariant, without its file.
function Watched:broken()
  local text = self.handle:broken()
  return text and (text:gsub("^[^:]*:", ""))
end

return watched
