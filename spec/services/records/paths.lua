-- SPDX-License-Identifier: MIT
--
-- paths.lua - what specs need to compare the paths in C with those in Lua.

local Rig = require "spec.services.rig"
local assert = require "luassert"
local helper = require "spec.support.helper"
local workshop = require "spec.support.workshop"

local paths = {
  ATOMIC = 'local steps = require("raft.atomic").steps ',
  PLAIN = "local function steps() return 0 end ",
  -- Semantics 7 without its new primitives. It charges more than semantics 6
  -- does for some errors and patterns.
  IN_LUA = [[do local primitives = require "raft.records.primitives"
    primitives.compile, primitives.method, primitives.convert = nil, nil, nil
    require("raft.arguments.declared").compile = nil end ]],
}

-- The machines make their own random values, since no command could carry all.
paths.VALUES = [[
local ordered, records = require "raft.ordered", require "raft.records"
local function new_random(seed)
  return function(n)
    seed = seed * 48271 % 2147483647
    return math.floor(seed / 64) % n + 1
  end
end
local function value(R)
  local kind = R(10)
  if kind < 6 then return R(3) end
  if kind == 6 then return (R(99999) - 50000) * 2 ^ (R(200) - 90) end
  local list = kind < 9 and { "x", "y", true } or { 0, -1, 1.0, 255, 256, 65535,
    65536, -65536, 2 ^ 32, 2 ^ 52, 2 ^ 53, -2 ^ 63, 2 ^ 63, 2 ^ 64, 1e300,
    5e-324, 0.1, -1.5, 1 / 0, -1 / 0, 0 / 0, false, "", "\0", "\1\2", "é",
    "\255", ("é"):rep(16), ("\0"):rep(900), ("\0"):rep(1024), ("x"):rep(1024),
    ("x"):rep(1025), raft.null, raft.null, raft.null, {}, raft.map {},
    { 1, raft.null, { ["é"] = "ü" } }, math.maxinteger or 1,
    math.mininteger or 1 }
  return list[R(#list)]
end
local ODD = {
  function(t) t.f = print end,
  function(t) t.f = t end,
  function(t) t[true] = 1 end,
  function(t) t[1] = 2 end,
  function(t) t.f = ordered.compact { 1, 2 } end,
  function(t) t.f = ("x"):rep(530000) end,
  function(t, R) t["f" .. R(3)] = ("x"):rep(9000) end,
  function(t, R) for i = 1, 8 + R(8) do t["x" .. i] = i end end,
  function(t, R) for i = 1, 56 + R(8) do t["y" .. i] = i end end,
  function(t, R) for _ = 1, 30 + R(2) do t.f = {} t = t.f end end,
  function(t) setmetatable(t, { __index = { a = 1 } }) end,
  function(t)
    setmetatable(t, { __pairs = function() return next, { b = 7 } end })
  end,
}
local function id(R) return R(12) > 1 and R(20) or value(R) end
local function record(R, tenths)
  if R(40) == 1 then return R(2) == 1 and value(R) or nil end
  local made = { id = R(15) <= tenths and id(R) or nil }
  for _, name in ipairs { "a", "b", "c", "u", "é" } do
    if R(10) <= tenths then made[name] = value(R) end
  end
  if R(6) == 1 then ODD[R(#ODD)](made, R) end
  return made
end
]]

function paths.open(source, semantics, options)
  return Rig.of(assert(workshop.open(Rig.file_of(source),
    { semantics = semantics, options = options })))
end

-- Compares the encodings, in which a NaN equals itself.
function paths.assert_same(expected, got, case)
  local encode = require("raft.core").encode
  if select(2, encode(expected)) ~= select(2, encode(got)) then
    assert.same(expected, got, case)
    error("the encodings differ: " .. case)
  end
end

function paths.seed_of(round)
  return (helper.seed * 7919 + round * round * 104729) % 2147483646 + 1
end

return paths
