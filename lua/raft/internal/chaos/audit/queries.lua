-- SPDX-License-Identifier: MIT
--
-- queries.lua - repeats the clients' queries, which no log holds, on the
-- watched machine. They reach the replaying process through a file.
--
-- Only its time places a query among the entries, so it may meet another
-- state than on the member. Then the member's answer decides about Lua errors.

local log_replay = require "raft.internal.member.log_replay"
local version = require "raft.internal.member.upgrade.version"
local warnings = require "raft.internal.member.watcher.warnings"

---@class AuditQuery
---@field value any
---@field client string?
---@field time integer the wall clock when its answer came
---@field failure string? the error with which the member answered

---@class AuditQueries
---@field file file*
---@field ahead file* the same file, read without regard to time
---@field samples table see Queries:sample; a list, and a set of keys
---@field corrections table[] notes, whose counts may be negative
---@field has_succeeded table<string, true> handlers that failed only here
local Queries = {}
Queries.__index = Queries

local SAMPLES_MAX = 32

---@param file file* unbuffered
---@param query AuditQuery
function Queries.write(file, query)
  local bytes = version.encode(query)
  assert(file:write(#bytes .. "\n" .. bytes))
end

---@param path string
---@return AuditQueries
function Queries.open(path)
  return setmetatable({ file = assert(io.open(path, "rb")), corrections = {},
    ahead = assert(io.open(path, "rb")), samples = {}, has_succeeded = {} },
    Queries)
end

-- A query that is later, or only partly written, stays in the file.
local function take_before(file, time)
  local start = file:seek()
  local query = version.decode(file:read(tonumber(file:read() or "") or 0))
  if query.time and query.time <= time then
    return query
  end
  file:seek("set", start)
end

-- A Lua error begins with its position. The key is that of Watcher:warn.
local function correct(self, failure, count)
  local file, line, text = tostring(failure):match "^([^\n:]+%.lua):(%d+): (.*)"
  if file then
    warnings.merge(self.corrections, { { kind = "error", count = count,
      key = ("error %s:%s "):format(file, line), file = file,
      line = tonumber(line), text = "Lua error in a query: " .. text } })
  end
end

--- Asks the queries that were answered up to a time.
---@param replayer raft.log_replay.Replayer
---@param time number
function Queries:ask(replayer, time)
  for query in function() return take_before(self.file, time) end do
    local status, answer = replayer.machine:query(query.value,
      { index = replayer.index, time = query.time, client = query.client })
    local failure = log_replay.need(status, answer) ~= "ok" and answer or nil
    if failure ~= query.failure then
      correct(self, query.failure, 1)
      correct(self, failure, -1)
      if not query.failure and type(query.value) == "table" then
        self.has_succeeded[tostring(query.value[1])] = true
      end
    end
  end
end

--- Returns the first distinct queries that members have answered so far, even
--- if the replay has not reached their time.
---@return AuditQuery[]
function Queries:sample()
  local samples = self.samples
  while #samples < SAMPLES_MAX do
    local query = take_before(self.ahead, math.huge)
    if not query then
      break
    end
    local key = version.encode { value = query.value, by = query.client }
    if not (query.failure or samples[key]) then
      samples[#samples + 1], samples[key] = query, true
    end
  end
  return samples
end

--- Returns the notes with the outcomes that the members' answers had.
---@param notes table[] are changed
---@return table[]
function Queries:corrected(notes)
  local list = {}
  for _, note in ipairs(warnings.merge(notes, self.corrections)) do
    if note.noun == "query" and self.has_succeeded[note.name] then
      note.outcome = "ok"
    end
    if note.kind ~= "error" or note.count > 0 then
      list[#list + 1] = note
    end
  end
  return list
end

return Queries
