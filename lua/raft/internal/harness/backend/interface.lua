-- SPDX-License-Identifier: MIT
--
-- interface.lua - what a scenario may ask of its back end, cluster.handle.
--
--   kind        its members                          defined in
--   simulator   luaraft, simulated                   sim/backend.lua, core.Sim
--   program     a user's program, in the simulator   program/host.lua
--   processes   luaraft, as real processes           chaos/cluster.lua
--   service     another service, such as Redis       chaos/external/cluster.lua
--
-- Every back end has everything that this file declares, so callers never test
-- for a field. What it has no use for has a neutral default. A fault that it
-- cannot have (faults.lua) ends the run as not applicable. Times are
-- microseconds. As an end of a link, 0 means all clients.

local faults = require "raft.internal.harness.backend.faults"
local random = require "raft.internal.support.random"

---@alias BackendKind "simulator"|"program"|"processes"|"service"

---@class Backend: BackendRun, BackendMembers, BackendClients, BackendFaults
---@class BackendFaults: BackendNetwork, BackendDevices, BackendNemesis

---@class BackendRun: BackendRecords
---@field kind BackendKind
---@field duration_us integer? of "processes": what the caller has asked for
---@field now fun(self): integer
---@field advance fun(self, time: integer): boolean runs until then, or until a
--- call ends; false: the run has failed
---@field watch fun(self, time: integer): boolean like advance, but returns as
--- soon as it can after a record of the level info or above
---@field leap fun(self, us: integer) skips simulated time
---@field settle fun(self): boolean ends all faults, and waits for recovery
---@field result fun(self): SimResult
---@field conclude fun(self): table? a violation found after all other checks
---@field close fun(self)

---@class BackendMembers: BackendAdmin
---@field start fun(self, id: integer)
---@field kill fun(self, id: integer)
---@field freeze fun(self, ids: integer[]) stops members that the caller kills
--- or crashes next, so that none of them outlives another
---@field pause fun(self, id: integer)
---@field resume fun(self, id: integer)
---@field status fun(self, id: integer): table
---@field process fun(self, id: integer): table 'state' and 'paused' of the
--- status, without asking the member
---@field state fun(self, id: integer, wait: function?): true?, any, string?
--- of its machine. The codes are "unreachable", "busy", "machine" and
--- "unsupported". Real members need wait(condition), which lets the run go on
---@field leader fun(self): integer?
---@field shard_roles fun(self): table<integer, string>? "leader" or "follower"
--- by member; nil: the cluster has one leader at a time
---@field takes_part fun(self, id: integer): boolean false: it is a spare or
--- removed, and has no process
---@field app_names fun(self): table<integer, string>? the processes of an
--- application, whose ids follow those of the members (chaos/apps/)
---@field app_operations fun(self): table[] the HTTP requests to them
---@field knows_leader fun(self): boolean false: 'leader' names any member
---@field is_electing fun(self): boolean whether a leader is worth waiting for
---@field startup_timeout string how long a workload waits for the first leader

---@class BackendClients
---@field client fun(self, has_session: boolean, ...): integer
---@field invoke fun(self, client: integer, ...): integer?, string?, string?
---@field cancel fun(self, client: integer, call: integer) makes it end soon
---@field take fun(self, client: integer): table? its oldest finished call
---@field request fun(self, request: table, on_end: function) starts an
--- AppRequest; on_end receives the results of cluster:http
---@field operations fun(self): table[]
---@field servers fun(self): integer[] the members that can each be asked for
--- final reads. None for luaraft's, whose results 'settle' compares
---@field pin fun(self, client: integer, id: integer) its next calls go only to
--- that member, and a refusal ends them with "not_leader"
---@field isolation fun(self): string? the level that its transactions claim
---@field count_blind_waits fun(self): integer? see CountedCall

---@class BackendNetwork
---@field cut fun(self, from: integer, to: integer) cuts are counted
---@field mend fun(self, from: integer, to: integer)
---@field cut_client fun(self, client: integer, to: integer[], from: integer[])
--- replaces the cuts between one client and the members
---@field reset fun(self, from: integer, to: integer)
---@field slow_link fun(self, from: integer, to: integer, us: integer?)
---@field heal fun(self) ends all cuts and delays of links
---@field set fun(self, name: string, value: any) a rate or delay of all links

--- Also the actions that faults.lua marks as a 'switch'.
---@class BackendDevices
---@field crash fun(self, id: integer, keeps: string?)
---@field slow fun(self, id: integer, us: integer?)
---@field fill fun(self, id: integer, bytes: integer?)
---@field fail fun(self, id: integer, part: string, nth: integer?)
---@field lie fun(self, id: integer, state: string?)
---@field may_lose fun(self, id: integer): boolean, string?, integer? whether a
--- quorum would recover. If not, why: "quorum" (the default), "lost",
--- "changed", or "unmet" and the member that would not notice the loss
---@field amnesia fun(self): boolean, integer? whether lying disks have left no
--- majority with its data; a member that has forgotten data, but taken part
---@field lose fun(self, id: integer) counts a loss, for may_lose
---@field wipe fun(self, id: integer)
---@field rot fun(self, id: integer, aim: any): boolean 'aim': RotOptions, only
--- for another service
---@field set_back fun(self, id: integer, copy: integer)
---@field undo_set_back fun(self, id: integer): boolean
---@field jump fun(self, id: integer, us: integer)
---@field drift fun(self, id: integer, ppm: integer)

--- Requests that are sent to the member 'id'. Nothing waits for the outcome,
--- except that real members get 300 ms to answer, or less with 'is_brief'.
---@class BackendAdmin
---@field transfer fun(self, id: integer, to: integer?, _: nil, is_brief: any)
---@field set_members fun(self, id: integer, voters: table, learners: table?,
--- is_brief: any)
---@field refusal fun(self, id: integer): string?, string? the message and the
--- code, if the member has refused the request that was just sent
---@field has_members fun(self, voters: table, learners: table): boolean whether
--- a change to these sorted lists is complete
---@field snapshot fun(self, id: integer)
---@field begin_action fun(self, id: integer, name: string): ActionAttempt?
---@field upgrade fun(self, id: integer, code: string, way: string?, us: any)

---@class BackendRecords
---@field trace_span fun(self): integer, integer the first and last kept record
---@field trace fun(self, at: integer): string?, integer, integer, integer
---@field record fun(self, at: integer): table? a kept one, see trace.lua
---@field fault_records fun(self): table[]? a list with the records of all
--- faults; nil: the first ones are lost
---@field process_logs fun(self): ProcessLog[] the files that processes print to
---@field logs fun(self, most: integer): table[]? see trace.logs
---@field view fun(self, id: integer): string? the encoded snapshot() of a
--- simulated member
---@field keep_entries fun(self) # makes the simulator keep those of 'entries'
---@field entries fun(self): raft.story.Entry[] what its machines have applied
---@field notes fun(self, skipped: integer?): table[] what the watchers of a
--- machine in Lua have noted; the simulator omits the first 'skipped' notes
---@field keep_steps fun(self, capacity: integer) for the playback of a report
---@field take_steps fun(self): string[]?
---@field count_steps fun(self): integer?

---@class BackendNemesis
---@field lacks fun(self, fault: FaultRow, o: table, is_mixed: boolean?): Lack?
--- why a nemesis with the options 'o' cannot work. Asking changes nothing
---@field expects_maelstrom fun(self): boolean its members assume that no
--- process is killed, and no message duplicated
---@field new_streams fun(self, seed: integer): Streams
---@field hits fun(self, name: string, from: integer, to: integer): integer?
--- grows when that fault strikes (core/base/hit.h); nil: that is not known
---@field journal Journal records the faults of the nemesis, for a replay

--- What luaraft chaos also asks of "processes" and of a "service".
---@class RealBackend: Backend
---@field member_count integer
---@field report_progress fun(self, progress: function?)
---@field keep_journal fun(self): ScheduledFault[]
---@field merged fun(self): table[], integer the latest records, and since when
---@field around fun(self, from: number, to: number): table[]
---@field with_output fun(self, records: table[], span: table): table[] adds the
--- lines that the members have printed
---@field service_report fun(self): table? the field 'service' of a Run

---@class Lack
---@field text string the whole message
---@field need string what is missing, such as "members of luaraft"
---@field fault string? the nemesis, with the option that is in the way

local interface = {}

-- ---- defaults --------------------------------------------------------------

local function nothing() end

local function constant(value)
  return function()
    return value
  end
end

local DEFAULTS = {
  conclude = constant(nil),
  amnesia = constant(false),
  freeze = nothing, -- simulated time stands still between two faults
  takes_part = constant(true),
  app_names = constant(nil),
  app_operations = constant {},
  knows_leader = constant(true),
  shard_roles = constant(nil),
  is_electing = constant(false),
  startup_timeout = "0s",
  servers = constant {},
  pin = nothing,
  request = nothing,
  isolation = constant("strict-serializable"),
  count_blind_waits = constant(nil),
  begin_action = constant(nil),
  undo_set_back = constant(false),
  record = constant(nil),
  logs = constant(nil),
  process_logs = constant {},
  notes = constant {},
  view = constant(nil),
  keep_steps = nothing,
  keep_entries = nothing,
  entries = constant {},
  take_steps = constant(nil),
  count_steps = constant(nil),
  expects_maelstrom = constant(false),
  hits = constant(nil),
  refusal = constant(nil),
  journal = { follow = nothing, inherit = nothing, enter = nothing,
              ignore = nothing, note = nothing, follows = constant(false) },
}

function DEFAULTS.watch(self, time)
  return self:advance(time)
end

function DEFAULTS.process(self, id)
  return self:status(id)
end

function DEFAULTS.has_members(self, voters, learners)
  local leader = self:leader()
  local status = leader and self:status(leader) or {}
  return status.voters ~= nil and not status.outgoing[1]
    and status.configuration <= status.commit
    and table.concat(status.voters, " ") == table.concat(voters, " ")
    and table.concat(status.learners, " ") == table.concat(learners, " ")
end

function DEFAULTS.state()
  return nil, "only machines in Lua show their state", "unsupported"
end

-- Without real timing, coroutines run in the same order each time, and can
-- share one stream of random numbers.
function DEFAULTS.new_streams(_, seed)
  local generator = random.new(seed)
  return { split = nothing,
    number = function(_, bound)
      return generator:number(bound)
    end,
    apart = function(_, fn, ...)
      fn(...)
    end }
end

local MEMBERS = { simulator = "simulated members", program = "a program",
  processes = "real processes", service = "another service" }

--- Says why a back end cannot have a fault according to its row alone.
---@param backend { kind: BackendKind }
---@param fault FaultRow
---@return Lack?
function interface.lacks(backend, fault)
  local on = fault.on
  if on[backend.kind] then
    return nil
  end
  local need = "members of luaraft"
  if not (on.simulator or on.processes) then
    need = MEMBERS.service
  elseif not (on.simulator and on.processes) then
    need = on.simulator and MEMBERS.simulator or MEMBERS.processes
  end
  return { need = need, text = fault.refusal
    or ("the fault %s needs %s, got %s"):format(fault.kind
      and fault.name .. " " .. fault.kind or fault.name, need,
      MEMBERS[backend.kind]) }
end

DEFAULTS.lacks = interface.lacks

--- Gives a back end a method for each action that it cannot have, unless it has
--- written one.
---@param class table has its 'kind'
---@param refuse fun(self: any, name: string) raises "not applicable"
function interface.add_refusals(class, refuse)
  for _, fault in ipairs(faults.rows) do
    if fault.action and not (fault.on[class.kind] or class[fault.name]) then
      class[fault.name] = function(self)
        refuse(self, fault.name)
      end
    end
  end
end

local function refuse_by_row(self, name)
  error({ not_applicable = interface.lacks(self, faults.row(name)).text }, 0)
end

--- Makes a class a back end: adds the defaults that it does not replace, and
--- the refusals.
---@param class table
---@param kind BackendKind
---@param refuse fun(self: any, name: string)? default: with interface.lacks
function interface.implement(class, kind, refuse)
  class.kind = kind
  for name, default in pairs(DEFAULTS) do
    class[name] = class[name] or default
  end
  interface.add_refusals(class, refuse or refuse_by_row)
end

return interface
