-- SPDX-License-Identifier: MIT
--
-- simulation.lua - a simulated cluster that a program runs step by step.
--
--   local simulation = sim.new { members = 3 }
--   simulation:start_all()
--   local leader = simulation:await_leader()
--   simulation:crash(leader)
--   simulation:run_for(1000 * 1000)            -- one simulated second
--
-- Members are numbers from 1. Times are microseconds of the simulated clock,
-- which advances only in the methods that run the simulation, such as run_for.

local Client = require "raft.internal.harness.sim.client"
local devices = require "raft.internal.harness.sim.devices"
local recorded = require "raft.internal.harness.sim.recorded"
local schedule = require "raft.schedule"
local sim_options = require "raft.internal.harness.sim.options"

---@alias Side integer|integer[] members by number; 0: all clients
---@class Simulation
---@field handle raft.core.Sim
---@field members integer how many members start at the beginning
---@field read table? the options that the simulation was created with
local Simulation = {}
Simulation.__index = Simulation

for name, method in pairs(devices) do
  Simulation[name] = method
end

--- Wraps a raft.core simulation in a Simulation object.
---@param read table? options as sim_options.read returns them
---@return Simulation
function Simulation.of(handle, members, read)
  return setmetatable({ handle = handle, members = members, read = read },
    Simulation)
end

-- ---- running ---------------------------------------------------------------

--- Starts the members and clients that the options ask for, and the random
--- faults. simulation:run() does this itself.
function Simulation:begin()
  return self.handle:begin()
end

--- Runs the whole simulation: faults, then a quiet phase for recovery.
---@return boolean ok
function Simulation:run()
  return self.handle:run()
end

--- Runs for 'us' microseconds.
---@param us integer
---@return boolean goes_on false: the run has ended, for example by a violation
function Simulation:run_for(us)
  return self.handle:run_for(us)
end

--- Processes the next event.
---@return boolean goes_on false: the run has ended
function Simulation:step()
  return self.handle:step()
end

--- Ends all faults and runs until all members agree and every call is done.
---@return boolean ok false: the run has ended, and simulation:result says why
function Simulation:settle()
  return self.handle:settle()
end

--- Runs until 'condition' returns true, but for at most bound_us. Returns
--- whether the condition holds.
---@param condition fun(): boolean
---@param bound_us integer? default: a minute
---@return boolean holds
function Simulation:run_until(condition, bound_us)
  local bound = self:now() + (bound_us or 60 * 1000 * 1000)
  while not condition() do
    if self:now() >= bound or not self:run_for(1000) then
      return false
    end
  end
  return true
end

--- Runs until a member leads, but for at most bound_us. Returns its id, or nil.
---@param bound_us integer? default: a minute
---@return integer? id
function Simulation:await_leader(bound_us)
  self:run_until(function ()
    return self:leader() ~= nil
  end, bound_us)
  return self:leader()
end

--- Frees the simulation.
function Simulation:close()
  return self.handle:close()
end

-- ---- processes -------------------------------------------------------------

--- Starts the process of a member.
---@param id integer
function Simulation:start(id)
  return self.handle:start(id)
end

--- Starts the processes of the initial members, but not those of spares.
function Simulation:start_all()
  for id = 1, self.members do
    self:start(id)
  end
end

--- As cluster:crash.
---@param id integer
---@param keeps string? what survives of the unsynced data: "nothing",
--- "everything", or "some", which the seed decides. "contents" keeps the bytes
--- of files, but no file creation, renaming or removal; default: "some"
function Simulation:crash(id, keeps)
  return self.handle:crash(id, keeps)
end

--- As cluster:kill.
---@param id integer
function Simulation:kill(id)
  return self.handle:kill(id)
end

--- As cluster:pause.
---@param id integer
function Simulation:pause(id)
  return self.handle:pause(id)
end

--- As cluster:resume.
---@param id integer
function Simulation:resume(id)
  return self.handle:resume(id)
end

-- ---- network ---------------------------------------------------------------

--- As cluster:cut.
---@param from Side
---@param to Side
function Simulation:cut(from, to)
  return self.handle:cut(from, to)
end

--- As cluster:mend.
---@param from Side
---@param to Side
function Simulation:mend(from, to)
  return self.handle:mend(from, to)
end

--- As cluster:partition, for two groups.
---@param one Side
---@param other Side
function Simulation:partition(one, other)
  return self.handle:partition(one, other)
end

--- As cluster:join, for two groups.
---@param one Side
---@param other Side
function Simulation:join(one, other)
  return self.handle:join(one, other)
end

--- As cluster:heal.
function Simulation:heal()
  return self.handle:heal()
end

--- As cluster:reset.
---@param from Side
---@param to Side
function Simulation:reset(from, to)
  return self.handle:reset(from, to)
end

--- As cluster:slow_link, by 'us' microseconds.
---@param from Side
---@param to Side
---@param us integer? default: 0
function Simulation:slow_link(from, to, us)
  return self.handle:slow_link(from, to, us)
end

-- ---- admin requests --------------------------------------------------------

--- Asks a member to make these members the 'voters' and the 'learners'. Each is
--- an id or a list. The 'id' 0 stands for the leader.
---@param id integer
---@param voters Side
---@param learners Side?
function Simulation:set_members(id, voters, learners)
  return self.handle:set_members(id, voters, learners)
end

--- Asks a member to transfer its leadership to the member 'to', by default to
--- any. The 'id' 0 stands for the leader.
---@param id integer
---@param to integer?
function Simulation:transfer(id, to)
  return self.handle:transfer(id, to)
end

--- Asks a member to take a snapshot of its machine now.
---@param id integer
function Simulation:snapshot(id)
  return self.handle:snapshot(id)
end

--- Asks a member to upgrade the state machine. It needs the option `editions =
--- 1`. simulation:status shows the answer as upgrade_code and upgrade_text.
---@param id integer
---@param edition string a machine defined in
--- core/sim/member/machine_versions.c, such as "third"
---@param way string? "beside" builds the new machine while the old one is in
--- memory. "close_first" frees the old one first; default: "beside"
---@param timeout_us integer? how long members may take to convert their state;
--- default: a minute
function Simulation:upgrade(id, edition, way, timeout_us)
  return self.handle:upgrade(id, edition, way, timeout_us)
end

--- Changes the option 'name', such as "loss", to 'value' while the simulation
--- runs.
---@param name string
---@param value any
function Simulation:set(name, value)
  self.handle:set(name, sim_options.value_of(name, value, 1))
end

-- ---- clients ---------------------------------------------------------------

--- Creates a client of the simulated cluster.
---@param given { session: boolean }? { session = false } makes a client without
--- a session
---@return SimClient
function Simulation:client(given)
  return Client.new(self, not (given and given.session == false))
end

-- ---- looking at the run ----------------------------------------------------

--- Returns the simulated clock, in microseconds.
---@return integer
function Simulation:now()
  return self.handle:now()
end

--- Returns the member that leads in the highest term, or nil.
---@return integer? id
function Simulation:leader()
  return self.handle:leader()
end

--- Returns the state of a member: role, term, commit index and more.
---@param id integer
---@return table
function Simulation:status(id)
  return self.handle:status(id)
end

--- Returns all ids but the given ones.
---@param ... integer
---@return integer[]
function Simulation:others(...)
  local without, rest = {}, {}
  for _, id in ipairs { ... } do
    without[id] = true
  end
  for id = 1, self.members do
    if not without[id] then
      rest[#rest + 1] = id
    end
  end
  return rest
end

--- Returns the outcome of the run so far, as sim.run returns it.
---@return SimResult
function Simulation:result()
  return self.handle:result()
end

--- Returns the run so far as a schedule for raft.sim.replay. It needs the
--- option `record = 1`.
---@return Schedule
function Simulation:schedule()
  return schedule.of(self.handle, self.read)
end

--- Returns the trace as a list of [records](docs/reference/traces.md), from the
--- number 'first' to the number 'last'.
---@param pattern string? a Lua pattern for the kind, such as "^raft%.role"
---@param first integer?
---@param last integer?
---@return table[]
function Simulation:records(pattern, first, last)
  return recorded.records(self.handle, pattern, first, last)
end

--- Lists the operations of all clients, oldest first. Each has a 'number', a
--- 'client', a 'kind' such as "write", the command or query ('value') and the
--- time of its call ('from'). An answered operation also has the time of the
--- answer ('to'), a 'code' such as "ok", and the 'result'.
---@return table[]
function Simulation:operations()
  return recorded.operations(self.handle)
end

--- Returns the trace as text: "     1.250 ms  2 t3  raft.role from=…" is an
--- event of member 2 in term 3.
---@param pattern string? a Lua pattern for the text, such as "^raft%."
---@return string[] lines
function Simulation:conversation(pattern)
  return recorded.lines(self.handle, pattern)
end

return Simulation
