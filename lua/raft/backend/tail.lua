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

local function find_line(log, accepts)
  for part, ending in read_more(log):gmatch "([^\r\n]*)([\r\n]*)" do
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

---@class ProcessLog
---@field id integer of the process
---@field path string
---@field skips string? a pattern for lines that are in the trace already

--- Begins to follow logs at their current ends.
---@param sources ProcessLog[]
---@param accepts fun(line: string, id: integer): any
---@return fun(): string?, integer? poll returns the first accepted line and its
--- process, once there is one
function tail.follow(sources, accepts)
  local logs = {}
  for i, source in ipairs(sources) do
    logs[i] = { id = source.id, path = source.path, skips = source.skips,
      offset = size_of(source.path), rest = "" }
  end
  return function()
    for _, log in ipairs(logs) do
      local line = find_line(log, accepts)
      if line then
        return line, log.id
      end
    end
  end
end

return tail
