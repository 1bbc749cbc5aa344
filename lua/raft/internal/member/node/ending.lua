-- SPDX-License-Identifier: MIT
--
-- ending.lua - stops a node's member, and remembers why it has stopped.

local callbacks = require "raft.internal.member.node.callbacks"
local peers_files = require "raft.internal.member.node.peers.files"

local ending = {}

--- Returns the error that has stopped the member, if any.
---@param self raft.Node
---@return string? message
---@return string? code
function ending.reason(self)
  if self.handle and not self.failure then
    local _, message, code = self.handle:phase()
    self.failure = message and { message = message, code = code }
    if code == "diverged" then
      self.diverged:record(message)
    end
  end
  local failure, o = self.failure or {}, self.options
  if failure.code == "removed" and o.peers then
    if self.handle and not self.is_retiring then -- the program may not close it
      self.is_retiring = true
      peers_files.begin_retiring(o.dir)
    end
    return failure.message .. "; its next start joins under a new id",
      failure.code
  elseif failure.code == "removed" and (o.join or o.replace_after) then
    return failure.message .. "; its host can join again with an empty"
      .. " directory and a new id", failure.code
  end
  return failure.message, failure.code
end

--- Returns the results of a failed request to the member.
---@param self raft.Node
---@param message string?
---@param code string?
---@return nil
---@return string? message why the member has stopped, if it has
---@return string? code
function ending.explain(self, message, code)
  local reason = ending.reason(self)
  if reason and reason ~= message then
    message = "the member has stopped: " .. reason
  end
  return nil, message, code
end

---@param self raft.Node
---@param message string
---@param code string
function ending.end_jobs(self, message, code)
  if self.asking then
    self.asking:close()
    self.asking = nil
  end
  while self.jobs[1] do
    self.jobs[1]:finish(nil, message, code)
  end
end

--- Stops the member, passes its last records to on_log and closes the node.
---@param self raft.Node
---@return true?
---@return string? message why the member had stopped before, or which operation
--- did not end in time and was abandoned
---@return string? code
function ending.close(self)
  local handle = self.handle
  if not handle then
    return true
  elseif self.detach then
    self.detach()
  end
  ending.end_jobs(self, "the node is closed", "closed")
  if not self.handle then
    return true -- a callback closed the node
  end
  handle:stop()
  callbacks.tell_leadership(self, nil)
  if not self.handle then
    return true -- on_leadership closed the node
  end
  repeat
    handle:wait()
    callbacks.take_records(self, handle)
  until not self.handle or handle:phase() == "ended"
  if not self.handle then
    return true -- on_log closed the node
  end
  callbacks.take_records(self, handle)
  local message, code = ending.reason(self)
  self.handle = nil
  handle:close()
  if code == "removed" and self.options.peers then
    peers_files.retire(self.options.dir) -- or else the next start does
  end
  if message then
    return nil, message, code
  end
  return true
end

return ending
