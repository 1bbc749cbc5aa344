-- SPDX-License-Identifier: MIT
--
-- A service whose calls can run away. They damage a cache and the state first.
require "raft.no_rollback" -- or the step limit would end them
local S = require("raft.service").new()

local cache = "whole"
local WAYS = {}

function WAYS.memory()
  local rows = {} -- luacheck: ignore 241
  while true do rows[#rows + 1] = { #rows } end
end

function WAYS.block()
  local a = ("x"):rep(1024):rep(3072)
  return #(a .. a .. a .. a .. a .. a .. a)
end

function WAYS.stack()
  return 1 + WAYS.stack()
end

-- ThreadSanitizer delivers signals only in calls of the C library.
function WAYS.loop()
  while true do local _ = cache .. "!" end
end

function WAYS.hidden(way)
  while true do
    pcall(coroutine.wrap(function ()
      coroutine.resume(coroutine.create(WAYS[way]))
    end))
  end
end

local function run(self, way, inner)
  cache, self.count = "half", -1
  return (WAYS[way](inner))
end

function S:init()
  self.count = 0
end

function S.command:add()
  self.count = self.count + 1
  return self.count
end

function S.command:add_soon()
  self:after("20ms", "ring")
end

function S.timer:ring()
  self.count = self.count + 1
end

function S.query:look()
  return { cache, self.count }
end

S.query.ask = run
S.command.order = run

return S
