-- SPDX-License-Identifier: MIT
--
-- planted.lua - returns each entry's index. An environment variable makes the
-- result of command 200 wrong. The machine needs sandbox = false.

local Planted = {}
Planted.__index = Planted

local is_wrong = os.getenv("RAFT_SPEC_PLANTED") == "1"

function Planted.new()
  return setmetatable({}, Planted)
end

function Planted:apply(command, entry) -- luacheck: no self
  return command == 200 and is_wrong and -entry.index or entry.index
end

return Planted
