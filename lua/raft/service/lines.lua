-- SPDX-License-Identifier: MIT
--
-- lines.lua - the commands that wait at a service, in order of arrival.
--
-- There is one line for each name of a command and topic. A waiter is known by
-- its ticket, a text that sorts by arrival.

local ordered = require "raft.ordered"
local values = require "raft.service.values"

local lines = {}

---@class raft.service.Lines
---@field commands table<string, table> by line and ticket
---@field tickets table<string, string> the line of each ticket
---@field topics table<string, integer> how many wait for each topic
---@field counted integer the latest ticket that 'topics' includes
---@field count integer
---@field last integer the number of the latest ticket

---@return raft.service.Lines
function lines.new()
  return { commands = ordered.compact {}, tickets = ordered.compact {},
    topics = ordered.compact {}, counted = 0, count = 0, last = 0 }
end

--- Returns the name of a line. No such name begins with another one.
---@param verb string the name of a command
---@param topic string
---@return string
function lines.name(verb, topic)
  return #verb .. " " .. #topic .. " " .. verb .. topic
end

--- Returns the topic in the name of a line.
---@param line string
---@return string
function lines.topic(line)
  return line:sub(#line + 1 - tonumber(line:match "^%d+ (%d+)"))
end

local function count_topic(self, line, change)
  local topic = lines.topic(line)
  local count = (self.topics[topic] or 0) + change
  self.topics[topic] = count > 0 and count or nil
end

--- Counts the waiters by topic if an earlier library has added some, because it
-- does not count them. An upgrade may go back to such a library, and on again.
---@param self raft.service.Lines
function lines.update(self)
  if self.counted ~= self.last then
    self.topics, self.counted = ordered.compact {}, self.last
    for _, line in pairs(self.tickets) do
      count_topic(self, line, 1)
    end
  end
end

--- Returns the first waiter of a line.
---@param self raft.service.Lines
---@param line string
---@return string? ticket
---@return any command
function lines.first(self, line)
  if self.count > 0 then
    local key, command = values.first(self.commands, line)
    return key and key:sub(#line + 1), command
  end
end

--- Adds a waiter. Tickets follow the time, so that one from before a restore
-- does not stand for a new waiter.
---@param self raft.service.Lines
---@param line string
---@param command table
---@param time integer
---@return string ticket
function lines.join(self, line, command, time)
  self.last = math.max(self.last + 1, time)
  local ticket = values.sortable(self.last)
  self.commands[line .. ticket], self.tickets[ticket] = command, line
  self.count, self.counted = self.count + 1, self.last
  count_topic(self, line, 1)
  return ticket
end

--- Removes a waiter.
---@param self raft.service.Lines
---@param ticket string
---@return string? line nil: there was no such waiter
function lines.leave(self, ticket)
  local line = self.tickets[ticket]
  if line then
    self.commands[line .. ticket], self.tickets[ticket] = nil, nil
    self.count = self.count - 1
    count_topic(self, line, -1)
  end
  return line
end

return lines
