-- SPDX-License-Identifier: MIT
--
-- log.lua - formats the log records of a member as lines of text or JSON.
--
-- Each line begins with the wall time in UTC, so that the logs of several
-- members can be merged by sorting.

local log = {}

-- Formats a record's wall time, for example "2026-01-01T00:00:00.123456Z".
local function time_text(record)
  local seconds = math.floor(record.wall / 1e6)
  local rest = record.wall - seconds * 1e6
  return os.date("!%Y-%m-%dT%H:%M:%S", seconds) .. (".%06dZ"):format(rest)
end

--- Formats a record as text: "2026-01-01T00:00:00.123456Z info  member 1 term 2
-- raft.role from=…"
---@param record raft.node.Record
---@return string
function log.text(record)
  return ("%s %-5s member %.0f term %.0f  %s"):format(time_text(record),
    record.level, record.member, record.term, record.text)
end

--- Formats a record as JSON:
-- '{"wall":"2026-01-01T00:00:00.123456Z","time":7,"member":1,…}'
---@param record raft.node.Record
---@return string
function log.json(record)
  return ('{"wall":"%s",%s'):format(time_text(record), record.json:sub(2))
end

--- Makes a function for the option on_log of raft.node that writes lines.
---@param form string "text" or "json"
---@param write fun(line: string)
---@return fun(record: raft.node.Record)
function log.writer(form, write)
  local format = form == "json" and log.json or log.text
  return function (record)
    write(format(record) .. "\n")
  end
end

return log
