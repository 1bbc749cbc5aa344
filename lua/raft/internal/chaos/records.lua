-- SPDX-License-Identifier: MIT
--
-- records.lua - collects the trace logs of all member processes into one list.
--
-- This module reads the logs while the members write them. The list also has a
-- record for each injected fault, as a simulated trace does. The records are
-- numbered from 1, and only the newest stay in memory. Older records are read
-- from the logs again if a report needs them. While reading, this module checks
-- that no two members lead in one term (Paper 5.2).

local json = require "raft.internal.support.json"

---@class RecordsOptions
---@field member_count integer
---@field wall integer the wall clock when the run began
---@field keep integer how many records are kept
---@field path (fun(id: integer): string)? returns the path of a member's trace
--- log
---@field on_record fun(record: table)?

---@class Records: RecordsOptions
---@field files table<integer, file*> open logs, by member
---@field list table<integer, table> the records from 'first' to 'last'
---@field first integer
---@field last integer
---@field notes table[]
---@field leaders table
---@field elections integer
---@field violation table? see SimResult
local Records = {}
Records.__index = Records

local LINE = "^(%d+)\t(%d+)\t(%d+)\t([^\t]*)\t(.*)$"

local chaos_records = { LINE = LINE }

--- Creates an empty list of trace records.
---@param options RecordsOptions
---@return Records
function chaos_records.new(options)
  return setmetatable({
    member_count = options.member_count, wall = options.wall,
    keep = options.keep,
    path = options.path, on_record = options.on_record, files = {}, rests = {},
    list = {}, notes = {},
    first = 1, last = 0, leaders = {}, elections = 0,
  }, Records)
end

-- ---- reading --------------------------------------------------------------

local function add(self, record)
  self.last = self.last + 1
  self.list[self.last] = record
  if self.last - self.first >= self.keep then
    self.list[self.first] = nil
    self.first = self.first + 1
  end
end

--- Adds a trace record for an injected fault: note(time, "sim.kill", 2).
---@param time integer
---@param kind string
---@param member integer? the affected member; default: 0, for no member
---@param fields table?
function Records:note(time, kind, member, fields)
  local parts = { kind }
  for name, value in pairs(fields or {}) do
    parts[#parts + 1] = ("%s=%s"):format(name, tostring(value))
  end
  table.sort(parts, function(a, b)
    return a == kind or b ~= kind and a < b
  end)
  local record = { time = time, member = member or 0, term = 0,
    text = table.concat(parts, " "), kind = kind, fields = fields or {} }
  self.notes[#self.notes + 1] = record
  add(self, record)
end

local function see_leader(self, record)
  local term, member = record.term, record.member
  if record.text:find("^raft%.role ") and record.text:find(" to=leader ") then
    local other = self.leaders[term]
    if other and other ~= member and not self.violation then
      self.violation = { name = "election safety", time = record.time,
        text = ("members %d and %d both lead in term %.0f"):format(other,
          member, term) }
    end
    self.elections = self.elections + (other and 0 or 1)
    self.leaders[term] = member
  end
end

-- Converts a line of a member's trace log to a record. Returns nil if the line
-- is not a record.
local function record_of(self, line)
  local wall, member, term, text, rest = line:match(LINE)
  return wall and { member = tonumber(member), term = tonumber(term),
    time = math.max(tonumber(wall) - self.wall, 0), text = text,
    json = rest }
end

local function take_line(self, line)
  local record = record_of(self, line)
  if not record then
    return
  end
  local text = record.text
  if text:find("^chaos%.") then
    record.time = nil
  else
    add(self, record)
    see_leader(self, record)
  end
  self.on_record(record)
end

-- Reads the lines appended to a member's trace log since the last call.
local function read_log(self, id)
  local file = self.files[id]
  if not file then
    file = io.open(self.path(id), "rb")
    self.files[id] = file or nil
  end
  local text = file and file:read("*a")
  if not file or not text or text == "" then
    return
  end
  text = (self.rests[id] or "") .. text
  local at = 1
  while true do
    local stop = text:find("\n", at, true)
    if not stop then
      break
    end
    take_line(self, text:sub(at, stop - 1))
    at = stop + 1
  end
  self.rests[id] = text:sub(at)
  file:seek("cur", 0) -- clears the end-of-file state
end

--- Reads the lines appended to the members' trace logs since the last call.
---@param id integer? reads only this member's log; nil: all logs
function Records:read(id)
  for one = id or 1, id or self.member_count do
    read_log(self, one)
  end
end

function Records:close()
  for id = 1, self.member_count do
    if self.files[id] then
      self.files[id]:close()
      self.files[id] = nil
    end
  end
end

-- ---- looking up records ---------------------------------------------------

--- Returns the sequence numbers of the oldest and the newest trace record in
--- memory.
---@return integer first
---@return integer last
function Records:span()
  return self.first, self.last
end

--- Returns the text, time, member and term of a trace record, or nil if the
-- record is not in memory.
---@param place integer number of the record
function Records:at(place)
  local record = self.list[place]
  if record then
    return record.text, record.time, record.member, record.term
  end
end

local HEAD = '"kind":"([^"]+)","level":"([^"]+)","fields":{(.*)}}$'
local WORDS = { ["true"] = true, ["false"] = false }

-- Decodes the JSON of a record. core/base/trace.c nests nothing inside
-- 'fields', so Lua patterns can parse a record that has no backslash escapes.
-- That is ten times as fast as json.decode.
local function decode(text)
  local kind, level, body = text:match(HEAD)
  if not kind or body:find("\\", 1, true) then
    local ok, value = json.decode(text)
    return ok and value or nil
  end
  local fields = {}
  for name, value in body:gmatch('"([%w_]+)":"([^"]*)"') do
    fields[name] = value
  end
  for name, value in body:gmatch('"([%w_]+)":([%w.-]+)') do
    fields[name] = tonumber(value) or WORDS[value]
  end
  return { kind = kind, level = level, fields = fields }
end

local function decoded(record, number)
  local copy = { number = number, time = record.time, member = record.member,
    term = record.term, kind = record.kind, level = "warn",
    fields = record.fields }
  if record.json then
    local value = decode(record.json)
    if not value then
      return nil
    end
    copy.kind, copy.level = value.kind, value.level
    copy.fields = value.fields or {}
  end
  return copy
end

--- Returns a record with its kind and fields, or nil if it is not in memory.
---@param place integer number of the record
---@return table?
function Records:get(place)
  return self.list[place] and decoded(self.list[place], place)
end

local function by_time(list)
  local records = {}
  for place, record in ipairs(list) do
    record.place = place
  end
  table.sort(list, function(a, b)
    return a.time < b.time or a.time == b.time and a.place < b.place
  end)
  for _, record in ipairs(list) do
    records[#records + 1] = decoded(record, #records + 1)
  end
  return records
end

--- Returns the latest trace records, sorted by time.
---@param most integer the maximum number of records
---@return table[] records in the format that lua/raft/trace.lua describes
---@return number since no record after this time is missing from the list
function Records:merged(most)
  local list = {}
  for place = math.max(self.first, self.last - most + 1), self.last do
    list[#list + 1] = self.list[place]
  end
  local since = #list < self.last and list[1].time or -math.huge
  return by_time(list), since
end

local function add_around(self, list, id, from, to)
  local file = io.open(self.path(id), "rb")
  for line in file and file:lines() or function() end do
    local time = (tonumber(line:match("^%d+")) or 0) - self.wall
    if time >= from and time <= to then
      local record = record_of(self, line)
      if record and not record.text:find("^chaos%.") then
        list[#list + 1] = record
      end
    end
  end
  if file then
    file:close()
  end
end

--- Returns all trace records between two times, sorted by time. They are read
--- from the members' files, because they may no longer be in memory.
---@param from integer microseconds
---@param to integer microseconds
---@return table[]
function Records:around(from, to)
  local list = {}
  for _, record in ipairs(self.notes) do
    if record.time >= from and record.time <= to then
      list[#list + 1] = record
    end
  end
  for id = 1, self.member_count do
    add_around(self, list, id, from, to)
  end
  return by_time(list)
end

return chaos_records
