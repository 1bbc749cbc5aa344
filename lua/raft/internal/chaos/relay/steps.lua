-- SPDX-License-Identifier: MIT
--
-- steps.lua - finds the steps of a job in the packets of an application, and
-- blocks a link at a step that a tour has not tested yet.
--
-- A step is a request or its answer. Requests differ by their words, since
-- numbers and keys change from job to job. Only words that were frequent in the
-- first jobs count, which leaves out names and other random text. Requests
-- without words, as with TLS, differ by their size. What a host also sends and
-- receives while the application is idle, such as a poll, is no step.
--
-- A link is blocked only when a host takes a step for the second time. So the
-- host is working off its backlog, and the handshakes of a start do not count.
-- If a job sends a request N times, later rounds block it at the third time,
-- and so on up to N + 1.

---@alias StepKind
---| "request"
---| "answer"
---| "delivery" # a poll has got another answer than in the idle application
---| "passed" # an answer that has gone on; it blocks nothing

---@class Steps
---@field tell fun(line: string)
---@field round string? numbers the lines that 'tell' gets; nil: no tour runs
---@field is_idle boolean? the application has no work now
---@field is_armed boolean? a step may block its link
---@field is_repeating boolean? also at its further occurrences in a job
---@field sample { jobs: number, counts: table<string, integer> } a round
--- without faults
---@field words table<string, integer> how often each came in the first jobs
---@field knows_words boolean? these jobs are over
---@field idle table<string, true> the requests and answers without work
---@field traps table<string, string> by caller and callee: the kinds of steps
---@field counts table<string, integer> of this round, by link and step
---@field tested table<string, integer> how often each step has been chosen
---@field last string? the latest of these
---@field blocked { from: integer?, to: integer? }?
local Steps = {}
Steps.__index = Steps

local steps = {}

local HEAD_BYTES = 256 -- later bytes are data, and tell no request from another
local FULL_BYTES = 1400 -- the next packet continues one of this size
local PASSED_TRIES = 3 -- a fault may come too late after a passed answer
local REPEATS_MAX = 5 -- more requests of one kind are probably a loop
local WORD_MIN = 3 -- a word that the first jobs use less often is data
local SIZE_MAX = 128 -- a longer answer may grow with each job

---@param tell fun(line: string) gets "uses|works|repeats ROUND CALLER
--- CALLEE" once in a round, and "step ROUND CALLER CALLEE KIND"
--- with 1 if a job is in progress there, or else 0, and the request's words
---@return Steps
function steps.new(tell)
  return setmetatable({ tell = tell, idle = {}, traps = {}, counts = {},
    tested = {}, words = {}, sample = { jobs = 1, counts = {} } }, Steps)
end

--- Carries out one order:
--- * "round NUMBER" ends all traps, and unblocks the link;
--- * "trap CALLER CALLEE KINDS" chooses steps of a link for this round;
--- * "jobs NUMBER" makes this round the sample;
--- * "armed 0|1", "repeating 0|1" and "idle 0|1" set these fields;
--- * "forget all|last" lets tested steps block a link again.
---@param line string
function Steps:order(line)
  local verb, rest = line:match "^(%S+) (.*)$"
  if verb == "round" then
    self.round, self.traps, self.counts, self.blocked = rest, {}, {}, nil
  elseif verb == "trap" then
    local link, kinds = rest:match "^(%d+ %d+) (.*)$"
    self.traps[link] = kinds
  elseif verb == "jobs" then
    self.sample = { jobs = assert(tonumber(rest)), counts = self.counts }
  elseif line == "idle 1" then
    self.is_idle, self.knows_words, self.idle = true, true, {}
  elseif verb ~= "forget" then
    self["is_" .. verb] = rest == "1"
  elseif rest == "all" then
    self.tested, self.last = {}, nil
  elseif self.last then
    self.tested[self.last] = self.tested[self.last] - 1
  end
end

-- Returns the words and the size of a packet, both without HTTP headers. A word
-- counts once, however long a list is. Hexadecimal digits are no word.
local function read_packet(self, payload)
  local words, text = " ", payload:gsub("\r\n[%w-]+: [^\r]*", "")
  for word in text:sub(1, HEAD_BYTES):gmatch "%f[%w]%a%a%a+%f[%W]" do
    if not self.knows_words then
      self.words[word] = (self.words[word] or 0) + 1
    end
    if (self.words[word] or 0) >= WORD_MIN and word:find "%X"
       and not words:find(" " .. word .. " ", 1, true) then
      words = words .. word .. " "
    end
  end
  return words, words == " " and #text or math.min(#text, SIZE_MAX)
end

local function is_idle(self, key)
  self.idle[key] = self.idle[key] or self.is_idle or nil
  return self.idle[key]
end

-- Returns the name and kind of a step, and whether only a job takes it. A poll
-- may use a request that jobs use too, such as COMMIT. So an idle request is a
-- step if it follows one of a job.
local function classify(self, link, caller, is_request, payload)
  local words, size = read_packet(self, payload)
  if is_request then
    local previous = caller.is_working and caller.request
    caller.request = words == " " and tostring(size) or words
    caller.is_working = not is_idle(self, link .. ">" .. caller.request)
    caller.step = caller.is_working and caller.request
      or previous and previous .. ">" .. caller.request
    return caller.step, "request", caller.is_working
  end
  local request = caller.request or ""
  if not (caller.is_working
          or is_idle(self, link .. ">" .. request .. "<" .. size .. words)) then
    return request, "delivery", true
  end
  return caller.step, "answer", caller.is_working
end

local function count(self, key)
  self.counts[key] = (self.counts[key] or 0) + 1
  return self.counts[key]
end

local function tell_once(self, verb, link)
  if count(self, verb .. link) == 1 then
    self.tell(("%s %s %s"):format(verb, self.round, link))
  end
end

-- Returns how often a job takes a step, over all trapped links.
local function times_in_job(self, name)
  local sum = 0
  for link in pairs(self.traps) do
    local key = link .. ">" .. name
    if not self.idle[key] then
      sum = sum + (self.sample.counts[key] or 0)
    end
  end
  return math.min(math.floor(sum / self.sample.jobs + 0.5), REPEATS_MAX)
end

-- Counts an occurrence of a trapped step, and returns whether to test it.
local function is_due(self, link, kind, name)
  local tries = kind == "passed" and PASSED_TRIES or 1
  local covered = math.floor((self.tested[kind .. name] or 0) / tries)
  if covered > 0 and covered >= times_in_job(self, name) then
    return false
  elseif covered > 0 and not self.is_repeating then
    tell_once(self, "repeats", link)
    return false
  end
  return count(self, link .. kind .. name) >= covered + 2
end

--- Looks at a packet, and returns whether it may go on.
---@param from integer
---@param to integer
---@param caller ConnectionEnd? the end that has opened the packet's connection
---@param payload string
---@return boolean
function Steps:admit(from, to, caller, payload)
  if self.blocked then
    return self.blocked.from ~= from or self.blocked.to ~= to
  elseif not caller or payload == "" then
    return true
  end
  local is_continued = caller.full_from == from
  caller.full_from = #payload >= FULL_BYTES and from
  if is_continued then
    return true
  end
  local link = ("%d %d"):format(caller.host, caller.peer)
  local previous = caller.request or ""
  local name, kind, has_job = classify(self, link, caller, caller.host == from,
    payload)
  tell_once(self, "uses", link)
  if kind == "request" then -- for the sample, under both names that it may get
    count(self, link .. ">" .. caller.request)
    count(self, link .. ">" .. previous .. ">" .. caller.request)
  end
  if has_job then
    tell_once(self, "works", link)
  end
  local kinds = name and self.is_armed and self.traps[link] or ""
  if kinds == "passed" and kind ~= "request" then
    kind = kinds
  end
  local step = kinds:find(kind, 1, true) and kind .. name
  if not (step and is_due(self, link, kind, name)) then
    return true
  end
  self.tested[step], self.last = (self.tested[step] or 0) + 1, step
  self.blocked = kind == "passed" and {} or { from = from, to = to }
  self.tell(("step %s %s %s %d%s"):format(self.round, link, kind,
    has_job and 1 or 0, (caller.request or ""):match "^[%a ]*"))
  return kind == "passed"
end

return steps
