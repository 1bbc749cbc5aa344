-- SPDX-License-Identifier: MIT
--
-- real_time.lua - holds a simulation to the real clock, for children that have
-- clocks and threads of their own.
--
-- The simulator still is the network, the disks and the clients. It advances in
-- ticks, and after each tick takes what the children have written meanwhile.

local core = require "raft.core"
local outputs = require "raft.internal.harness.program.child.outputs"
local pipe = require "raft.internal.harness.program.child.pipe"

---@class RealTimeOptions
---@field dir string receives the stderr of member N as N.log
---@field progress fun()? is called five times a second

---@class RealTime
---@field options RealTimeOptions
---@field turns ProgramTurns
---@field offset integer? the real clock minus the simulated one
---@field shown integer when 'progress' was last called
---@field calls table<string, integer> how many have ended, by their code
---@field logs table<integer|"all", file*> by member
---@field seen table<Child, { is_stopped: boolean, alive: integer }> 'alive' is
--- when the child last wrote a line or had no input to read
---@field is_strict boolean? whether lag counts; see
--- scenario/verdict/overload.lua
---@field lag_us number the most that the simulation was behind the real clock
---@field has_sent boolean? whether the simulator has work, so no tick may wait
---@field look_at number when all children are looked at next
---@field awake Child[] those that ran at the last look
---@field fds integer[] their stdout and stderr
---@field owners Child[] for each of 'fds'
---@field ready integer[] the positions in 'fds' to read in this tick
local RealTime = {}
RealTime.__index = RealTime

local TICK_US, PROGRESS_US = 1000, 200000
local LAG_MAX_US = 5000000 -- ends the run, since retries only add to the lag
local LOOK_US = 20000 -- between two looks at a child that is silent

local real_time = {}

---@param turns ProgramTurns
---@param options RealTimeOptions
---@param is_strict boolean?
---@return RealTime
function real_time.new(turns, options, is_strict)
  return setmetatable({ turns = turns, options = options, shown = 0, logs = {},
    is_strict = is_strict, lag_us = 0, look_at = 0,
    calls = {}, seen = setmetatable({}, { __mode = "k" }) }, RealTime)
end

-- Stops the children of paused members, and lets the others continue. Returns
-- those that run.
local function awake(self)
  local list = {}
  for id = 1, #self.turns.last_states do
    local one = self.turns.running[id]
    local child = one and one.code --[[@as Child?]]
    if child then
      local is_paused = self.turns.handle:status(id).paused
      local seen = self.seen[child]
      if not seen or seen.is_stopped ~= is_paused then
        child.pipe.process:signal(is_paused and "STOP" or "CONT")
        self.seen[child] = { is_stopped = is_paused, alive = core.now() }
      end
      list[#list + 1] = not is_paused and child or nil
    end
  end
  return list
end

local function append(self, name, text)
  self.logs[name] = self.logs[name]
    or assert(io.open(("%s/%s.log"):format(self.options.dir, name), "ab"))
  self.logs[name]:write(text)
  self.logs[name]:flush()
end

-- The columns of all.log are those of the logs of luaraft's own members.
local ROW = '%.0f\t%d\t0\tprogram.log %%1\t{"kind":"program.log"}\n'

local function keep_stderr(self, child)
  local id, text = child.process.id, child.pipe:take_stderr()
  if text ~= "" then
    append(self, id, text)
    append(self, "all", (text:gsub("\t", " ")
      :gsub("([^\n]+)\n?", ROW:format(core.wall(), id))))
    if child.setup.program.log_stderr then
      io.stderr:write((text:gsub("([^\n]+)\n?", child.names[id] .. ": %1\n")))
    end
  end
end

local function collect(self, child)
  local from, seen = child.pipe, self.seen[child]
  local line = from:take()
  if not line then
    from:pump()
    line = from:take()
  end
  if line or not from.process:has_unread() then
    seen.alive = core.now()
  elseif core.now() - seen.alive > from.command.timeout_us then
    from:fail_silent "read its stdin"
  end
  if line then
    self.turns.member, self.has_sent = child.process.id, true
    repeat
      outputs.perform(child, line)
      line = from:take()
    until not line
    self.turns:finish(child.process, { kind = "turn", input = "output" })
    self.turns:drain()
  end
end

-- Lists the children that run, and makes this tick read from all of them. That
-- costs more than a message, so other ticks read only what poll reports.
local function look(self)
  self.awake, self.fds, self.owners = awake(self), {}, {}
  for _, child in ipairs(self.awake) do
    for i = #child.pipe.fds, 1, -1 do -- stderr first, to keep the last words
      local at, fd = #self.fds + 1, child.pipe.fds[i]
      self.fds[at], self.owners[at], self.ready[at] = fd, child, at
    end
  end
  self.look_at = core.now() + LOOK_US
end

--- Must be called when a member starts, ends, pauses or resumes.
function RealTime:look_again()
  self.look_at = 0
end

--- Waits for one tick or an output of a child, but not beyond a time.
---@param time integer of the simulation
---@return integer due the time to which the simulation should advance now
function RealTime:wait(time)
  local now = self.turns.handle:now()
  self.offset = self.offset or core.now() - now
  self.ready = {}
  if core.now() >= self.look_at then
    look(self)
    pipe.wait({}, 0) -- notices Ctrl-C
  else
    pipe.wait(self.fds, self.has_sent and 0
      or math.min(TICK_US, time + self.offset - core.now()), self.ready)
  end
  self.has_sent = false
  self.lag_us = math.max(self.lag_us, core.now() - self.offset - now)
  if self.is_strict and self.lag_us > LAG_MAX_US then
    error({ of_child = "program", text = "the run was ended early",
      is_timeout = true }, 0)
  end
  if self.options.progress and core.now() - self.shown >= PROGRESS_US then
    self.shown = core.now()
    self.options.progress()
  end
  return math.max(now, math.min(time, core.now() - self.offset))
end

--- Carries out what the children have written.
function RealTime:collect()
  for _, at in ipairs(self.ready) do
    local child = self.owners[at]
    if not child.process.code then
      self:look_again()
    elseif self.fds[at] == child.pipe.fds[1] then
      collect(self, child)
    else
      keep_stderr(self, child)
    end
  end
  for _, child in ipairs(self.awake) do
    local unsent = child.pipe.unsent
    if unsent[unsent.first] and child.process.code then
      collect(self, child)
    end
  end
end

--- Returns whether a child knows only Maelstrom's protocol.
---@return boolean
function RealTime:is_plain()
  for _, one in pairs(self.turns.running) do
    local child = one.code --[[@as Child?]]
    if child and not child.has_turns then
      return true
    end
  end
  return false
end

function RealTime:close()
  for _, log in pairs(self.logs) do
    log:close()
  end
  self.logs = {}
end

return real_time
