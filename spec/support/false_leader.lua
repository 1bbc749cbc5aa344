-- SPDX-License-Identifier: MIT
--
-- Sends a member of a harness what a leader that lacks committed entries would.

local canonical = require "spec.support.canonical"
local forwarded = require "spec.support.forwarded"
local harness = require "spec.support.harness"
local probe = require "raft.probe"

local SNAPSHOT = 65 -- the kind of the message

---@class FalseLeader
---@field made userdata
---@field from integer
---@field to integer
---@field term integer
local FalseLeader = {}
FalseLeader.__index = FalseLeader

---@param bytes string
function FalseLeader:post(bytes)
  self.made:post(self.from, self.to, bytes)
  self.made:settle()
end

-- Sends encoded no-ops, and reports nothing as committed.
---@param previous_index integer
---@param previous_term integer
---@param entries string[]
function FalseLeader:append(previous_index, previous_term, entries)
  local message = { kind = "append", from = self.from, to = self.to,
    term = self.term, previous_index = previous_index, commit = 0, round = 1,
    previous_term = previous_term, lease_us = 0, entry_count = #entries,
    entries = {} }
  for i = 1, #entries do
    message.entries[i] = { term = self.term, kind = "noop", size = 80 }
  end
  self:post(probe.message_encode({ kind = "message", now = 0, wall = 0,
    random = 0, message = message }, 0, entries))
end

-- Sends the sender's only snapshot, which must have one block, as that of the
-- entry with this index and term.
---@param index integer
---@param term integer
function FalseLeader:send_snapshot(index, term)
  local name = harness.snapshots(self.made, self.from)[1]
  -- Without the header and the checksum.
  local content = self.made:read(self.from, name):sub(513, -9)
  for _, data in ipairs { "", content } do -- the offer, then the block
    local fields = {}
    for i, value in ipairs { SNAPSHOT, self.term, index, term, 0, #content, 1,
      0 } do
      fields[i] = canonical.encode(value)
    end
    fields[#fields + 1] = data
    self:post(forwarded.message(0, self.from, self.to, fields))
  end
end

local false_leader = {}

-- Makes member 'to' follow member 'from' in a new term.
---@param made userdata
---@param from integer
---@param to integer
---@return FalseLeader
function false_leader.new(made, from, to)
  local self = setmetatable({ made = made, from = from, to = to,
    term = made:status(to).term + 1 }, FalseLeader)
  self:append(0, 0, {})
  return self
end

return false_leader
