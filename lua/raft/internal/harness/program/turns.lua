-- SPDX-License-Identifier: MIT
--
-- turns.lua - gives the members of a program their inputs, and checks them.
--
-- A turn is one call of the program: for its start, a message, a request or a
-- timer. It takes no simulated time. After it the observer sees the turn, the
-- outputs leave, and the invariants are checked. While a member waits for a
-- sync, its inputs wait and its state is not checked, because a crash could
-- still undo the turn.

local core = require "raft.core"
local held_timers = require "raft.internal.harness.program.held_timers"
local log = require "raft.internal.harness.program.log"
local ordered = require "raft.ordered"
local process = require "raft.internal.harness.program.process"

local decode, whole = core.decode, log.whole

---@class ProgramCode the running program of one process. Its functions call
--- methods of the ProgramProcess, and raise an error if the program fails.
---@field message fun(from: integer, message: any)
---@field request fun(request: ProgramRequest)
---@field timer fun(name: string|number)
---@field close fun()? is called when the process or the run ends

--- Runs the first turn of a process. 'stored' is what survived on its disk.
---@alias ProgramStart fun(process: ProgramProcess, stored: table): ProgramCode

---@alias Invariant fun(state: any, id: integer, memory: table, states: table)

---@class ProgramEvent what an observer sees; see docs/reference/programs.md
---@field kind string
---@field [string] any

---@class ProgramTurns
---@field handle raft.core.Sim
---@field start ProgramStart
---@field running table<integer, ProgramProcess>
---@field states table<integer, table> of the members that run and do not sync
---@field last_states table[] of all members; if one is down, its last state
---@field memory table shared by invariants, observer and 'settled'
---@field network ProgramNetwork
---@field services table what services.lua keeps for the whole run
---@field count integer turns so far
---@field blamed string the name of the violation if an error is raised now
---@field member integer? whose turn it is
---@field observe fun(event: ProgramEvent)?
---@field topologies table<integer, string>? with workload.maelstrom: the
--- encoded request "topology" of each member, which a restart repeats
---@field shown ProgramShown? if steps are described
local Turns = {}
Turns.__index = Turns

-- More turns than this within one simulated second are taken for a storm: for
-- messages or timers that multiply.
local STORM_TURNS, SECOND = 50000, 1000000

local turns = {}

---@param handle raft.core.Sim
---@param options table the options of the scenario
---@param count integer how many members there are
---@param start ProgramStart
---@return ProgramTurns
function turns.new(handle, options, count, start)
  local self = setmetatable({ handle = handle, start = start, running = {},
    states = {}, last_states = {}, memory = {}, count = 0, blamed = "program",
    invariants = options.invariants,
    names = ordered.keys(options.invariants or {}),
    services = { stale_reads = {}, calls = 0 },
    topologies = (options.workload or {}).is_maelstrom and {} or nil,
    network = { sent = 0, wrong_replies = {}, latency = options.latency or 0,
      latency_dist = options.latency_dist or "constant" },
    second = { ends = 0 } }, Turns)
  for id = 1, count do
    self.last_states[id] = {}
  end
  self.observe = options.observer and function(event)
    self.blamed, event.time = "observer", handle:now()
    local name, text = options.observer(event, self.memory)
    self.blamed = "program"
    if name then
      handle:program_violate(tostring(name), tostring(text))
    end
  end
  return self
end

-- ---- after a turn -----------------------------------------------------------

local ROLES = { follower = 1, pre_candidate = 2, candidate = 3, leader = 4 }

-- Adds the records from which reports draw roles, terms and commits.
local function record(self, proc)
  local state = proc.state
  if state.term ~= proc.shown_term or state.role ~= proc.shown_role then
    self.handle:program_role(proc.id, whole(state.term),
      ROLES[proc.shown_role] or 1, ROLES[state.role] or 0)
    proc.shown_term, proc.shown_role = state.term, state.role
  end
  if state.commit ~= proc.shown_commit then
    proc.shown_commit = state.commit
    if whole(state.commit) > 0 then
      self.handle:program_commit(proc.id, whole(state.commit))
    end
  end
end

local function flush_and_check(self, proc, input)
  proc:flush()
  if self.shown then
    self.shown:add(proc, input)
  end
  local id, state, states = proc.id, proc.state, self.states
  states[id] = not proc.is_syncing and state or nil
  if states[id] then
    local names, invariants = self.names, self.invariants
    for i = 1, #names do
      self.blamed = names[i]
      invariants[names[i]](state, id, self.memory, states)
    end
    self.blamed = "program"
  end
end

local function check_storm(self, proc, input)
  local second = self.second
  if self.count % 1000 ~= 0 then
    return
  elseif self.handle:now() >= second.ends then
    second.ends, second.count = self.handle:now() + SECOND, self.count
  elseif self.count - second.count >= STORM_TURNS then
    self.handle:program_violate("storm", ("more than %d turns in one simulated"
      .. " second, the last for the %s %s on member %d: do messages or timers"
      .. " multiply?"):format(STORM_TURNS, input.input,
      tostring(input.name or input.bytes and input.input == "message"
        and select(2, decode(input.bytes)).type or "of a client"), proc.id))
  end
end

--- Ends a turn of a process, after its code has run.
---@param proc ProgramProcess
---@param input ProgramEvent what the turn was for
function Turns:finish(proc, input)
  self.count = self.count + 1
  held_timers.note(proc)
  record(self, proc)
  if self.observe then
    input.id, input.state = proc.id, proc.state
    if input.input == "message" then -- a copy that the program has not changed
      input.message = select(2, decode(input.bytes))
    end
    self.observe(input)
  end
  flush_and_check(self, proc, input)
  check_storm(self, proc, input)
end

-- ---- inputs -----------------------------------------------------------------

local function decoded(bytes)
  local ok, value = decode(bytes)
  if not ok then
    error(value, 0)
  end
  return value
end

-- Each function gives one kind of input to a process, and returns whether that
-- was a turn.
local RUN = {}

function RUN.start(self, proc, input)
  local stored = {}
  input.members = #self.last_states
  for _, pair in ipairs(decoded(input.bytes)) do
    stored[pair[1]] = pair[2]
  end
  proc.code = self.start(proc, stored)
  return true
end

function RUN.message(_, proc, input)
  proc.code.message(input.from, decoded(input.bytes))
  return true
end

function RUN.request(_, proc, input)
  proc.code.request(input.request)
  return true
end

function RUN.timer(self, proc, input)
  held_timers.update(proc, self.handle:are_timers_held(proc.id))
  input.name = proc:take_timer()
  local errand = proc.errands[input.name]
  if errand then
    proc.errands[input.name] = nil
    errand()
  elseif input.name then
    proc.code.timer(input.name)
  end
  return input.name ~= nil
end

local function run(self, proc, input)
  if RUN[input.input](self, proc, input) then
    self:finish(proc, input)
  end
end

local function on_synced(self, proc)
  proc.is_syncing = false
  flush_and_check(self, proc)
  local inputs = proc.inputs
  local at = inputs.next or 1
  while inputs[at] and not proc.is_syncing do
    local input = inputs[at]
    inputs[at], at = false, at + 1
    run(self, proc, input)
  end
  inputs.next = at
  if not inputs[at] and at > 1 then
    proc.inputs = {}
  end
end

local function close(proc)
  local code = proc.code
  proc.code = nil
  if code and code.close then
    code.close()
  end
end

local function on_end(self, proc)
  self.running[proc.id], self.states[proc.id] = nil, nil
  close(proc)
  if self.observe then
    self.observe { kind = "end", id = proc.id, is_syncing = proc.is_syncing }
  end
end

local function request_of(proc, connection, bytes, number, is_query, ...)
  local request = { command = decoded(bytes), is_query = is_query }
  if ... ~= 0 then
    request.client, request.sequence = ...
  end
  proc.calls[request] = { connection, number }
  return request
end

local function take(self, id, kind, now, tag, ...)
  if not id then
    return false
  elseif kind == "start" then
    self.running[id] = process.new(self.handle, id, self.observe)
    self.last_states[id] = self.running[id].state
    self.running[id].services = self.services
    self.running[id].network = self.network
  end
  local proc = self.running[id]
  self.member, proc.now = id, now
  if kind == "end" then
    on_end(self, proc)
  elseif kind == "synced" then
    on_synced(self, proc)
  else
    local input = { kind = "turn", input = kind == "time" and "timer" or kind,
      from = kind == "message" and tag or nil, bytes = (...),
      request = kind == "request" and request_of(proc, tag, ...) or nil }
    if self.topologies and input.request
       and input.request.command.type == "topology" then
      self.topologies[id] = input.bytes
    end
    if proc.is_syncing then
      proc.inputs[#proc.inputs + 1] = input
    else
      run(self, proc, input)
    end
  end
  if kind == "start" and self.topologies and self.topologies[id] then
    -- It precedes all messages. The answer goes to connection 0: to nobody.
    take(self, id, "request", now, 0, self.topologies[id], 0, false, 0)
  end
  return true
end

--- Runs the turns for all inputs that the simulator has queued.
---@return boolean has_run whether there was an input
function Turns:drain()
  local handle, has_run = self.handle, false
  while take(self, handle:program_input()) do
    has_run = true
  end
  return has_run
end

--- Ends the code of all processes.
function Turns:close()
  for _, proc in pairs(self.running) do
    close(proc)
  end
end

return turns
