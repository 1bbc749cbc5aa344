-- SPDX-License-Identifier: MIT
--
-- caller.lua - an unsandboxed machine that tries to call its own cluster as a
-- client, and returns the outcome of that attempt.

local Caller = {}
Caller.__index = Caller

function Caller.new()
  return setmetatable({}, Caller)
end

function Caller:apply(address) -- luacheck: ignore 212
  local _, message = pcall(require("raft").client, { address })
  return message
end

function Caller:snapshot() -- luacheck: ignore 212
  return 0
end

function Caller:restore() -- luacheck: ignore 212
end

return Caller
