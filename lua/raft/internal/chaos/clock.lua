-- SPDX-License-Identifier: MIT
--
-- clock.lua - lets a scenario read the time and wait for events in a run on
-- real processes.
--
-- These methods are part of backend/interface.lua. They are shared by
-- chaos/cluster.lua (luaraft members) and chaos/external/cluster.lua (other
-- systems). Each of these two modules must define listen(wait_us), which waits
-- and returns whether any call has finished, and check_members(), which detects
-- processes that have exited. A run ends at the first violation, or when the
-- user interrupts it.

local core = require "raft.core"
local journal = require "raft.internal.harness.nemesis.journal"
local streams = require "raft.internal.chaos.streams"
local tables = require "raft.internal.support.tables"

---@class RealClock: RealBackend
---@field began integer monotonic time at the start of the run
---@field member_count integer
---@field records Records
---@field progress fun(result: SimResult, stage: string?)?
---@field seed integer
---@field calls Calls|ExternalCalls
---@field counts table<string, integer> how many faults of each kind occurred
---@field violation table? see SimResult
---@field listen fun(self, wait_us: number): boolean
---@field check_members fun(self)
local RealClock = {}

local CHECK_US = 5 * 1000 -- interval between checks of logs and processes
local RECORDS_MAX = 60000 -- maximum number of trace records in a report
local PROGRESS_US = 200 * 1000 -- interval between calls of 'progress'

-- ---- time -----------------------------------------------------------------

--- Returns the time since the run began, in microseconds.
---@return integer
function RealClock:now()
  return core.now() - self.began
end

--- Runs one iteration of the event loop, which waits for answers to client
--- calls. Also checks the member processes every CHECK_US, and calls
--- self.progress every PROGRESS_US.
---@param wait_us integer longest time to wait
---@return boolean any whether calls have ended
function RealClock:run_once(wait_us)
  local any = self:listen(math.min(wait_us, CHECK_US))
  self.iteration_time = self:now()
  if self.iteration_time - self.check_time >= CHECK_US then
    self.check_time = self.iteration_time
    self:check_members()
  end
  if self.progress
     and self.iteration_time - (self.progress_time or 0) >= PROGRESS_US then
    self.progress_time = self.iteration_time
    self.progress(self:result())
  end
  return any
end

--- Runs the event loop until 'time'. Returns earlier if a client call finishes,
--- a check fails, or the user presses Ctrl-C.
---@param time integer microseconds
---@return boolean goes_on false if a check has failed
function RealClock:advance(time)
  repeat
    local any = self:run_once(math.max(time - self:now(), 0))
  until any or self.violation or self:now() >= time
    or core.sim_interrupted()
  return self.violation == nil
end

--- Has the event loop call 'progress', if given.
---@param progress fun(result: SimResult, stage: string?)?
function RealClock:report_progress(progress)
  self.progress = progress
end

--- Reports that a run without a fixed duration has reached its next stage.
---@param stage string
function RealClock:report_stage(stage)
  if self.progress then
    self.progress(self:result(), stage)
  end
end

-- ---- repeating a run ------------------------------------------------------

---@param seed integer
---@return Streams
function RealClock.new_streams(_, seed)
  return streams.new(seed)
end

--- Starts a journal, and returns its list of faults, which grows in the run.
---@return ScheduledFault[]
function RealClock:keep_journal()
  self.journal = journal.new(function() return self.iteration_time end)
  return self.journal.faults
end

-- ---- records and result of the run ----------------------------------------

--- Returns the sequence numbers of the oldest and the newest trace record in
--- memory.
---@return integer first
---@return integer last
function RealClock:trace_span()
  return self.records:span()
end

--- Returns the text, time, member and term of a trace record, or nil if the
-- record is not in memory.
---@param place integer number of the record
function RealClock:trace(place)
  return self.records:at(place)
end

---@return table[]
function RealClock:fault_records()
  return self.records.notes
end

--- Returns the latest trace records of all members, sorted by time.
function RealClock:merged()
  return self.records:merged(RECORDS_MAX)
end

--- Returns all trace records between two times.
---@param from integer microseconds
---@param to integer microseconds
function RealClock:around(from, to)
  return self.records:around(from, to)
end

-- The output of luaraft's members is their trace already.
function RealClock.with_output(_, records)
  return records
end

function RealClock.service_report()
  return nil
end

--- Returns the fault counts and any violation, in the same format as the result
-- of a simulated run.
---@return SimResult
function RealClock:result()
  local made = tables.copy(self.counts)
  made.seed, made.now = self.seed, self:now()
  made.events = self.records.last
  made.elections = self.records.elections
  made.calls = self.calls.counts
  made.violation = self.violation
  return made
end

-- ---- clients --------------------------------------------------------------

--- Creates a client; see chaos/calls.lua.
function RealClock:client(has_session, home, only, caller)
  return self.calls:client(has_session, home, only, caller)
end

--- Starts a client's write or read; see chaos/calls.lua.
function RealClock:invoke(...)
  return self.calls:invoke(...)
end

--- Removes the oldest finished call of a client and returns it.
function RealClock:take(number)
  return self.calls:take(number)
end

--- Returns the operations of all clients.
function RealClock:operations()
  return self.calls:operations()
end

return RealClock
