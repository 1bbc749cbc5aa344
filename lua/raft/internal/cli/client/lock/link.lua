-- SPDX-License-Identifier: MIT
--
-- link.lua - messages between the two processes of luaraft lock.
--
-- A message is a word and a number:
--   signal N    to the holder: signal N was sent to luaraft alone
--   shared N    to the holder: signal N was sent to luaraft's process group
--   resume 0    to the holder: Ctrl-Z was pressed, and must stop nothing
--   started N   to the front: the command is process N
--   ended 0     to the front: what is left of the command may live on

local posix = require("raft.core").posix

---@class raft.cli.lock.Link
---@field fd integer
---@field unread string
---@field is_closed boolean whether the other process has ended
local Link = {}
Link.__index = Link

local link = {}

---@param fd integer one end of a socket pair
---@return raft.cli.lock.Link
function link.new(fd)
  return setmetatable({ fd = fd, unread = "", is_closed = false }, Link)
end

---@param word string
---@param number integer
function Link:send(word, number)
  posix.send(self.fd, ("%s %d\n"):format(word, number))
end

--- Returns the next message, if one has arrived.
---@return string? word
---@return integer? number
function Link:receive()
  local text = posix.recv(self.fd)
  self.is_closed = text == nil
  self.unread = self.unread .. (text or "")
  local word, number, rest = self.unread:match "^(%a+) (%d+)\n(.*)$"
  if word then
    self.unread = rest
    return word, math.floor(tonumber(number) or 0)
  end
end

return link
