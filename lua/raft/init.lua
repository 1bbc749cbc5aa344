-- SPDX-License-Identifier: MIT
--
-- init.lua - the table that `require "raft"` returns.
--
-- Requiring it loads only the C module raft.core. Every other function and
-- submodule is loaded when a program first reads its field, so a program that
-- only needs a client does not load the simulator.

local core = require "raft.core"

---@class raft
---@field _VERSION string the name and the version, such as "luaraft 1.2.3"
---@field version string the version, such as "1.2.3"
---@field core table not public: the C module, which luaraft's modules call
---@field log_error function? not public: only in the sandbox, for raft.service
---@field size_of function? not public, likewise
---@field atomic table? not public, likewise, with raft.atomic
---@field errors table<string, raft.ErrorCode> describes each error code. For
--- example, raft.errors.not_leader is a raft.ErrorCode.
---@field null userdata a nil that tables can hold: { 1, raft.null, 3 }
---@field map fun(t: table): table marks a table as a map, so that an empty one
--- is not sent as an empty array: `raft.map {}`
---@field admin fun(given: string|raft.admin.Options): raft.Admin # changes
--- members and code
---@field backup raft.backup saves, verifies and restores a cluster's state
---@field cert raft.cert makes and revokes certificates for TLS
---@field check_report raft.check_report shows why a history is not
--- linearizable
---@field client raft.client sends commands and queries to a cluster
---@field copy fun(value: any): any # returns a deep copy, also in a machine.
--- See docs/reference/machines.md#changes-to-copies
---@field history raft.history records client operations for the
--- linearizability checker
---@field init fun(given: raft.init.Options): true?, string?, string? # makes
--- the directory of a member of a new cluster
---@field inspect fun(dir: string, given: { blocks: boolean? }?): true?,
--- raft.inspect.Directory|string, string? # reads and checks a member's
--- directory
---@field join fun(given: raft.join.Options): true?, string?, string? # makes
--- the directory of a member that is to be added
---@field kv raft.KV a key-value machine, see
--- docs/reference/machines.md#built-in-machines
---@field move fun(given: raft.move.Options): true?, string?, string? # stores
--- new addresses of members
---@field nemesis raft.nemesis faults for scenarios
---@field node fun(given: raft.node.Options): raft.Node?, string?, string? #
--- runs a member in this process
---@field ordered raft.ordered iterates and sorts in the same order on all
--- members
---@field plain raft.plain a client in pure Lua
---@field program raft.program checks for a user's own Raft in the simulator
---@field recover fun(given: raft.recover.Options): true?,
--- raft.recover.Found|string, string? # makes a new cluster after a majority is
--- lost
---@field report raft.report HTML pages that show a run
---@field scenario raft.scenario tests of a whole cluster
---@field schedule raft.schedule recorded runs of the simulator, as Lua
---@field shrink raft.shrink reduces a failing recorded run to a small one
---@field sim raft.sim the simulator
---@field state raft.state reads the state of a cluster, directory or backup
---@field textbook raft.textbook the engine without disk, network or clock
---@field trace raft.trace collects what happened in a run, for raft.report
---@field unit fun(machine: string, given: raft.unit.Options?): raft.Unit #
--- starts a machine for a unit test
---@field workload raft.workload clients that run operations and check results
local raft = {
  _VERSION = "luaraft " .. core.version,
  version = core.version,
  core = core,
  errors = core.errors,
  null = core.null,
  map = core.map,
}

--- Returns at once whether a table has no keys. A machine has this function
--- too. There it is faster than next(t), which has to look at every key.
---@param t table a table or a compact map
---@return boolean
function raft.is_empty(t)
  if type(t) == "userdata" then -- a compact map
    return raft.ordered.count(t) == 0
  end
  return next(t) == nil
end

---@class raft.ErrorCode
---@field number integer the same code in C and in the wire protocol
---@field text string a short description, such as "this member is not the
--- leader"
---@field is_refusal boolean a call that ends with this code has not applied
--- its command, and never will. An earlier call with the same key may have

-- Fields of raft that are modules, with the name of each module.
local MODULES = {
  backup = "raft.backup",
  cert = "raft.cert",
  check_report = "raft.check_report",
  client = "raft.client",
  history = "raft.history",
  kv = "raft.kv",
  nemesis = "raft.nemesis",
  ordered = "raft.ordered",
  plain = "raft.plain",
  program = "raft.program",
  report = "raft.report",
  scenario = "raft.scenario",
  schedule = "raft.schedule",
  shrink = "raft.shrink",
  sim = "raft.sim",
  state = "raft.state",
  textbook = "raft.textbook",
  trace = "raft.trace",
  workload = "raft.workload",
}

-- Fields of raft that are functions, as { module, name in that module }.
local FUNCTIONS = {
  admin = { "raft.admin", "open" },
  copy = { "raft.machine.sandbox.copy", "outside" },
  init = { "raft.node", "init" },
  inspect = { "raft.inspect", "open" },
  join = { "raft.admin", "join" },
  move = { "raft.internal.member.node.moved", "move" },
  node = { "raft.node", "start" },
  recover = { "raft.recover", "recover" },
  unit = { "raft.unit", "open" },
}

setmetatable(raft, {
  __index = function (self, name)
    local module, entry = MODULES[name], FUNCTIONS[name]
    if module == nil and entry == nil then
      return nil
    end
    local value = module and require(module) or require(entry[1])[entry[2]]
    rawset(self, name, value)
    return value
  end,
})

return raft
