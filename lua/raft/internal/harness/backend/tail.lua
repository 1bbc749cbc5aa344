-- SPDX-License-Identifier: MIT
--
-- tail.lua - follows what processes print, for code that waits for a line.
--
-- The report skips the lines of a process that prints too much, so this module
-- reads the log files by itself. It keeps no file open, because the coroutine
-- that waits may be stopped at any time.

local tail = {}

local READ_BYTES = 256 * 1024 -- from one log at a time, so that clients go on
local LINE_BYTES = 64 * 1024 -- the rest of a line is ignored

local function size_of(path)
  local file = io.open(path, "rb")
  if not file then
    return 0
  end
  local size = file:seek "end"
  file:close()
  return size
end

local function read_more(log)
  local file = io.open(log.path, "rb")
  if not file then
    return ""
  end
  if file:seek "end" < log.offset then -- it was truncated
    log.offset, log.rest = 0, ""
  end
  local count = math.min(file:seek() - log.offset, READ_BYTES)
  file:seek("set", log.offset)
  local bytes = file:read(count) or ""
  file:close()
  log.offset = log.offset + #bytes
  return bytes
end

local function find_line(log, bytes, accepts)
  for part, ending in bytes:gmatch "([^\r\n]*)([\r\n]*)" do
    log.rest = (log.rest .. part):sub(1, LINE_BYTES)
    if ending ~= "" then
      local line = log.rest:gsub("\27%[[%d;]*[mK]", "") -- colours
      log.rest = ""
      local is_skipped = log.skips and line:find(log.skips)
      if not is_skipped and accepts(line, log.id) then
        return line
      end
    end
  end
end

-- Reads up to the present end of a log, which also ends its last line.
local function find_in_rest(log, accepts)
  for _ = log.offset, size_of(log.path), READ_BYTES do
    local line = find_line(log, read_more(log), accepts)
    if line then
      return line
    end
  end
  if log.rest ~= "" then
    return find_line(log, "\n", accepts)
  end
end

---@class ProcessLog
---@field id integer of the process
---@field path string
---@field skips string? a pattern for lines that are in the trace already

--- Begins to follow logs at their current ends.
---@param sources ProcessLog[]
---@param accepts fun(line: string, id: integer): any
---@return fun(is_last: boolean?): string?, integer? poll returns the first
--- accepted line and its process, once there is one. The last call reads all
--- that is left
function tail.follow(sources, accepts)
  local logs = {}
  for i, source in ipairs(sources) do
    logs[i] = { id = source.id, path = source.path, skips = source.skips,
      offset = size_of(source.path), rest = "" }
  end
  return function(is_last)
    for _, log in ipairs(logs) do
      local line = find_line(log, read_more(log), accepts)
      if is_last and not line then
        line = find_in_rest(log, accepts)
      end
      if line then
        return line, log.id
      end
    end
  end
end

return tail
