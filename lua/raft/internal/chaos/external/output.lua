-- SPDX-License-Identifier: MIT
--
-- output.lua - puts what the members of an external system print on the time
-- line of a run.
--
-- Every system writes times in its own way, or not at all, so a line gets the
-- time at which it is read here: a few milliseconds after it was written. The
-- lines go to the file all.log, together with the faults, and not into memory.
-- A member that floods its log cannot slow the run: what exceeds its allowance
-- is skipped, and remains in its own log.

local json = require "raft.internal.support.json"
local printable = require "raft.internal.support.printable"
local shorten = require "raft.internal.support.shorten"

---@class ExternalOutput
---@field path string of all.log
---@field file file*? nil: closed
---@field records Records its notes are the faults
---@field noted integer how many of the notes are in the file
---@field logs table<string, any>[] the state of each member's log
local Output = {}
Output.__index = Output

local external_output = {}

local KIND = "service.log"
local LINE_BYTES = 1000 -- the rest of a line is cut off
local READ_BYTES = 64 * 1024 -- from one member at a time
local BEHIND_BYTES = 1024 * 1024 -- with more to read, the times would be wrong
local BURST_LINES, LINES_PER_S = 2000, 200 -- the allowance of a member
local TURN_LINES = 100 -- the most at a time, so that clients need not wait
local PAUSE_US = 1000 * 1000 -- how long a member is skipped that exceeds it
local UNENDED_US = 200 * 1000 -- how long a line may wait for its line break
external_output.REPORT_LINES = 20000

-- ---- writing all.log ------------------------------------------------------

-- The columns are those of the logs of luaraft's own members.
local function write(self, record)
  self.file:write(("%.0f\t%d\t0\t%s\t%s\n"):format(
    self.records.wall + record.time, record.member, record.text,
    json.encode { kind = record.kind, fields = record.fields }))
end

local function add(self, log, now, text)
  write(self, { time = now, member = log.member, kind = KIND,
    text = KIND .. " " .. text:gsub("\t", " "), fields = { text = text } })
end

local function add_line(self, log, now, bytes)
  local kept = shorten.keep_first(bytes, LINE_BYTES)
  local text = printable.text((kept:gsub("\27%[[%d;]*[mK]", ""))) -- colours
  -- Escapes are slow to make, so binary output uses the allowance up sooner.
  log.allowance = log.allowance - 1 - math.max(#text - #kept, 0) / 30
  if text:find "%S" then
    add(self, log, now, text .. (#kept < #bytes and "…" or ""))
  end
end

-- ---- reading the members' logs --------------------------------------------

local function flush(self, log, now)
  add_line(self, log, now, log.rest)
  log.rest = ""
end

local function split(self, log, now, bytes)
  local at, least = 1, math.max(log.allowance - TURN_LINES + 1, 1)
  while log.allowance >= least do
    local stop, after = bytes:find("[\r\n]+", at)
    log.rest = (log.rest .. bytes:sub(at, (stop or 0) - 1))
      :sub(1, LINE_BYTES + 1)
    if not stop then
      return #bytes
    end
    flush(self, log, now)
    at = after + 1
  end
  return at - 1
end

local function skip(self, log, now, size)
  add(self, log, now, ("(too much output: %.0f bytes are only in"
    .. " members/%d.log)"):format(size - log.offset, log.member))
  log.offset, log.rest, log.paused_until = size, "", now + PAUSE_US
end

local function read_log(self, log, now)
  log.file = log.file or io.open(log.path, "rb")
  local size = log.file and log.file:seek "end" or 0
  log.offset = size < log.offset and 0 or log.offset -- it was truncated
  if size == log.offset then
    if log.rest ~= "" and now - log.time >= UNENDED_US then
      flush(self, log, now)
    end
    return
  end
  log.allowance = math.min(BURST_LINES,
    log.allowance + (now - log.time) * LINES_PER_S / 1e6)
  log.time = now
  if size - log.offset <= BEHIND_BYTES then
    log.file:seek("set", log.offset)
    log.offset = log.offset
      + split(self, log, now, log.file:read(READ_BYTES) or "")
  end
  if size - log.offset > (log.allowance < 1 and 0 or BEHIND_BYTES) then
    skip(self, log, now, size)
  end
end

local function write_notes(self)
  local notes = self.records.notes
  for i = self.noted + 1, #notes do
    write(self, notes[i])
  end
  self.noted = #notes
end

--- Takes over what the members have printed since the last call.
---@param now integer
function Output:read(now)
  if not self.file then
    return
  end
  write_notes(self)
  for _, log in ipairs(self.logs) do
    if now >= log.paused_until then
      read_log(self, log, now)
    end
  end
end

-- Takes over all that is left, also lines without their end.
local function drain(self, now)
  write_notes(self)
  for _, log in ipairs(self.logs) do
    for _ = 1, BEHIND_BYTES / READ_BYTES + BURST_LINES / TURN_LINES do
      local before = log.offset
      read_log(self, log, now)
      if log.offset == before or now < log.paused_until then
        break
      end
    end
    flush(self, log, now)
  end
  self.file:flush()
end

--- Lists the files that the processes print to.
---@return ProcessLog[]
function Output:sources()
  local list = {}
  for i, log in ipairs(self.logs) do
    list[i] = { id = log.member, path = log.path }
  end
  return list
end

--- Completes all.log.
---@param now integer
function Output:close(now)
  if self.file then
    drain(self, now)
    self.file:close()
    self.file = nil
  end
  for _, log in ipairs(self.logs) do
    if log.file then
      log.file:close()
    end
    log.file = nil
  end
end

-- ---- reports --------------------------------------------------------------

-- Returns the latest lines of all.log in a time window, up to 'most' of them,
-- and how many earlier ones the window has.
local function lines_between(self, from, to, most)
  local file = io.open(self.path, "rb")
  local ring, count = {}, 0
  for line in file and file:lines() or function() end do
    local wall, member, rest = line:match "^(%d+)\t(%d+)\t0\tservice%.log (.*)"
    local time = wall and tonumber(wall) - self.records.wall
    if time and time >= from and time <= to then
      ring[count % most] = { time, tonumber(member), rest:match "^[^\t]*" }
      count = count + 1
    end
  end
  if file then
    file:close()
  end
  local list = {}
  for i = math.max(count - most, 0), count - 1 do
    list[#list + 1] = ring[i % most]
  end
  return list, count - #list
end

--- Merges the members' lines into the trace records of a report.
---@param records table[] sorted by time
---@param span { now: integer, from: number, to: number, shares: integer? }
--- the time span to cover, and how many such spans share the limit of lines
---@return table[] records numbered anew
function Output:merge(records, span)
  if self.file then
    drain(self, span.now)
  end
  local lines, dropped = lines_between(self, span.from, span.to,
    math.ceil(external_output.REPORT_LINES / (span.shares or 1)))
  if dropped > 0 then
    table.insert(lines, 1, { lines[1][1], 0,
      ("(%d earlier lines are only in all.log)"):format(dropped) })
  end
  local merged, at = {}, 1
  local function take_until(time)
    while records[at] and records[at].time <= time do
      merged[#merged + 1], at = records[at], at + 1
    end
  end
  for _, line in ipairs(lines) do
    take_until(line[1])
    merged[#merged + 1] = { time = line[1], member = line[2], term = 0,
      kind = KIND, level = "info", fields = { text = line[3] } }
  end
  take_until(math.huge)
  for number, record in ipairs(merged) do
    record.number = number
  end
  return merged
end

--- Begins to follow the logs of an external system's members.
---@param dir string the directory of the run, where all.log is written
---@param members { id: integer, log: string }[]
---@param records Records
---@return ExternalOutput
function external_output.new(dir, members, records)
  local path, logs = dir .. "/all.log", {}
  for i, member in ipairs(members) do
    logs[i] = { member = member.id, path = member.log, offset = 0, rest = "",
      time = 0, paused_until = 0, allowance = BURST_LINES }
  end
  return setmetatable({ path = path, file = assert(io.open(path, "wb")),
    logs = logs, records = records, noted = 0 }, Output)
end

return external_output
