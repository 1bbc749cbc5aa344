-- SPDX-License-Identifier: MIT
--
-- process.lua - one process of a member that runs a program: its timers, and
-- its outputs on their way to the simulator.
--
-- Outputs wait in a queue until the turn ends. Process:flush then passes them
-- on in order, and stops after a sync; the rest follows when the sync is done.
-- The methods do not depend on the program's language, and expect valid
-- arguments.

local core = require "raft.core"
local json = require "raft.internal.support.json"

local decode = core.decode

---@class ProgramRequest a command or query of a client
---@field command any
---@field is_query boolean
---@field client integer? with the option exactly_once, for commands
---@field sequence integer? counts the commands of that client

---@class ProgramTimer
---@field time integer when it expires
---@field order integer
---@field due integer? 'time' unless it is held; see held_timers.lua
---@field can_wait boolean? whether it is long enough to be held
---@field shown integer? see shown.lua

---@class ProgramNetwork what the processes of a run share
---@field latency integer microseconds
---@field latency_dist string
---@field sent integer messages to members, whether or not they have arrived
---@field wrong_replies table<string, string> by type; see Clients:call_of

---@class ProgramProcess
---@field id integer the member
---@field now integer the member's clock in this turn, in microseconds
---@field state table what checks and reports see. The table must stay the same
--- for the life of the process.
---@field code ProgramCode?
---@field is_syncing boolean
---@field inputs table[] the inputs that wait for the end of a sync
---@field outputs table the outputs; those from 'next' on are not passed on yet
---@field handle raft.core.Sim
---@field network ProgramNetwork
---@field observe fun(event: ProgramEvent)?
---@field timers table<any, ProgramTimer>
---@field errands table<any, function> of Process:later, by the name of a timer
---@field services table what services.lua keeps for the whole run
---@field calls table<ProgramRequest, integer[]> connection and id of a request
local Process = {}
Process.__index = Process

local process = {}

--- Maelstrom's error codes that promise that a request had no effect.
process.DEFINITE = { [1] = true, [10] = true, [11] = true, [12] = true,
  [14] = true, [20] = true, [21] = true, [22] = true, [30] = true }

--- Creates the process of a member that has just started.
---@param handle raft.core.Sim
---@param id integer
---@param observe fun(event: ProgramEvent)? receives each output as it leaves
---@return ProgramProcess
function process.new(handle, id, observe)
  return setmetatable({ handle = handle, id = id, observe = observe, state = {},
    inputs = {}, outputs = {}, is_syncing = false, is_dirty = false,
    timers = {}, errands = {}, timer_count = 0, wakes = math.huge,
    calls = setmetatable({}, { __mode = "k" }) }, Process)
end

-- ---- outputs ----------------------------------------------------------------

local function add(self, output)
  self.outputs[#self.outputs + 1] = output
end

--- Sends a message.
---@param to integer
---@param bytes string an encoded value; the receiver's code gets it decoded
---@param label string for reports: the type, then a space and any details
function Process:send(to, bytes, label)
  add(self, { kind = "send", to = to, bytes = bytes, label = label })
end

--- Writes a value.
---@param key string|number
---@param bytes string the encoding of { key, value }, or { key } to remove it
function Process:store(key, bytes)
  self.is_dirty = true
  add(self, { kind = "store", key = key, bytes = bytes })
end

--- Holds later outputs and all inputs until the earlier writes are durable.
function Process:sync()
  if self.is_dirty then
    self.is_dirty = false
    add(self, { kind = "sync" })
  end
end

--- Returns whether this process has received a request, and not answered it.
---@param request any
---@return boolean
function Process:is_open(request)
  return self.calls[request] ~= nil
end

local function answer(self, request, output)
  output.request, output.call = request, self.calls[request]
  self.calls[request] = nil
  add(self, output)
end

--- Answers an open request.
---@param request ProgramRequest
---@param bytes string the encoded result
function Process:reply(request, bytes)
  answer(self, request, { kind = "reply", bytes = bytes })
end

--- Answers that an open request had no effect.
---@param request ProgramRequest
---@param leader integer? the member that the client should try
function Process:refuse(request, leader)
  answer(self, request, { kind = "refuse", leader = leader })
end

--- Answers that the outcome of an open request is unknown.
---@param request ProgramRequest
function Process:give_up(request)
  answer(self, request, { kind = "give_up" })
end

--- Answers an open request with one of Maelstrom's errors. Unlike a refusal, a
--- definite error does not make the client try another member.
---@param request ProgramRequest
---@param body { type: "error", code: any, text: any }
function Process:fail(request, body)
  answer(self, request, { kind = "fail", body = body })
end

local EMIT = {}

function EMIT.send(self, out)
  self.network.sent = self.network.sent + 1
  self.handle:program_send(self.id, out.to, out.bytes, out.label,
    self:latency())
end

function EMIT.store(self, out)
  self.handle:program_store(self.id, out.bytes)
end

function EMIT.sync(self)
  self.is_syncing = true
  self.handle:program_sync(self.id)
end

function EMIT.reply(self, out)
  self.handle:program_reply(self.id, out.call[1], out.call[2], out.bytes)
end

function EMIT.refuse(self, out)
  self.handle:program_fail(self.id, out.call[1], out.call[2], "not_leader",
    out.leader)
end

function EMIT.give_up(self, out)
  self.handle:program_fail(self.id, out.call[1], out.call[2], "unknown")
end

-- The body travels as the error's text; Host:take decodes it.
function EMIT.fail(self, out)
  local code = process.DEFINITE[out.body.code] and "conflict" or "unknown"
  self.handle:program_fail(self.id, out.call[1], out.call[2], code, nil,
    json.encode(out.body))
end

local function show(self, out)
  out.id = self.id
  if out.bytes then
    local _, value = decode(out.bytes)
    if out.kind == "send" then
      out.message = value
    elseif out.kind == "reply" then
      out.result = value
    else
      out.value, out.size = value[2], #out.bytes
    end
  end
  self.observe(out)
end

--- Passes the waiting outputs to the simulator, up to the first sync.
function Process:flush()
  local outputs = self.outputs
  local at = outputs.next or 1
  while outputs[at] and not self.is_syncing do
    local out = outputs[at]
    at = at + 1
    EMIT[out.kind](self, out)
    if self.observe then
      show(self, out)
    end
  end
  if outputs[at] then
    outputs.next = at
  elseif at > 1 then
    self.outputs = {}
  end
end

-- ---- timers, chance, records ------------------------------------------------

local function wake_at(self, time)
  if time < self.wakes then
    self.wakes = time
    self.handle:program_wake(self.id, time)
  end
end

--- Sets the timer of that name, or ends it.
---@param name string|number
---@param us integer? from now; nil ends the timer
function Process:set_timer(name, us)
  self.timer_count = self.timer_count + 1
  self.timers[name] = us and { time = self.now + us, order = self.timer_count }
  if us then
    wake_at(self, self.now + us)
  end
end

--- Calls a function of luaraft's own in a later turn, unless the process ends.
---@param us integer
---@param fn function
function Process:later(us, fn)
  local name = "$service " .. self.timer_count
  self.errands[name] = fn
  self:set_timer(name, us)
end

local function first_timer(self)
  local name, first
  for key, timer in next, self.timers do
    if not first or timer.time < first.time
       or timer.time == first.time and timer.order < first.order then
      name, first = key, timer
    end
  end
  return name, first and first.time or math.huge
end

--- Removes the timer that expired first, after the simulator has woken the
--- process. The next one gets a turn of its own.
---@return string|number|nil name nil: none has expired
function Process:take_timer()
  local name, time = first_timer(self)
  local expired = time <= self.now and name or nil
  if expired then
    self.timers[expired] = nil
    time = select(2, first_timer(self))
  end
  self.wakes = math.huge
  wake_at(self, time)
  return expired
end

--- Returns a number from 1 to n that depends on the seed.
---@param n integer
---@return integer
function Process:random(n)
  return self.handle:program_random(self.id, n)
end

--- Returns the delay of one message, by the scenario's option 'latency'.
---@return integer us
function Process:latency()
  local mean, shape = self.network.latency, self.network.latency_dist
  if mean == 0 or shape == "constant" then
    return mean
  end
  local share = self:random(1000000) / 1000000
  return math.floor(mean * (shape == "uniform" and 2 * share
    or -math.log(share)))
end

--- Adds a record to the trace.
---@param text string
function Process:log(text)
  self.handle:program_log(self.id, text)
end

return process
