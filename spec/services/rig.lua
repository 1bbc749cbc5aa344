-- SPDX-License-Identifier: MIT
--
-- rig.lua - one instance of a service, with a log and a clock of its own.

local core = require "raft.core"
local refusal = require "raft.support.refusal"
local workshop = require "spec.support.workshop"

local TICK_US = 10000 -- the least time between two ticks

local Rig = {}
Rig.__index = Rig

--- Opens a module, or a service S whose handlers are in 'source'.
function Rig.new(source, options)
  local machine, message
  if source:find "^raft%." then
    machine, message = core.machine_open { machine = source, options = options }
  else
    machine, message = workshop.open('local service = require "raft.service"\n'
      .. "local S = service.new()\n" .. source .. "\nreturn S",
      { options = options })
  end
  return machine and setmetatable({ machine = machine, index = 0,
    time = 1700000000000000 }, Rig), message
end

-- A refusal is returned as nil and its code, an error as nil and its text.
local function result_of(status, value)
  if status == "ok" then
    return value
  end
  return nil, select(2, refusal.of_service(value, status)) or value
end

function Rig:apply(entry)
  self.index = self.index + 1
  entry.index, entry.time = self.index, self.time
  local results = assert(self.machine:apply { entry })
  self.next_tick, self.woken = results.next_tick, results.woken
  return result_of(results[1].status, results[1].value)
end

function Rig:run(...)
  return self:apply { command = { ... } }
end

function Rig:ask(...)
  local status, value = self.machine:query({ ... },
    { index = self.index, time = self.time })
  return result_of(status, value)
end

--- Applies the ticks that the machine wants within 'us', as a leader would.
function Rig:idle(us)
  local left = us
  while self.next_tick and math.max(self.next_tick, TICK_US) <= left do
    local elapsed = math.max(self.next_tick, TICK_US)
    self.time, left = self.time + elapsed, left - elapsed
    assert(not select(2, self:apply { elapsed = elapsed }))
  end
  self.time = self.time + left
  if self.next_tick then
    self:apply { elapsed = left }
  end
end

--- Starts the new timers, and lets 'us' pass on both clocks.
function Rig:pass(us)
  self:apply { elapsed = 0 }
  self.time = self.time + us
  return self:apply { elapsed = us }
end

--- Restores a snapshot of 'other'.
function Rig:restore(other)
  local pieces = {}
  assert(other.machine:snapshot())
  repeat
    local piece = assert(other.machine:pull())
    pieces[#pieces + 1] = piece ~= "" and piece or nil
  until piece == ""
  self.index, self.time = other.index, other.time
  return self.machine:restore(pieces)
end

return Rig
