-- SPDX-License-Identifier: MIT
--
-- file.lua - reads and writes histories. core/history/reader.h describes the
-- file formats.

local core = require "raft.core"
local ignored_fields = require "raft.internal.checker.history.ignored_fields"
local edn = require "raft.internal.checker.history.edn"
local elle = require "raft.internal.checker.history.elle"
local guess = require "raft.internal.checker.history.guess"
local json = require "raft.internal.support.json"
local messages = require "raft.internal.support.messages"
local output = require "raft.internal.support.output"
local recorded = require "raft.internal.checker.history.recorded"

local file = {}

local NEMESIS = "nemesis" -- Jepsen's process name for fault events
local CHUNK = 2 ^ 18 -- bytes that are read at a time
local REGISTERS = { register = true, ["cas-register"] = true }

-- ---- reading --------------------------------------------------------------

-- Feeds a file to the C parser 'record' in chunks. Returns true, or nil, a
-- message and a code.
local function feed(record, path, handle, progress)
  local done = 0
  repeat
    local chunk, problem = handle:read(CHUNK)
    if problem then
      return nil, ("%s: %s"):format(path, problem), "io"
    end
    local ok, message, code, line = record:feed(chunk)
    if not ok then
      return nil, code == "malformed" and ("%s:%d: %s"):format(path, line,
        message) or ("%s: %s"):format(path, message), code
    end
    done = done + (chunk and #chunk or 0)
    progress(done)
  until not chunk
  return true
end

-- Adds a warning if the timestamps of a history go backwards, which happens
-- when the files of several clients were concatenated.
local function note_times(self, path, record)
  local counts = record:counts()
  if not counts.is_far then
    self.has_two_orders = counts.back_us and counts.can_sort
    return
  end
  local place = ("%s:%d: the times go back by %.6g s"):format(path,
    counts.back_line, counts.back_us / 1e6)
  self.notes = { counts.is_sorted
    and place .. ": the events were sorted by their times"
    or place .. " and cannot be sorted: the order of the file counts. If files"
      .. " of several clients were joined, each event needs a time, and each"
      .. " client processes of its own" }
end

--- Reads a history; see history.read.
---@param path string "-": the standard input
---@param options { bytes: integer?, progress: function?, order: string?,
--- may_lack_calls: boolean? }? 'bytes' limits the memory used; 'progress' is
--- called with the number of bytes read so far; 'may_lack_calls' accepts a file
--- of completions alone, and puts an invocation right before each
---@return History?
---@return string? message
---@return string? code
function file.read(path, options)
  options = options or {}
  if options.order and options.order ~= "time" and options.order ~= "file" then
    error("history.read: expected an order, time or file, got "
      .. messages.describe(options.order), 2)
  end
  local handle, message = io.stdin, nil ---@type file*?, string?
  if path ~= "-" then
    handle, message = io.open(path, "rb")
  end
  if not handle then
    return nil, message, "io"
  end
  local record = core.history(options.bytes or (2 ^ 53), options.may_lack_calls,
    options.order)
  local ok, code
  ok, message, code = feed(record, path, handle,
    options.progress or function () end)
  if handle ~= io.stdin then
    handle:close()
  end
  if not ok then
    record:close()
    return nil, message, code
  end
  local ignored, doubt, number = ignored_fields.examine(record)
  if not ignored then
    record:close()
    return nil, ("%s:%d: %s"):format(path, number, doubt), "malformed"
  elseif options.order == "time" and not record:counts().is_sorted then
    record:close()
    return nil, path .. ": expected times to sort by, got an event without a"
      .. " time, or a process whose times go back", "malformed"
  end
  local self = recorded.new(record)
  self.ignored = ignored
  self.model, message, number = guess.model(record)
  if number then
    self.no_model = ("%s:%d: %s"):format(path, self:operation(number).line,
      message)
  end
  if REGISTERS[self.model] and record:begins_with_zero() then
    self.initial = 0
  end
  self.was_sorted = record:counts().is_sorted
  if not options.order then
    note_times(self, path, record)
  end
  return self
end

-- ---- writing --------------------------------------------------------------

local function json_line(event)
  return json.encode {
    process = event.process, type = event.type, f = event.f,
    key = event.key, value = event.value, time = event.time,
    age = event.age, reason = event.reason, node = event.member,
  }
end

local function edn_line(event)
  local process = event.process == NEMESIS and ":nemesis"
    or edn.write(event.process)
  local parts = { ":process " .. process,
    ":type :" .. event.type, ":f " .. edn.name(event.f) }
  if event.key ~= nil then
    parts[#parts + 1] = ":key " .. edn.write(event.key)
  end
  parts[#parts + 1] = ":value " .. edn.write(event.value)
  if event.time then
    parts[#parts + 1] = (":time %.0f"):format(event.time * 1000)
  end
  if event.age then
    parts[#parts + 1] = (":age %.0f"):format(event.age * 1000)
  end
  if event.member then
    parts[#parts + 1] = ":node " .. edn.write(event.member)
  end
  if event.reason then
    parts[#parts + 1] = ":error " .. edn.write(event.reason)
  end
  return "{" .. table.concat(parts, ", ") .. "}"
end

local FORMS = { jsonl = json_line, edn = edn_line }

-- Returns the clients' 'events' merged with a start and a stop event for each
-- fault. 'bands' lists the faults with their time spans (nemesis.bands).
local function with_bands(events, bands)
  local list = {}
  local function put(event, time)
    list[#list + 1] = { event = event, time = time or 0, order = #list }
  end
  local latest = 0
  for _, event in ipairs(events) do
    -- Sort each event by the highest time so far, so that the clients' events
    -- keep their order even if their times go backwards.
    latest = math.max(latest, event.time or 0)
    put(event, latest)
  end
  for _, band in ipairs(bands) do
    for _, word in ipairs { "start", "stop" } do
      local time = word == "start" and band.from or band.to
      put({ process = NEMESIS, type = "info", value = band.targets,
        f = word .. "-" .. band.name:gsub(" ", "-"), time = time }, time)
    end
  end
  table.sort(list, function(a, b)
    return a.time < b.time or a.time == b.time and a.order < b.order
  end)
  for i, item in ipairs(list) do
    list[i] = item.event
  end
  return list
end

-- Returns an iterator over the lines of a history's file. Elle reads only
-- transactions, so their files have no faults.
local function lines_of(self, form, bands)
  local line, events, at = FORMS[form], self:events(), 0
  if form == "edn" and elle.accepts(self) then
    line = elle.writer(self)
  elseif bands then
    events = with_bands(events, bands)
  end
  return function ()
    at = at + 1
    return events[at] and line(events[at], at) .. "\n"
  end
end

--- Returns what history:write would write.
---@param self History
---@param form string
---@return string
function file.text(self, form)
  local lines = {}
  for line in lines_of(self, form) do
    lines[#lines + 1] = line
  end
  return table.concat(lines)
end

--- Writes a history; see history:write.
---@param self History
---@param path string
---@param form string
---@param bands table[]? the faults to include, each with its time span
---@return true? ok
---@return string? message
---@return string? code
function file.write(self, path, form, bands)
  if not FORMS[form] then
    error("history:write: expected a form, jsonl or edn, got "
      .. messages.describe(form), 3)
  end
  local ok, message = output.write(path, "history", lines_of(self, form, bands))
  if not ok then
    return nil, message, "io"
  end
  return true
end

return file
