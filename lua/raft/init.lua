-- SPDX-License-Identifier: MIT
--
-- init.lua - the table that `require "raft"` returns.
--
-- Requiring it loads only the C module raft.core. Every other function and
-- submodule is loaded when a program first reads its field, so a program that
-- only needs a client does not load the simulator.

local core = require "raft.core"

---@class raft
---@field _VERSION string "luaraft " and the version
---@field version string
---@field core table not public: the C module, which luaraft's modules call
---@field log_error function? not public: only in the sandbox, for raft.service
---@field size_of function? likewise
---@field atomic table? likewise, if the machine requires raft.atomic
---@field errors table<string, raft.ErrorCode> describes each error code, such
--- as errors.not_leader
---@field null userdata a nil that tables can hold: { 1, raft.null, 3 }
---@field map fun(t: table): table marks a table as a map, so that an empty one
--- is not sent as an empty array: raft.map {}
---@field admin fun(given: string|raft.admin.Options): raft.Admin
---@field backup raft.backup saves, verifies and restores a cluster's state
---@field cert raft.cert makes and revokes certificates for TLS
---@field check_report raft.check_report shows why a history is not
--- linearizable
---@field client raft.client see raft/client.lua; raft.client { "host:port" }
---@field history raft.history records client operations for the
--- linearizability checker
---@field init fun(given: raft.init.Options): true?, string?, string?
---@field inspect fun(dir: string, given: { blocks: boolean? }?): true?,
--- raft.inspect.Directory|string, string?
---@field join fun(given: raft.join.Options): true?, string?, string?
---@field kv raft.KV a ready-made machine: a key-value store
---@field move fun(given: raft.move.Options): true?, string?, string?
---@field nemesis raft.nemesis faults for scenarios
---@field node fun(given: raft.node.Options): raft.Node?, string?, string?
---@field ordered raft.ordered pairs, next and sort with the same order on all
--- members
---@field plain raft.plain a client in pure Lua; see raft/plain.lua
---@field program raft.program checks for a user's own Raft in the simulator
---@field recover fun(given: raft.recover.Options): true?,
--- raft.recover.Found|string, string?
---@field report raft.report HTML pages that show a run
---@field scenario raft.scenario tests of a whole cluster
---@field schedule raft.schedule recorded runs of the simulator, as Lua
---@field shrink raft.shrink reduces a failing recorded run to a small one
---@field sim raft.sim the simulator
---@field state raft.state reads the state of a cluster, directory or backup
---@field textbook raft.textbook scenarios from the Raft paper
---@field trace raft.trace collects what happened in a run, for raft.report
---@field unit fun(machine: string, given: raft.unit.Options?): raft.Unit
---@field workload raft.workload clients that run operations and check results
local raft = {
  _VERSION = "luaraft " .. core.version,
  version = core.version,
  core = core,
  errors = core.errors,
  null = core.null,
  map = core.map,
}

--- Returns whether a table has no keys. The sandbox has a function of this
--- name, because its next(t) has to look at every key.
---@param t table
---@return boolean
function raft.is_empty(t)
  if type(t) == "userdata" then -- a compact map
    return raft.ordered.count(t) == 0
  end
  return next(t) == nil
end

---@class raft.ErrorCode
---@field number integer the same code in C and in the wire protocol
---@field text string such as "this member is not the leader"
---@field is_refusal boolean a command whose call ended with this code was not
--- applied and never will be

-- Fields of raft that are modules, with the name of each module.
local MODULES = {
  backup = "raft.backup",
  cert = "raft.cert",
  check_report = "raft.check.report",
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
  init = { "raft.node", "init" },
  inspect = { "raft.inspect", "open" },
  join = { "raft.admin", "join" },
  move = { "raft.node.moved", "move" },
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
