-- SPDX-License-Identifier: MIT
--
-- callbacks.lua - calls a node's on_log and on_leadership.

local log_record = require "raft.internal.support.member.log_record"
local shield = require "raft.internal.client.common.shield"

-- Maps each log level to the bit mask of the levels that it includes.
local LEVELS = {
  none = 0, error = 1, warn = 3, info = 7, debug = 15, wire = 31,
}

local callbacks = { LEVELS = LEVELS }

--- Queues a record for on_log.
---@param self raft.Node
---@param level string
---@param kind string
---@param text string
function callbacks.log(self, level, kind, text)
  local status = self.handle:status() or { id = 0, term = 0 }
  table.insert(self.warnings, log_record.new(level, status, kind, text))
end

---@param self raft.Node
---@param kind string
---@param text string
function callbacks.warn(self, kind, text)
  callbacks.log(self, "warn", kind, text)
end

--- Passes all queued log records to on_log.
---@param self raft.Node
---@param handle raft.core.Node
function callbacks.take_records(self, handle)
  local record = handle:take() or table.remove(self.warnings, 1)
  self.has_news = self.has_news or record ~= nil
  while record do
    if self.on_log and LEVELS[record.level] <= self.levels then
      shield.outside(self.on_log, record)
      if not self.handle then
        break -- on_log closed the node
      end
    end
    record = handle:take() or table.remove(self.warnings, 1)
  end
end

-- Tells on_leadership what has changed. The status decides, not the records: a
-- full queue drops records, and those in it may be outdated.
---@param self raft.Node
---@param status table? nil: the member has stopped, or does not answer
function callbacks.tell_leadership(self, status)
  local term = status and status.role == "leader" and status.term or nil
  local lost = self.led_term ~= term and self.led_term
  if lost then
    self.led_term = nil
    shield.outside(self.on_leadership, false, lost)
  end
  if term and not self.led_term and self.handle then
    self.led_term = term
    shield.outside(self.on_leadership, true, term)
  end
end

return callbacks
