-- SPDX-License-Identifier: MIT
--
-- run.lua - performs the steps of one driven run.
--
-- A driven run tests a machine for which nobody has written a scenario:
-- raft.drive sends generated calls to a cluster, and injects faults between
-- them. The run is a list of steps (steps.lua), so that a failure can be shrunk
-- and saved.
--
-- Random calls and faults run in the background, so they overlap: a call starts
-- after a short random delay, as soon as a client is free. A saved call or
-- fault ends before the next step begins, unless it has 'background'. A sleep
-- first waits for the end of all calls and faults.

local Script = require "raft.internal.fuzz.save.script"
local Subject = require "raft.internal.fuzz.drive.subject"
local drive_steps = require "raft.internal.fuzz.drive.steps"
local durations = require "raft.internal.fuzz.save.durations"
local faults = require "raft.internal.fuzz.drive.faults"
local quantity = require "raft.internal.support.quantity"
local random = require "raft.internal.support.random"
local show = require("raft.internal.fuzz.compare.explain").show
local sleep = require "raft.internal.fuzz.drive.sleep"
local stderr = require "raft.internal.support.warnings"
local tables = require "raft.internal.support.tables"
local warnings = require "raft.internal.member.watcher.warnings"

---@class DriveReport
---@field is_guessed boolean the machine has no generator and no declarations
---@field counts table<string, integer> 'commands' and 'questions' that were
--- sent, how many of each 'succeeded' and were 'answered', and how many of the
--- successful commands have returned false ('declined')
---@field handlers table<string, integer> successes of each command of a service
---@field steps DriveStep[] the steps that have begun
---@field texts table<integer, string> what each step has done
---@field leapt_us integer the time that leaps have skipped
---@field remark table? a note that says since when no command has succeeded

---@class DriveRun
---@field cluster Cluster
---@field subject DriveSubject
---@field options DriveOptions
---@field free Client[] clients without a call
---@field named table<string, Client> the client of each caller. Its calls
--- occupy a client of 'free' too, which limits how many calls overlap
---@field busy integer how many calls and faults have not ended
---@field waiting Process? it waits for one of them to end
---@field notes_read integer how many notes check_runaway has already read
---@field report DriveReport
---@field script raft.fuzz.Script of the real calls among the steps
---@field is_saved boolean? there is such a call
---@field needs_state table<DriveStep|string, true> steps, or their names
---@field played table[] each step as the shrinker needs it
---@field current table the latest of those
---@field pending table<string, true> the names of calls that have not ended
local Run = {}
Run.__index = Run

local PAUSE_US = 30000 -- the longest before a step
local POLL_US, AWAIT_MAX_US = 1000, 3600 * 1000000
local TIMEOUT = "5s" -- of a call; longer than any fault
local WAITS = { "100ms", "1s", "3s" }
local READS = { "linear", "follower" }

---@param cluster Cluster
---@param options DriveOptions
---@return DriveRun
function Run.new(cluster, options)
  local subject = Subject.new(cluster, options)
  local self = setmetatable({ cluster = cluster, subject = subject,
    options = options,
    free = {}, named = {}, busy = 0, notes_read = 0, report = subject.report,
    script = Script.new(), played = {}, pending = {}, needs_state = {} }, Run)
  for _, step in ipairs(options.steps or {}) do
    self.is_saved = self.is_saved or drive_steps.is_call(step)
    for _, reference in ipairs(drive_steps.references(step)) do
      if reference.of == "state" then
        self.needs_state[reference.step or step] = true
      end
    end
  end
  for i = 1, options.clients do
    self.free[i] = cluster:client { timeout = TIMEOUT }
  end
  return self
end

local function pick(generator, list)
  return list[generator:number(#list)]
end

-- Ends the run if a call has hit the sandbox's limit of steps. Each member
-- would spend the whole limit on each further such call.
function Run:check_runaway()
  local notes = self.cluster.handle:notes(self.notes_read)
  local text = warnings.runaway(notes)
  self.notes_read = self.notes_read + #notes
  if text then
    error(text, 0)
  end
end

-- Waits for a condition that only the end of a call or a fault makes true. It
-- returns when cluster:wait_until would, as saved runs need, but does not poll.
local function await(self, condition)
  local cluster = self.cluster
  local processes, began = cluster.processes, cluster:now()
  while not condition() and cluster:now() < began + AWAIT_MAX_US do
    self.waiting = processes:current "drive"
    processes:sleep_until(began + AWAIT_MAX_US, "drive")
    self.waiting = nil
  end
  local rest = (began - cluster:now()) % POLL_US
  if rest > 0 then
    processes:sleep_until(cluster:now() + rest, "drive")
  end
end

---@param body function
function Run:in_background(body)
  self.busy = self.busy + 1
  self.cluster:spawn(function()
    body()
    self:check_runaway()
    self.busy = self.busy - 1
    if self.waiting then
      self.cluster.processes:interrupt(self.waiting)
    end
  end)
end

-- ---- calls -----------------------------------------------------------------

local function add(counts, name)
  counts[name] = counts[name] + 1
end

local function send(self, call)
  local report, call_options =
    self.report, { read = call.read, wait = call.wait }
  local number, client = #report.steps, table.remove(self.free, 1)
  local verb, value = call.verb, call.value
  self.pending[call.name or ""] = true
  add(report.counts, verb == "query" and "questions" or "commands")
  local text = ("%s %s%s"):format(verb, show(value),
    call_options.wait and ", wait " .. call_options.wait or "")
  local caller, sender = call.caller, client
  if caller then
    sender = self.named[caller]
      or self.cluster:client { timeout = TIMEOUT, caller = caller }
    self.named[caller], text = sender, ("as %s: %s"):format(caller, text)
  end
  report.texts[number] = text
  self:in_background(function()
    local function try(sent) return sender:try(verb, sent, call_options) end
    local ok, result, code
    if drive_steps.is_call(call.drive_step) then
      value, ok, result, code = durations.send(call, value, try)
      call.value = value
    else
      ok, result, code = try(value)
    end
    call.is_ok, call.answer = ok == true and result ~= false, result
    self.pending[call.name or ""] = nil
    if drive_steps.is_call(call.drive_step) then
      self.script:note(self.subject.commands.handlers, call, value, ok, result)
    end
    if not ok then
      report.texts[number] = ("%s: %s: %s"):format(text, code, show(result))
      if verb == "propose" then
        self.subject:count_failure(report.texts[number])
      end
    else
      report.texts[number] = ("%s --> %s"):format(text, show(result))
      if verb == "query" then
        add(report.counts, "answered")
      else
        self.subject:count_success(value, result, caller)
      end
    end
    table.insert(self.free, client)
  end)
end

local function send_drawn(self, generator, verb, value)
  local call, commands = self.current, self.subject.commands
  local handler = commands.handlers:find(value)
  call.verb, call.value, call.read, call.wait = verb, value, nil, nil
  if verb == "query" then
    call.read = pick(generator, READS)
  end
  if (verb == "query" or handler and handler.has_guard)
     and generator:number(2) == 1 then
    call.wait = pick(generator, WAITS)
  end
  call.caller = commands:caller()
  send(self, call)
end

-- Reads the state now if a reference needs the state before this step.
local function read_state(self, step)
  local cluster, state = self.cluster, nil
  if self.needs_state[step] or self.needs_state[step.name] then
    state = Script.with_records((cluster:state(cluster:await_leader())))
  end
  return function() return state end
end

local function await_client(self, generator)
  await(self, function() return self.free[1] ~= nil end)
  self.subject.commands.generator = generator
end

local STEPS = {}

function STEPS.propose(self, generator)
  local call = self.current
  await_client(self, generator)
  for _, reference in ipairs(drive_steps.references(call.drive_step)) do
    await(self, function() return not self.pending[reference.step] end)
  end
  call.state = read_state(self, call.drive_step)
  local value, is_skipped = self.script:resolve(call, call.state)
  if is_skipped then
    table.remove(self.played)
  else
    call.value = self.subject.commands.handlers:with_units(value,
      call.verb == "query" and "query" or "command")
    send(self, call)
  end
end

STEPS.query = STEPS.propose

function STEPS.call(self, generator)
  await_client(self, generator)
  local value, is_query = self.subject:draw()
  send_drawn(self, generator, is_query and "query" or "propose", value)
end

function STEPS.ask(self, generator)
  local commands = self.subject.commands
  local handlers, handle = commands.handlers, self.cluster.handle
  commands.generator = generator
  local reading = commands:reading(handle:notes())
  local has_none = handlers.command[1] and not handlers.query[1]
  if not reading and (commands.asked or has_none) then
    return STEPS.call(self, generator)
  end
  await_client(self, generator)
  send_drawn(self, generator, "query", reading or commands:query())
end

-- ---- faults ----------------------------------------------------------------

tables.update(STEPS, faults)

local AMID_UPGRADE = { "crash", "crash_all", "partition", "pause", "restore" }

-- Calls wait meanwhile, since one version need not accept those of the other.
function STEPS.upgrade(self, generator)
  await(self, function() return #self.free == self.options.clients end)
  self:in_background(function()
    self.cluster:sleep(("%dus"):format(generator:number(PAUSE_US)))
    local fault, texts = pick(generator, AMID_UPGRADE), self.report.texts
    STEPS[fault](self, generator)
    texts[#self.report.steps] = "amid a fault: " .. fault
  end)
  self.subject:upgrade()
  self.cluster:sleep(PAUSE_US .. "us") -- the fault begins within this step
end

-- ---- the run ---------------------------------------------------------------

-- A short run goes on to its first success, for at most so many steps.
local TRIES_MAX = 40
local REAL_SLEEP = "300ms"
local REAL_BURST = 6 -- calls for each drawn one, as faults take much time

local function await_all(self)
  await(self, function() return self.busy == 0 end)
end

local function perform_sleep(self, step)
  local us = assert(quantity.duration(step[2]))
  self.current.verb, self.current.value = "advance", us
  await_all(self)
  self.cluster.pauses = self.cluster.pauses + 1
  self.current.state = read_state(self, step)
  self.script:resolve(self.current, self.current.state)
  if self.cluster.handle.kind == "simulator" then
    sleep.simulate(self, us, step)
  else
    sleep.run(self, us)
  end
end

local function perform(self, step)
  local is_numbered = drive_steps.is_numbered(step)
  local current = is_numbered and {} or tables.copy(step)
  current.verb, current.drive_step, self.current = step[1], step, current
  current.is_generated = self.subject.commands.source ~= nil
    or self.options.upgrade_from ~= nil
  table.insert(self.report.steps, step)
  table.insert(self.played, current)
  if step[1] == "sleep" then
    return perform_sleep(self, step)
  end
  local generator = random.new(is_numbered and step[2] or 1)
  if is_numbered then
    current.delay = ("%dus"):format(generator:number(PAUSE_US))
    current.background = step.background ~= false
  else
    current.value = step[2]
  end
  if current.delay and (current.background or not is_numbered) then
    self.cluster:sleep(current.delay)
  end
  STEPS[step[1]](self, generator)
  if not current.background then
    await_all(self)
  end
end

---@param steps DriveStep[]
function Run:play(steps)
  local cluster = self.cluster
  cluster:await_leader()
  for _, step in ipairs(steps) do
    if step[1] == "sleep" and cluster.handle.kind == "processes" then
      stderr.once(("a step sleeps for %s of real time; luaraft sim skips it")
        :format(step[2]))
    end
    perform(self, step)
  end
end

--- Adds the report to the result.
---@param result SimResult
---@return table latest see Scenario
---@return Findings
function Run:conclude(result)
  local last = self.current
  if last and (last.verb == "call" or last.verb == "ask"
     or drive_steps.is_call(last.drive_step) and not last.state) then
    table.remove(self.played) -- the run has ended before it was sent
  end
  if last and last.verb == "advance" and not last.timers then
    sleep.count_timers(self) -- the run has failed in this sleep
  end
  if self.is_saved then
    self.report.is_guessed = false
  end
  local findings = self.subject:conclude(result, self.script)
  return { played = self.played, has_moved = self.script.has_moved }, findings
end

local function perform_real(self, step)
  local word = step[1]
  perform(self, word == "sleep" and { word, REAL_SLEEP } or step)
  if word == "call" or word == "ask" then
    for _ = 2, REAL_BURST do
      table.insert(self.report.steps, step)
      STEPS[word](self, self.subject.commands.generator)
    end
  end
end

local function perform_for(self, us)
  local cluster, report = self.cluster, self.report
  local ends = cluster:now() + us
  while true do
    report.texts, self.played = {}, {} -- only for shrinking; they would pile up
    for _, step in ipairs(drive_steps.draw(cluster)) do
      local has_tried = report.counts.succeeded > 0 or report.steps[TRIES_MAX]
      if has_tried and cluster:now() >= ends then
        return
      end
      perform_real(self, step)
    end
  end
end

--- Performs random steps on real members, where no time can be skipped.
---@param us integer for how long, not counting an upgrade
function Run:play_for(us)
  self.cluster:await_leader()
  if self.options.upgrade_from then
    perform_for(self, us / 3)
    perform(self, drive_steps.upgrade(self.cluster))
    perform_for(self, us * 2 / 3)
  else
    perform_for(self, us)
  end
end

return Run
