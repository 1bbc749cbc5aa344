-- SPDX-License-Identifier: MIT
--
-- pieces.lua - a machine for tests with a state of any size, whose snapshots
-- consist of many pieces.
--
-- Commands:  { "fill", n }   adds n pieces of 64 KiB; returns their number
--            { "give", n }   returns n bytes, which the client's session keeps
-- Queries:   "count"         the number of pieces
--
-- A piece never changes, so a snapshot only has to note how many there were.

local PIECE = 64 * 1024

local Pieces = {}
Pieces.__index = Pieces

function Pieces.new()
  return setmetatable({ count = 0 }, Pieces)
end

function Pieces:apply(command)
  if command[1] == "give" then
    return ("r"):rep(command[2])
  end
  for _ = 1, command[2] do
    self.count = self.count + 1
    self[self.count] = ("%08d"):format(self.count):rep(PIECE / 8)
  end
  return self.count
end

function Pieces:query()
  return self.count
end

function Pieces:digest()
  return { self.count, self[1], self[self.count] }
end

function Pieces:snapshot()
  local count, at = self.count, 0
  return function()
    at = at + 1
    return at <= count and self[at] or nil
  end
end

function Pieces:restore(next_piece)
  local rest = ""
  for bytes in next_piece do
    rest = rest == "" and bytes or rest .. bytes
    while #rest >= PIECE do
      self.count = self.count + 1
      self[self.count] = rest:sub(1, PIECE)
      rest = rest:sub(PIECE + 1)
    end
  end
end

return Pieces
