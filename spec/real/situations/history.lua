-- SPDX-License-Identifier: MIT
--
-- history.lua - reads what a calling program prints. Each line begins with the
-- wall clock in seconds. A KIND is "write" or "read".
--
--   begin KIND NUMBER
--   ok KIND NUMBER RESULT        the job's id, or the length of the queue
--   unknown KIND NUMBER ERROR    the command may have been applied
--   failed KIND NUMBER ERROR
--   lock TOKEN SECONDS           for how long the lock is surely held
--   connect PORT                 from spec/fixture/divert.c

---@class spec.situations.Call
---@field began number
---@field ended number?
---@field outcome "ok"|"unknown"|"failed"|nil
---@field result string?
---@field acknowledged integer how many writes had succeeded when it began

---@class spec.situations.History
---@field name string
---@field overlaps boolean whether the program's calls overlap
---@field path string
---@field offset integer how much of the file has been read
---@field calls table<string, spec.situations.Call[]> by kind
---@field acknowledged integer
---@field connects { time: number, port: number }[]
---@field token number?
---@field held_until number
---@field has_lost_lock boolean?
---@field other string[] all other lines, such as those of a crash
local History = {}
History.__index = History

function History.new(name, overlaps, path)
  return setmetatable({ name = name, path = path, offset = 0, acknowledged = 0,
    calls = { write = {}, read = {} }, connects = {}, held_until = 0,
    other = {}, overlaps = overlaps }, History)
end

local function add(self, line)
  local time, event, first, second, rest =
    line:match "^([%d.]+) (%l+) (%S+) ?(%S*) ?(.*)"
  time, second = tonumber(time or ""), tonumber(second or "")
  if not time then
    table.insert(self.other, line)
  elseif event == "connect" then
    table.insert(self.connects, { time = time, port = tonumber(first) })
  elseif event == "lock" then
    self.token, self.held_until = tonumber(first), time + second
    self.has_lost_lock = self.has_lost_lock or second <= 0
  elseif event == "begin" then
    self.calls[first][second] = { began = time,
      acknowledged = self.acknowledged }
  else
    local call = self.calls[first][second]
    call.ended, call.outcome, call.result = time, event, rest
    if first == "write" and event == "ok" then
      self.acknowledged = self.acknowledged + 1
    end
  end
end

--- Reads the lines that the program has completed since the last update.
function History:update()
  local file = assert(io.open(self.path))
  file:seek("set", self.offset)
  for line in file:read "*a":gmatch "([^\n]*)\n" do
    self.offset = self.offset + #line + 1
    add(self, line)
  end
  file:close()
end

--- Returns whether 'count' calls of each kind in a row have succeeded, which
--- began after 'since'. With 'most', each took at most that many seconds.
function History:has_streak(since, count, most)
  for _, calls in pairs(self.calls) do
    local streak = 0
    for _, call in ipairs(calls) do
      if call.began > since and call.outcome == "ok"
         and call.ended - call.began <= (most or math.huge) then
        streak = streak + 1
      elseif streak < count then
        streak = 0
      end
    end
    if streak < count then
      return false
    end
  end
  return true
end

--- Returns whether all calls that began before 'time' have ended.
function History:has_ended(time)
  for _, calls in pairs(self.calls) do
    for _, call in ipairs(calls) do
      if call.began < time and not call.ended then
        return false
      end
    end
  end
  return true
end

--- Returns the longest time from 'from' to 'to' in which no call of one kind
--- has succeeded, and that kind.
function History:outage(from, to)
  local longest, its_kind = 0, nil
  for kind, calls in pairs(self.calls) do
    local times = { from, to }
    for _, call in ipairs(calls) do
      if call.outcome == "ok" and call.ended > from and call.ended < to then
        table.insert(times, call.ended)
      end
    end
    table.sort(times)
    for i = 2, #times do
      if times[i] - times[i - 1] > longest then
        longest, its_kind = times[i] - times[i - 1], kind
      end
    end
  end
  return longest, its_kind
end

--- Describes the calls that began from 'from' to 'to', and have failed.
function History:failures(from, to)
  local found = {}
  for kind, calls in pairs(self.calls) do
    for number, call in ipairs(calls) do
      if call.began > from and call.began < to and call.ended
         and call.outcome ~= "ok" then
        table.insert(found, ("%s %d: %s"):format(kind, number, call.result))
      end
    end
  end
  return found
end

--- Counts the attempts to connect from 'from' to 'to', to 'port' if given.
function History:connections(from, to, port)
  local count = 0
  for _, connect in ipairs(self.connects) do
    if connect.time > from and connect.time < to
       and connect.port == (port or connect.port) then
      count = count + 1
    end
  end
  return count
end

--- Returns what the client has said that is untrue, if anything.
---@param jobs { id: integer, value: integer }[] its queue, after its last call
---@return string?
function History:untruth(jobs)
  local ids = {}
  for _, job in ipairs(jobs) do
    if ids[job.value] then
      return ("write %d was applied twice"):format(job.value)
    end
    ids[job.value] = job.id
  end
  for number, call in ipairs(self.calls.write) do
    if call.outcome == "ok" and ids[number] ~= tonumber(call.result) then
      return ("write %d is lost, or got another's result"):format(number)
    elseif call.outcome == "failed" and ids[number] then
      return ("write %d was applied in spite of %s"):format(number, call.result)
    end
  end
  for number, call in ipairs(self.calls.read) do
    if call.outcome == "ok" and tonumber(call.result) < call.acknowledged then
      return ("read %d is stale"):format(number)
    end
  end
end

return History
