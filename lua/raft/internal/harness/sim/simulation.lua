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
local core = require "raft.core"
local schedule = require "raft.schedule"
local sim_options = require "raft.internal.harness.sim.options"

---@alias Side integer|integer[] members by number; 0: all clients
---@class Simulation
---@field handle raft.core.Sim
---@field members integer how many members start at the beginning
---@field options table? the options that the simulation was created with
local Simulation = {}
Simulation.__index = Simulation

--- Wraps a raft.core simulation in a Simulation object.
---@param options table? options as sim_options.read returns them
---@return Simulation
function Simulation.of(handle, members, options)
  return setmetatable({ handle = handle, members = members, options = options },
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

-- ---- disks, clocks and memory -----------------------------------------------

--- Makes the 'nth' operation from now fail. 0 cancels the failure.
---@param id integer
---@param part string "disk" (writes and syncs) or "machine"
---@param nth integer? default: 1
function Simulation:fail(id, part, nth)
  return self.handle:fail(id, part, nth)
end

--- Makes 'count' allocations in a row fail, from the 'nth' on. An 'nth' of 0
--- cancels the failure.
---@param id integer
---@param nth integer
---@param count integer? default: 1
function Simulation:fail_memory(id, nth, count)
  return self.handle:fail_memory(id, nth, count)
end

--- Makes a member run out of memory when it converts its state in an upgrade.
---@param id integer
---@param which string "copy" fails only conversions that keep the old state in
--- memory, "any" fails all, and "off" fails none
function Simulation:short_memory(id, which)
  return self.handle:short_memory(id, which)
end

--- As the option 'full' of cluster:machine, while 'state' is "on".
---@param id integer
---@param state "on"|"off"|nil default: "off"
function Simulation:fill_memory(id, state)
  return self.handle:fill_memory(id, state)
end

--- As the option 'stalls' of cluster:machine, while 'state' is "on".
---@param id integer
---@param state "on"|"off"|nil default: "off"
function Simulation:stall(id, state)
  return self.handle:stall(id, state)
end

--- Makes each sync take 'us' microseconds longer.
---@param id integer
---@param us integer? default: 0
function Simulation:slow(id, us)
  return self.handle:slow(id, us)
end

--- Leaves only that many 'bytes' free on the disk. Without 'bytes', it removes
--- the limit.
---@param id integer
---@param bytes integer?
function Simulation:fill(id, bytes)
  return self.handle:fill(id, bytes)
end

--- Replaces the disk of a stopped member by an empty one.
---@param id integer
function Simulation:wipe(id)
  return self.handle:wipe(id)
end

--- Damages one file of a stopped member, such as a log segment or a snapshot.
---@param id integer
---@param how string? "flip" flips a bit, "short" truncates the file, "gone"
--- deletes it; default: decided by the seed
---@param where { file: integer, place: integer }? selects the file and the
--- position of the damage in it
---@return boolean is_damaged whether a file that matters is now damaged.
--- Nothing is damaged while the disk has unsynced changes.
function Simulation:rot(id, how, where)
  return self.handle:rot(id, how, where)
end

--- As the option 'lies' of cluster:disk, while 'state' is "on".
---@param id integer
---@param state string? default: "off"
function Simulation:lie(id, state)
  return self.handle:lie(id, state)
end

--- Moves the wall clock by 'us' microseconds, which may be negative.
---@param id integer
---@param us integer
function Simulation:jump(id, us)
  return self.handle:jump(id, us)
end

--- Makes the monotonic clock too fast by 'ppm' parts per million. A negative
--- number makes it slow, and 0 ends the drift.
---@param id integer
---@param ppm integer
function Simulation:drift(id, ppm)
  return self.handle:drift(id, ppm)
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
---@param options { session: boolean }? { session = false } makes a client
--- without a session
---@return SimClient
function Simulation:client(options)
  return Client.new(self, not (options and options.session == false))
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
  return schedule.of(self.handle, self.options)
end

--- Returns the trace as a list of [records](docs/reference/traces.md), from the
--- number 'first' to the number 'last'.
---@param pattern string? a Lua pattern for the kind, such as "^raft%.role"
---@param first integer?
---@param last integer?
---@return table[]
function Simulation:records(pattern, first, last)
  local records = self.handle:records(first or 1, last or 2 ^ 32 - 1)
  if not pattern then
    return records
  end
  local matches = {}
  for _, record in ipairs(records) do
    if record.kind:find(pattern) then
      matches[#matches + 1] = record
    end
  end
  return matches
end

--- Lists the operations of all clients, oldest first. Each has a 'number', a
--- 'client', a 'kind' such as "write", the command or query ('value') and the
--- time of its call ('from'). An answered operation also has the time of the
--- answer ('to'), a 'code' such as "ok", and the 'result'.
---@return table[]
function Simulation:operations()
  local list = self.handle:operations()
  for _, operation in ipairs(list) do
    operation.value = select(2, core.decode(operation.bytes))
    if operation.result_bytes and #operation.result_bytes > 0 then
      operation.result = select(2, core.decode(operation.result_bytes))
    end
    operation.bytes, operation.result_bytes = nil, nil
  end
  return list
end

--- Returns the trace as text: "     1.250 ms  2 t3  raft.role from=…" is an
--- event of member 2 in term 3.
---@param pattern string? a Lua pattern for the text, such as "^raft%."
---@return string[] lines
function Simulation:conversation(pattern)
  local lines, at = {}, (self.handle:trace_span())
  while true do
    local text, time, member, term = self.handle:trace(at)
    if not text then
      return lines
    elseif not pattern or text:find(pattern) then
      lines[#lines + 1] = ("%12.3f ms  %d t%d  %s"):format(time / 1000,
        member, term, text)
    end
    at = at + 1
  end
end

return Simulation
