-- SPDX-License-Identifier: MIT
--
-- processes.lua - runs the functions of a scenario concurrently, as coroutines.
--
-- Each coroutine is called a process, and runs until it waits. When all
-- processes are waiting, the clock advances to the next wake-up time. Processes
-- resume in the order in which they became ready. Processes with the same
-- wake-up time resume in the order in which they went to sleep. So a run
-- depends only on the seed and the scenario's code.
--
-- A run always ends: support/user_code limits the instructions between two
-- waits, and the option 'bound' of processes.new limits the time of the run.
-- The caller passes in the clock as 'driver', so this module works with
-- simulated and with real time.

local core = require "raft.core"
local messages = require "raft.internal.support.messages"
local run_limits = require "raft.internal.support.user_code.limits"
local shield = require "raft.internal.client.common.shield"
local user_line = require "raft.internal.support.user_code.user_line"

local yield, running = coroutine.yield, coroutine.running
local unpack = rawget(table, "unpack") or rawget(_G, "unpack")

---@class Processes all processes of one run
---@field driver { now: function, advance: function } see processes.new
---@field bound integer the time at which the run must have ended
---@field active Process? the process that runs now
---@field ready Process[]
---@field sleepers Process[]
---@field alive table<Process, integer> each with its number in 'spawned'
---@field spawned integer
local Processes = {}
Processes.__index = Processes

---@class Process
---@field owner Processes
---@field waiting Process[] coroutines that wait for this one to end
---@field wake integer? when its sleep ends
---@field order integer? orders processes that wake at the same time
---@field is_over boolean?
---@field limits raft.support.Limit? for its next turn, see use_limits
---@field thread thread
---@field place string? the line of the scenario that started it
---@field parent Process? set in a background process: whom it works for
---@field spawner Process? the process that has started it
---@field has_faulted boolean? it, or one that it has started, caused a fault
---@field sleeps integer how often it has begun to sleep
---@field has_called boolean? it has sent a command or a query
---@field where string? the function in which it last slept, or "client"
---@field on_stop function? of a background process
---@field worker Worker? set if it runs a function in the option 'apps'
---@field is_paused boolean?
---@field is_due boolean? it has become ready during its pause
---@field background Process[]? those that work for this one
local Process = { __metatable = "process" }
Process.__index = Process

local processes = {}

-- If coroutines are resumed more often than this while the clock stands still,
-- the scenario is considered to be in an endless loop.
local RESUMES_MAX = 100000

--- Creates the scheduler for the coroutines ("processes") of one run.
---@param driver { now: function, advance: function }? now() returns the time.
--- advance(time) advances the clock no further than 'time', and returns whether
--- the run continues. The driver may be nil if no process ever waits.
---@param options { limits: table?, bound: integer? } 'limits' bounds the
--- instructions and memory that a process may use between two waits; 'bound' is
--- the time by which the run must have ended
---@return Processes
function processes.new(driver, options)
  return setmetatable({
    driver = driver, limits = options.limits or run_limits.LIMITS.run,
    bound = options.bound,
    ready = {}, first = 1, sleepers = {}, alive = {}, running_count = 0,
    spawned = 0,
    sleep_count = 0, resumed = 0,
  }, Processes)
end

local function remove(list, process)
  for i, other in ipairs(list) do
    if other == process then
      table.remove(list, i)
      return
    end
  end
end

-- ---- inside a process ------------------------------------------------------

-- The values that a scenario coroutine yields to the scheduler. Any other value
-- means that the user's code called coroutine.yield. That fails the run,
-- because nothing would ever resume the coroutine.
local WAITS, STOPS = {}, {}

-- The coroutines inside a worker whose waits are passed on to the scheduler.
local is_relayed = setmetatable({}, { __mode = "k" })

local active_worker ---@type Worker?

--- Returns the worker whose code runs now.
---@return Worker?
function processes.active_worker()
  return active_worker
end

local function relay(thread, ok, ...)
  if ok and (...) == WAITS then
    yield(WAITS)
    return relay(thread, coroutine.resume(thread))
  end
  is_relayed[thread] = nil
  return ok, ...
end

--- coroutine.resume for the coroutines inside a worker. If one of them waits
--- for the run's clock, the whole worker blocks, as a real process would.
---@param thread thread
---@return boolean ok
---@return any ...
function processes.resume_blocking(thread, ...)
  is_relayed[thread] = true
  return relay(thread, coroutine.resume(thread, ...))
end

local function belongs_to(process, thread)
  return thread == process.thread
    or process.worker and (is_relayed[thread] or shield.threads[thread])
end

--- Returns the scenario coroutine that is running. Raises an error inside a
--- coroutine that this scheduler did not create.
---@param where string name of the called function, for the message
---@return Process
function Processes:current(where)
  local process = self.active
  if not process or not belongs_to(process, running()) then
    user_line.raise(where .. ": expected to be called in run or in a function"
      .. " given to cluster:spawn, got a coroutine of another kind")
  end
  return process --[[@as Process]]
end

--- Suspends the current coroutine until the run's clock reaches 'time'.
---@param time integer microseconds
---@param where string name of the called function
function Processes:sleep_until(time, where)
  local process = self:check_stop(where)
  self.sleep_count = self.sleep_count + 1
  process.wake, process.order = time, self.sleep_count
  process.sleeps, process.where = process.sleeps + 1, where
  self.sleepers[#self.sleepers + 1] = process
  if process.worker then
    process.worker:on_sleep(where)
  end
  yield(WAITS)
end

--- Suspends the current coroutine until Processes:wake is called for it.
---@param where string name of the called function
function Processes:wait(where)
  local process = self:current(where)
  yield(WAITS)
  return process
end

--- Makes a waiting coroutine ready to continue.
---@param process Process
function Processes:wake(process)
  self.ready[#self.ready + 1] = process
end

--- Gives the current coroutine other limits until it next waits.
---@param limits raft.support.Limit
function Processes:use_limits(limits)
  local process = self:current "use_limits"
  process.limits = limits
  self:wake(process)
  yield(WAITS)
end

--- Returns the current process. If process:stop was called for that process,
--- ends it instead and does not return.
---@param where string name of the called function
---@return Process
function Processes:check_stop(where)
  local process = self:current(where)
  if process.is_stopping then
    yield(STOPS)
  end
  return process
end

--- Ends the sleep of a coroutine early, if it is sleeping.
---@param process Process
function Processes:interrupt(process)
  if process.wake then
    remove(self.sleepers, process)
    process.wake = nil
    self:wake(process)
  end
end

-- ---- processes -------------------------------------------------------------

local function new_process(self, place, fn, ...)
  if debug.getinfo(fn, "S").what == "C" then -- Lua 5.1 needs a Lua function
    local c_function = fn
    fn = function(...) return c_function(...) end
  end
  local process = setmetatable({
    owner = self, thread = coroutine.create(fn), place = place,
    arguments = { n = select("#", ...), ... }, waiting = {},
    spawner = self.active, sleeps = 0,
  }, Process)
  self:wake(process)
  return process
end

--- Starts fn(...) as a coroutine, which first runs when the current one waits.
---@param place string "file.lua:12: ", where it was started, for messages
---@param fn function
---@return Process
function Processes:spawn(place, fn, ...)
  local process = new_process(self, place, fn, ...)
  self.running_count = self.running_count + 1
  self.spawned = self.spawned + 1
  self.alive[process] = self.spawned
  return process
end

--- Starts fn() in the background of the current process, as for the renewals of
--- a lock. The run does not wait for it to end.
---@param fn function
---@param on_stop function makes fn end, when the current process is stopped
---@return Process
function Processes:spawn_background(fn, on_stop)
  local parent = self.active.parent or self.active --[[@as Process]]
  local process = new_process(self, user_line.place() or parent.place, fn)
  process.parent, process.on_stop = parent, on_stop
  parent.background = parent.background or {}
  table.insert(parent.background, process)
  if parent.is_stopping then
    on_stop()
  end
  return process
end

--- Starts fn() as the process of a worker. The run does not wait for its end.
---@param worker Worker
---@param place string
---@param fn function
---@return Process
function Processes:spawn_worker(worker, place, fn)
  local process = new_process(self, place, fn)
  process.worker, process.spawner = worker, nil
  return process
end

--- Ends the process of a worker wherever it is.
---@param process Process
function Processes:kill(process)
  remove(self.sleepers, process)
  process.wake = nil
  self:finish(process)
  if process == self.active then
    yield(WAITS)
  end
end

--- Suspends or resumes the process of a worker.
---@param process Process
---@param is_paused boolean
function Processes:set_paused(process, is_paused)
  process.is_paused = is_paused
  if process.is_due and not is_paused then
    process.is_due = false
    self:wake(process)
  end
end

--- Returns whether the process has ended.
---@return boolean
function Process:is_done()
  return self.is_over == true
end

--- Waits until the process has ended.
function Process:wait()
  local owner = self.owner
  local me = owner:current("process:wait")
  if not self.is_over then
    self.waiting[#self.waiting + 1] = me
    yield(WAITS)
  end
end

--- Ends the coroutine at once if it is sleeping, and otherwise when it next
--- sleeps or starts a client call. A call in progress still completes. Its
--- watches end, and its locks are no longer renewed.
function Process:stop()
  self.is_stopping = true
  if self.wake then
    remove(self.owner.sleepers, self)
    self.wake = nil
    self.owner:finish(self)
  end
  for _, process in ipairs(self.background or {}) do
    process.on_stop()
  end
end

user_line.check_calls("process", Process)

function Processes:finish(process)
  process.is_over = true
  if process.parent then
    remove(process.parent.background, process)
  elseif not process.worker then
    self.running_count = self.running_count - 1
    self.alive[process] = nil
  end
  for _, waiting in ipairs(process.waiting) do
    self:wake(waiting)
  end
end

-- ---- loop ------------------------------------------------------------------

local function fail(self, process, problem, is_endless)
  local failure = { problem = problem, process = process,
                    is_endless = is_endless }
  if type(problem) ~= "table" or not rawget(problem, "not_applicable") then
    local text = run_limits.text(problem, self.limits)
    failure.traceback = debug.traceback(process.thread, text)
    if process.worker then -- raft.client adds the stack of its coroutines
      text = ("%s (in %s)"):format(text:gsub("\nstack traceback:.*", ""),
        process.worker.name)
    end
    failure.text = user_line.explain(process.thread, text, process.place)
  end
  self.failure = failure
  self:finish(process)
end

local function resume(self, process)
  self.resumed = self.resumed + 1
  if self.resumed > RESUMES_MAX then
    return fail(self, process, ("more than %d waits while the clock of the run"
      .. " stood still: an infinite loop?"):format(RESUMES_MAX), true)
  end
  local arguments, limits = process.arguments, process.limits or self.limits
  process.arguments, process.limits = { n = 0 }, nil
  self.active, active_worker = process, process.worker
  local ok, what, is_endless = run_limits.resume(limits, nil,
    process.thread, unpack(arguments, 1, arguments.n))
  self.active, active_worker = nil, nil
  if not ok then
    fail(self, process, what, is_endless)
  elseif what == STOPS or coroutine.status(process.thread) == "dead" then
    self:finish(process)
  elseif what ~= WAITS then
    fail(self, process, run_limits.NO_YIELD)
  end
end

local function run_ready(self)
  while self.first <= #self.ready and not self.failure do
    local process = self.ready[self.first]
    self.ready[self.first] = false
    self.first = self.first + 1
    if process.is_paused then
      process.is_due = true
    elseif not process.is_over then
      resume(self, process)
    end
  end
  self.ready, self.first = {}, 1
end

local function earliest(self)
  local best
  for _, process in ipairs(self.sleepers) do
    if not best or process.wake < best then
      best = process.wake
    end
  end
  return best
end

local function by_order(a, b)
  return a.order < b.order
end

local function wake_sleepers(self)
  local now, kept, awake = self.driver.now(), {}, {}
  for _, process in ipairs(self.sleepers) do
    local list = process.wake <= now and awake or kept
    list[#list + 1] = process
  end
  table.sort(awake, by_order)
  self.sleepers = kept
  for _, process in ipairs(awake) do
    process.wake = nil
    self:wake(process)
  end
end

--- Changes the time at which the run must have ended.
---@param bound integer
function Processes:set_bound(bound)
  self.bound = bound
end

-- Builds the error for a run whose clock has reached the scenario's timeout.
-- The message names the line at which the oldest unfinished coroutine is
-- waiting. Coroutines that run none of the user's code come last.
local function run_out(self)
  local place, best = "", math.huge
  for process, number in pairs(self.alive) do
    local line = user_line.place(process.thread)
    local rank = line and number or self.spawned + number
    if rank < best then
      place, best = line or process.place, rank
    end
  end
  return { text = ("%sexpected the run to end by %.0f s, but this still waits")
    :format(place, self.bound / 1e6) }
end

--- Runs until all coroutines of the scenario have ended.
---@param is_over (fun(): boolean)? if it returns true, the loop ends early
---@return boolean ok false if the run was aborted. If the cause was an error in
--- a process or the time limit, self.failure describes it.
function Processes:run(is_over)
  self.resumed = 0
  while true do
    run_ready(self)
    if self.failure then
      return false
    elseif self.running_count == 0 or (is_over and is_over()) then
      return true
    end
    processes.check_interrupt()
    local wake, now = earliest(self), self.driver.now()
    if now >= self.bound then
      self.failure = run_out(self)
      return false
    elseif not self.driver.advance(math.min(wake or self.bound,
                                            self.bound)) then
      return false
    end
    self.resumed = self.driver.now() == now and self.resumed or 0
    wake_sleepers(self)
  end
end

processes.INTERRUPTED = "interrupted!" -- the Lua interpreter's text for Ctrl-C

--- Raises an error if the user has interrupted the command.
function processes.check_interrupt()
  if core.sim_interrupted() then
    error(processes.INTERRUPTED, 0)
  end
end

--- Checks that an argument is a function. If it is not, raises an error that
--- names the calling line of the user's code.
function processes.check_function(where, fn)
  if type(fn) ~= "function" then
    user_line.raise(where .. ": "
      .. select(2, messages.expected("a function", fn)))
  end
  return fn
end

return processes
