-- SPDX-License-Identifier: MIT
--
-- log.lua - formats the log records of a member as lines of text or JSON.
--
-- Each line begins with the wall time in UTC, so that the logs of several
-- members can be merged by sorting.

local core = require "raft.core"

local log = {}

local POLL_MS = 50
-- How long a process that should end waits, in all, for a full stderr.
local PATIENCE_MS = 500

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

--- Wraps a function that writes short texts to stderr. If nobody reads stderr,
--- the result waits, as 'write' would. But once a signal has asked the node to
--- stop, or it has stopped, texts are dropped, so that the process can end.
---@param write fun(text: string)
---@param has_stopped fun(): boolean
---@return fun(text: string)
function log.unblocked(write, has_stopped)
  local left_ms = PATIENCE_MS
  return function (text)
    repeat
      local is_ready, is_signalled =
        core.await_stderr(math.min(POLL_MS, left_ms))
      if is_ready then
        return write(text)
      elseif left_ms > 0 and (is_signalled or has_stopped()) then
        left_ms = left_ms - POLL_MS
      end
    until left_ms == 0
  end
end

return log
