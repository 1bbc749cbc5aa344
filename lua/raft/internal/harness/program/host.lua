-- SPDX-License-Identifier: MIT
--
-- host.lua - a simulation whose members run a user's program.
--
-- A host wraps a raft.core.Sim and has the same methods, so scenarios, the
-- shrinker and reports need not know about programs. Methods that can cause an
-- input run the turns (turns.lua) before they return; all others are passed on.
-- Time passes only in Host:advance.
--
-- A kind of program, Lua (node.lua) or a child process (child.lua), is a module
-- with a function 'open'. kind_of selects it.

local core = require "raft.core"
local guarded = require "raft.internal.harness.program.guarded"
local interface = require "raft.internal.harness.backend.interface"
local json = require "raft.internal.support.json"
local log = require "raft.internal.harness.program.log"
local outcome = require "raft.internal.harness.program.outcome"
local turns = require "raft.internal.harness.program.turns"
local user_line = require "raft.internal.support.user_code.user_line"

---@class ProgramSetup
---@field program any the scenario's option
---@field options table? the scenario's program_options
---@field dir string the scenario's directory with a slash, or ""
---@field count integer how many members there are
---@field is_watched boolean whether somebody will read the trace
---@field environment fun(directory: string, instead: table): table makes
--- globals
---@field real_time RealTimeOptions? nil: the run takes simulated time

--- Prepares a program for one run. Raises an error if it cannot run.
---@alias ProgramKind fun(setup: ProgramSetup): ProgramStart

---@class ProgramHost: Backend
---@field handle raft.core.Sim
---@field turns ProgramTurns
---@field flat table options of the simulator
---@field options table options of the scenario
---@field has_failed boolean whether user code has raised an error
---@field is_endless boolean? whether that error was an exceeded limit
---@field traceback string?
---@field failure ChildFailure? if a child process has caused that error
---@field real_time RealTime|false holds the run to the real clock
---@field settled_at integer? when the cluster last settled
local Host = { kind = "program", lacks = interface.lacks }

-- ---- running user code ------------------------------------------------------

-- Follows each change to the processes of the members.
local function drain(self)
  if self.real_time then
    self.real_time:look_again()
  end
  return self.turns:drain()
end

-- Runs until 'time' or, unless 'is_whole' is set, until a client has a result.
local function simulate(self, time, is_whole)
  local handle = self.handle
  while handle:advance(time, is_whole) do
    core.sim_watch_step() -- each input has the full number of instructions
    if not self.turns:drain() then
      return true
    end
  end
  return false
end

-- Like simulate. In real time, it returns after one tick unless 'is_whole'.
local function advance(self, time, is_whole)
  if not self.real_time then
    return simulate(self, time, is_whole)
  end
  repeat
    if not simulate(self, self.real_time:wait(time), is_whole) then
      return false
    end
    self.real_time:collect()
  until not is_whole or self.handle:now() >= time
  return true
end

local function notify(self, kind)
  if self.turns.observe then
    self.turns.observe { kind = kind, states = self.turns.last_states }
  end
end

-- ---- time -------------------------------------------------------------------

--- Runs until a time, or until a client has a result.
---@param time integer
---@return boolean goes_on
function Host:advance(time)
  return guarded(self, advance, time)
end

--- Runs for a number of microseconds.
---@param us integer
---@return boolean goes_on
function Host:run_for(us)
  return guarded(self, advance, self.handle:now() + us, true)
end

local LOOK_US = 10000 -- between two looks at whether the cluster has settled

-- Returns why the cluster has not settled, or nil.
local function unsettled(self)
  local all_turns = self.turns
  for id = 1, #all_turns.last_states do
    if not all_turns.states[id] then
      return ("member %d waits for its disk"):format(id), true
    end
  end
  if self.options.settled then
    all_turns.blamed = "settled"
    local is_settled, reason = self.options.settled(all_turns.states,
      all_turns.memory, self.handle:now())
    all_turns.blamed = "program"
    if not is_settled then
      return tostring(reason or "the function 'settled' returns false")
    end
  end
  local _, calls = self.handle:program_phase()
  return calls > 0 and "a call of a client has not ended" or nil
end

--- Ends all faults, and runs until the scenario's function 'settled' returns
--- true and all calls have ended.
---@return boolean goes_on
function Host:settle()
  local us, reason = self.flat.settle_us or 60000000, nil
  local ends = self.handle:now() + us
  self.settled_at = nil
  if not self.handle:settle() then
    return false
  end
  guarded(self, drain)
  guarded(self, notify, "settle")
  while self:run_for(LOOK_US) do
    local is_settled = guarded(self, function()
      local why, is_passing = unsettled(self)
      reason = is_passing and reason or why
      return why == nil
    end)
    if is_settled or us == 0 then
      self.settled_at = self.handle:now()
      return true
    elseif self.handle:now() >= ends then
      self.handle:program_violate("liveness", ("%g s after the last fault, %s")
        :format(us / 1e6, reason))
    end
  end
  return false
end

--- Replays the schedule that the simulation was created with.
---@return boolean goes_on
function Host:run()
  self.handle:begin()
  guarded(self, drain)
  return self:run_for(self.flat.duration_us or 10000000)
    and (self.flat.settle_us == 0 or self.handle:program_phase()
      or self:settle())
end

-- ---- processes --------------------------------------------------------------

---@param id integer
function Host:start(id)
  self.handle:start(id)
  guarded(self, drain)
end

---@param id integer
---@param keeps string?
function Host:crash(id, keeps)
  self.handle:crash(id, keeps)
  guarded(self, drain)
end

---@param id integer
function Host:kill(id)
  self.handle:kill(id)
  guarded(self, drain)
end

---@param id integer
function Host:pause(id)
  self.handle:pause(id)
  if self.real_time then
    self.real_time:look_again()
  end
end

---@param id integer
function Host:resume(id)
  self.handle:resume(id)
  if self.real_time then
    self.real_time:look_again()
  end
end

local function refuse(_, what)
  error({ not_applicable = ("%s%s: only for members of luaraft, not for a"
    .. " program"):format(user_line.place() or "", what) }, 0)
end

interface.add_refusals(Host, refuse)

function Host:may_lose()
  refuse(self, "wipe, rot and set_back")
end

function Host:undo_set_back()
  refuse(self, "set_back")
end

--- Returns whether the members are written for Maelstrom, which duplicates no
--- message, and kills processes only on request.
---@return boolean
function Host:expects_maelstrom()
  return self.real_time and self.real_time:is_plain()
end

--- Begins a call of a client.
function Host:invoke(...)
  if self.real_time then
    self.real_time.has_sent = true -- the request need not wait for a tick
  end
  return self.handle:invoke(...)
end

--- Removes the oldest finished call of a client and returns it. If the program
--- has failed the call, 'body' is its error.
---@param client integer
---@return table? done
function Host:take(client)
  local done = self.handle:take(client)
  if done and not done.ok and #done.bytes > 0 then
    local is_json, body = json.decode(select(2, core.decode(done.bytes)))
    done.body = is_json and body or nil
  end
  if done and self.real_time then
    local calls = self.real_time.calls
    calls[done.code] = (calls[done.code] or 0) + 1
  end
  return done
end

-- ---- looking at the run -----------------------------------------------------

--- Returns the member whose state has role = "leader" and the highest term.
---@return integer?
function Host:leader()
  local best, highest = nil, -1
  for id, state in ipairs(self.turns.last_states) do
    if state.role == "leader" and self.turns.running[id]
       and log.whole(state.term) > highest then
      best, highest = id, log.whole(state.term)
    end
  end
  return best
end

--- Returns the status of a member, with the program's state as 'program'.
---@param id integer
---@return table
function Host:status(id)
  local status, one = self.handle:status(id), self.turns.running[id]
  if one then
    local state = one.state
    status.program, status.role, status.term = state, state.role, state.term
    status.commit = state.commit
    status.last = type(state.log) == "table" and log.last(state) or nil
  end
  return status
end

--- Returns what the scenario's observer has stored.
---@return table
function Host:observer_memory()
  return self.turns.memory
end

--- Keeps the descriptions of steps, with the states of the program.
---@param capacity integer
function Host:keep_steps(capacity)
  self.handle:keep_steps(capacity)
  self.turns.shown =
    require("raft.internal.harness.program.shown").new(self.handle)
end

---@param most integer
---@return table[]? logs see trace.logs
function Host:logs(most)
  return log.terms(self.turns.last_states, self.turns.running, most)
end

--- Returns the outcome of the run so far.
---@return SimResult
function Host:result()
  return outcome.of(self)
end

--- Tells the observer that the run has passed all other checks. The observer
--- may still fail it.
---@return { name: string, text: string, time: integer }? violation
function Host:conclude()
  guarded(self, notify, "finish")
  return self:result().violation
end

function Host:close()
  self.turns:close()
  if self.real_time then
    self.real_time:close()
  end
  self.handle:close()
end

-- ---- the module -------------------------------------------------------------

local META = { __index = function(self, name)
  local method = Host[name]
  if method ~= nil then
    return method
  elseif type(self.handle[name]) ~= "function" then
    return self.handle[name]
  end
  ---@param instance ProgramHost
  local function passed_on(instance, ...)
    return instance.handle[name](instance.handle, ...)
  end
  Host[name] = passed_on
  return passed_on
end }

-- Returns the module that runs this kind of program.
local function kind_of(program)
  return type(program) == "table"
    and require "raft.internal.harness.program.child"
    or require "raft.internal.harness.program.node"
end

local host = {}

--- Prepares a program for a run. Raises a one-line error if it cannot run.
---@param setup ProgramSetup
---@return ProgramStart
function host.prepare(setup)
  return kind_of(setup.program).open(setup)
end

--- Wraps a simulation that was created for a program.
---@param handle raft.core.Sim
---@param flat table options of the simulator
---@param options table options of the scenario
---@param start ProgramStart from host.prepare
---@param real_time RealTimeOptions? as given to host.prepare
---@return ProgramHost
function host.new(handle, flat, options, start, real_time)
  local count = (flat.members or 3) + (flat.spares or 0)
  local all_turns = turns.new(handle, options, count, start)
  return setmetatable({ handle = handle, flat = flat, options = options,
    turns = all_turns, has_failed = false, real_time = real_time
      and require("raft.internal.harness.program.child.real_time")
        .new(all_turns, real_time,
        type(options.program) == "table" and options.program.plain)
      or false }, META)
end

return host
