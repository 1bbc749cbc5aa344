-- SPDX-License-Identifier: MIT
--
-- trap.lua - catches the messages that a script holds, drops or watches.
--
-- A trap acts on the members' real messages, through actions of the simulator.
-- So a recorded run has these actions, and replays without the script.

local source = require "raft.internal.harness.schedule.source"
local tables = require "raft.internal.support.tables"

--- Selects messages. Any other key must equal that field of the message.
---@class LabFilter
---@field from integer|integer[]|nil the senders
---@field to integer|integer[]|nil the receivers
---@field when (fun(message: table): any)? says whether a message matches
---@field [string] any a field of the message, such as `type = "vote"`

---@class LabSent a message that has left its sender
---@field number integer counts the messages of the run
---@field time integer when it was sent, in microseconds
---@field from integer the sender
---@field to integer the receiver
---@field message table what was sent
---@field is_taken boolean? whether a trap has held or dropped it

---@class LabTrap the list of the messages that it has caught
---@field [integer] LabSent
---@field script LabScript
---@field kind "hold"|"drop"|"watch"
---@field filter LabFilter
---@field next integer the number of the first message that it has not seen
---@field is_stopped boolean?
local Trap = {}
Trap.__index = Trap

local HELD_US = 3600 * 1000000 -- longer than any run

local function is_among(id, wanted)
  if type(wanted) ~= "table" then
    return wanted == nil or wanted == id
  end
  return tables.contains(wanted, id)
end

local function matches(filter, sent)
  for key, wanted in pairs(filter) do
    if key == "from" or key == "to" then
      if not is_among(sent[key], wanted) then
        return false
      end
    elseif key ~= "when" and sent.message[key] ~= wanted then
      return false
    end
  end
  return not filter.when or filter.when(sent.message)
end

local function describe(filter)
  local fields = tables.copy(filter)
  fields.when = nil
  return source.value(fields) .. (filter.when and " and 'when'" or "")
end

local function catch(self, sent)
  local handle = self.script.handle
  self[#self + 1] = sent
  if self.kind == "hold" then
    sent.is_taken = true
    handle:delay_message(sent.number, HELD_US)
  elseif self.kind == "drop" then
    sent.is_taken = true
    handle:drop_message(sent.number)
  end
end

--- Looks at the messages that were sent since the last call.
function Trap:look()
  local all = self.script.sent
  while all[self.next] and not self.is_stopped do
    local sent = all[self.next]
    self.next = self.next + 1
    if (self.kind == "watch" or not sent.is_taken)
       and matches(self.filter, sent) then
      catch(self, sent)
    end
  end
end

--- Waits until the trap has caught 'count' messages, as script:await does.
---@param count integer? default: 1
---@return LabSent last the last of them
function Trap:await(count)
  self.script:await(function() return self[count or 1] end, nil,
    ("message %d of those that match %s"):format(count or 1,
      describe(self.filter)))
  return self[count or 1]
end

--- Lets later messages pass. Those that are held stay so.
function Trap:stop()
  self.is_stopped = true
end

local function pass_on(self, action, which)
  local script = self.script
  if which and not self[which] then
    self:await(which)
  end
  for i = which or 1, which or #self do
    script.handle[action](script.handle, self[i].number)
  end
  script.cluster:sleep "1ms"
end

--- Makes held messages arrive now, unless their link is cut.
---@param which integer? the Nth that was caught; default: all, in order
function Trap:deliver(which)
  pass_on(self, "deliver_message", which)
end

--- Like trap:deliver, but only a copy arrives, and the message stays held.
---@param which integer? the Nth that was caught; default: all, in order
function Trap:copy(which)
  pass_on(self, "copy_message", which)
end

local trap = {}

--- Creates a trap.
---@param script LabScript
---@param kind "hold"|"drop"|"watch"
---@param filter LabFilter
---@param since integer it also sees the messages that were sent after this time
---@return LabTrap
function trap.new(script, kind, filter, since)
  local first = #script.sent + 1
  while first > 1 and script.sent[first - 1].time > since do
    first = first - 1
  end
  return setmetatable({ script = script, kind = kind, filter = filter,
    next = first }, Trap)
end

return trap
