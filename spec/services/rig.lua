-- SPDX-License-Identifier: MIT
--
-- rig.lua - one instance of a service, with a log and a clock of its own.

local core = require "raft.core"
local old_version = require "spec.support.old_version"
local refusal = require "raft.internal.support.refusal"
local workshop = require "spec.support.workshop"

local Rig = {}
Rig.__index = Rig

--- Returns the file of a service S whose handlers are in 'source'.
function Rig.file_of(source)
  return 'local service = require "raft.service"\nlocal S = service.new()\n'
    .. source .. "\nreturn S"
end

--- Makes a rig of an open machine.
function Rig.of(machine)
  return setmetatable({ machine = machine, index = 0, time = 1700000000000000 },
    Rig)
end

--- Opens a module, or a service S whose handlers are in 'source'.
function Rig.new(source, options)
  local machine, message
  if source:find "^raft%." then
    machine, message = core.machine_open { machine = source, options = options }
  else
    machine, message = workshop.open(Rig.file_of(source), { options = options })
  end
  return machine and Rig.of(machine), message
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

--- Lets 'us' pass, and applies a tick if the machine wants one by then.
function Rig:idle(us)
  self.time = self.time + us
  self.untold = self.next_tick and (self.untold or 0) + us or 0
  if self.next_tick and self.next_tick <= self.untold then
    local elapsed = self.untold
    self.untold = 0
    assert(not select(2, self:apply { elapsed = elapsed }))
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

--- Upgrades to a service S whose handlers are in 'source'. Returns its code.
function Rig:upgrade(source, options, semantics)
  local path = workshop.write(Rig.file_of(source))
  local code = old_version({ machine = path, machine_options = options },
    semantics)
  os.remove(path)
  self.index, self.number = self.index + 1, (self.number or 1) + 1
  assert(self.machine:prepare { code = code, number = self.number,
    index = self.index, time = self.time, trial = true })
  assert(self.machine:switch())
  return code
end

return Rig
