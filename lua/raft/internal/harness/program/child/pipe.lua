-- SPDX-License-Identifier: MIT
--
-- pipe.lua - a child process that reads and writes lines.
--
-- No method blocks except Pipe:await, which has a deadline. Whatever goes wrong
-- with the child ends in Pipe:fail, which kills it and raises a ChildFailure.

local core = require "raft.core"
local shorten = require "raft.internal.support.shorten"

---@class ChildFailure
---@field of_child string the name of the violation
---@field text string one line
---@field stderr string? the last lines that the child wrote there
---@field is_endless boolean? true: repeating the run is slow or pointless
---@field is_timeout boolean? true: a slow host may be the cause

---@class ChildCommand
---@field [integer] string the program and its arguments
---@field dir string?
---@field environment string[]
---@field has_pipes true
---@field timeout_us integer how long the child may be silent when it must not

---@class ChildPipe
---@field command ChildCommand
---@field id integer the member
---@field process any the raft.process of bindings/system/process.c
---@field fds integer[] of stdout and, until it ends, stderr
---@field unsent { first: integer, last: integer, skip: integer }|string[]
---@field lines { first: integer, last: integer }|string[] not yet taken
---@field parts { size: integer }|string[] of a line that is not complete yet
---@field stderr string the end of all that came from there
---@field fresh integer how many bytes of it take_stderr has not returned
---@field is_silent boolean? whether it has timed out
local Pipe = {}
Pipe.__index = Pipe

local STDOUT, STDERR = 1, 2
local LINE_BYTES = 16 * 2 ^ 20
local KEPT_BYTES, SHOWN_BYTES, SHOWN_LINES = 128 * 1024, 4000, 20 -- of stderr
local EXIT_US = 1000000 -- from the end of stdout to the end of the process
local LOOK_US = 100000 -- between two looks for Ctrl-C
local RETRY_US = 1000 -- between two offers of input that did not fit

local pipe = {}

--- Starts a child. Raises a ChildFailure if that is impossible.
---@param command ChildCommand
---@param id integer
---@return ChildPipe
function pipe.start(command, id)
  local process, message = core.process_start(command)
  if not process then
    error({ of_child = "program", text = message, is_endless = true }, 0)
  end
  return setmetatable({ command = command, id = id, process = process,
    fds = { process:fd(STDOUT), process:fd(STDERR) }, stderr = "", fresh = 0,
    unsent = { first = 1, last = 0, skip = 0 }, lines = { first = 1, last = 0 },
    parts = { size = 0 } }, Pipe)
end

--- Quotes a line of a child for a message.
---@param line string
---@return string
function pipe.quote(line)
  return (shorten.keep_first(line, 160):gsub("%c", " "))
end

--- Waits until a descriptor is readable. Raises Lua's error for Ctrl-C.
---@param fds integer[]
---@param us number at most this long
---@param ready integer[]? receives the positions of those that are readable
function pipe.wait(fds, us, ready)
  core.poll(fds, ready or {}, math.max(us, 0))
  core.sim_watch_step() -- waiting is not the endless loop of a scenario
  if core.sim_interrupted() then
    error("interrupted!", 0)
  end
end

-- ---- stderr and failures ----------------------------------------------------

local function read_stderr(self)
  local text = self.fds[STDERR] and self.process:read(STDERR)
  if not text then
    self.fds[STDERR] = nil
  elseif text ~= "" then
    self.stderr = self.stderr .. text
    if #self.stderr > KEPT_BYTES then
      self.stderr = self.stderr:sub(-KEPT_BYTES / 2)
    end
    self.fresh = math.min(self.fresh + #text, #self.stderr)
  end
end

--- Returns what the child has written to stderr since the last call.
---@return string
function Pipe:take_stderr()
  read_stderr(self)
  local fresh = self.fresh
  self.fresh = 0
  return self.stderr:sub(#self.stderr - fresh + 1)
end

local function last_lines(self)
  local lines = {}
  read_stderr(self)
  for line in shorten.keep_last(self.stderr, SHOWN_BYTES):gmatch "[^\r\n]+" do
    lines[#lines + 1] = line:gsub("%c", " ")
  end
  return lines[1] and table.concat(lines, "\n",
    math.max(1, #lines - SHOWN_LINES + 1)) or nil
end

--- Kills the child and all that it has started.
function Pipe:close()
  self.process:close()
end

--- Kills the child, and ends the run.
---@param text string continues "the program of member 2 …"
---@param is_endless boolean?
---@param name string? of the violation; default: "program"
function Pipe:fail(text, is_endless, name)
  local stderr = last_lines(self)
  self:close()
  error({ of_child = name or "program", stderr = stderr,
    text = ("the program of member %d %s"):format(self.id, text),
    is_endless = is_endless, is_timeout = self.is_silent }, 0)
end

-- Fails if the child has ended, or does so within a time.
local function check_end(self, us)
  local how, number = self.process:ended(us)
  if how then
    local last = (last_lines(self) or ""):match "[^\n]*$"
    self:fail((how == "exit" and "exited with code %d%s"
      or "was killed by signal %d%s"):format(number,
      last == "" and "" or ": " .. pipe.quote(last)))
  end
end

--- Ends the run because the child has been silent for too long.
---@param what string continues "it has not …"
function Pipe:fail_silent(what)
  check_end(self, 0)
  self.is_silent = true
  self:fail(("hangs: for %g s it has not %s"):format(
    self.command.timeout_us / 1e6, what), true)
end

-- ---- lines ------------------------------------------------------------------

local function push(queue, line)
  queue.last = queue.last + 1
  queue[queue.last] = line
end

local function pop(queue)
  local line = queue[queue.first]
  if line then
    queue[queue.first], queue.first = nil, queue.first + 1
  end
  return line
end

-- Returns whether the child's stdin has taken all lines.
local function flush(self)
  local unsent = self.unsent
  while unsent[unsent.first] do
    local line = unsent[unsent.first]
    unsent.skip = unsent.skip + self.process:send(line, unsent.skip)
    if unsent.skip < #line then
      return false
    end
    unsent.skip = 0
    pop(unsent)
  end
  return true
end

--- Gives the child a line, now or as soon as it reads.
---@param line string with its newline
function Pipe:write(line)
  push(self.unsent, line)
  flush(self)
end

local function add_part(self, part)
  local parts = self.parts
  parts[#parts + 1], parts.size = part, parts.size + #part
  if parts.size > LINE_BYTES then
    self:fail("wrote a line of more than 16 MiB: " .. pipe.quote(parts[1]),
      true)
  end
end

local function split(self, text)
  local at, ends = 1, text:find("\n", 1, true)
  while ends do
    local line = text:sub(at, ends - 1)
    if self.parts[1] then
      add_part(self, line)
      line, self.parts = table.concat(self.parts), { size = 0 }
    end
    push(self.lines, line)
    at, ends = ends + 1, text:find("\n", ends + 1, true)
  end
  if at <= #text then
    add_part(self, text:sub(at))
  end
end

--- Exchanges what is ready, without waiting. Call it when Pipe:take has no
--- more lines.
function Pipe:pump()
  flush(self)
  local text = self.process:read(STDOUT)
  if text then
    return split(self, text)
  end
  read_stderr(self)
  check_end(self, EXIT_US)
  self:fail "closed its stdout"
end

--- Returns the next line that has been read, or nil.
---@return string?
function Pipe:take()
  return pop(self.lines)
end

--- Returns the next line, and waits for it if necessary.
---@param deadline number a time of core.now
---@return string? line nil: the deadline has passed
function Pipe:await(deadline)
  while not self.lines[self.lines.first] do
    local left = deadline - core.now()
    pipe.wait(self.fds, math.min(left, flush(self) and LOOK_US or RETRY_US))
    read_stderr(self)
    self:pump()
    if left <= 0 and not self.lines[self.lines.first] then
      return nil
    end
  end
  return pop(self.lines)
end

return pipe
