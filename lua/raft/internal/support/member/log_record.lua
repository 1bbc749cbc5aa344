-- SPDX-License-Identifier: MIT
--
-- log_record.lua - makes a record for on_log, like those of a member's C code.

local core = require "raft.core"
local json = require "raft.internal.support.json"

local log_record = {}

---@param level string
---@param status { id: integer, term: integer }
---@param kind string
---@param text string
---@return raft.node.Record
function log_record.new(level, status, kind, text)
  local record = { time = core.now(), level = level, member = status.id,
    group = 0, term = status.term, kind = kind, text = text }
  record.json = json.encode(record)
  record.wall, record.fields = core.wall(), { text = text }
  record.text = record.kind .. " " .. text
  return record
end

---@param status { id: integer, term: integer }
---@param kind string
---@param text string
---@return raft.node.Record
function log_record.warning(status, kind, text)
  return log_record.new("warn", status, kind, text)
end

return log_record
