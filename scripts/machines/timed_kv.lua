-- SPDX-License-Identifier: MIT
--
-- timed_kv.lua - raft.kv with one more command: { "time" } returns the time of
-- its entry.

local kv = require "raft.kv"

local Timed = {}
Timed.__index = Timed

function Timed.new()
  return setmetatable({ kv = kv.new() }, Timed)
end

function Timed:apply(command, entry)
  if command[1] == "time" then
    return entry.time
  end
  return self.kv:apply(command, entry)
end

function Timed:query(query)
  return self.kv:query(query)
end

function Timed:snapshot()
  return self.kv:snapshot()
end

function Timed:restore(image)
  self.kv:restore(image)
end

return Timed
