-- SPDX-License-Identifier: MIT
--
-- upgrade.lua - cluster:upgrade: changes the machine's code in a scenario.

local bare = require "raft.machine.bare"
local core = require "raft.core"
local coverage = require "raft.coverage"
local options = require "raft.internal.support.options"
local printable = require "raft.internal.support.printable"
local subject = require "raft.machine.subject"
local user_line = require "raft.internal.support.user_code.user_line"
local version = require "raft.internal.member.upgrade.version"

local upgrade = {}

local WHERE = "cluster:upgrade"
-- How long to wait for a leader that has applied a VERSION entry, the log entry
-- that stores the machine's code.
local READY_US = 10 * 1000 * 1000

---@class ScenarioUpgrade
---@field machine_options any? what the new code's new() receives; default: the
--- options of the active version
---@field close_first boolean? whether members free the old state before they
--- build the new one; default: false
---@field timeout string? how long members may take to convert their state;
--- default "60s"
---@field renames table<string, string>? as for admin:upgrade
---@field variables table<string, "keep"|"reset">? as for admin:upgrade

local SCHEMA = {
  close_first = { "boolean" },
  machine_options = { "any" },
  timeout = { "duration", default = "60s" },
  renames = { "renames" },
  variables = { "variables" },
}

--- The machine versions of a scenario's cluster.
---@class ScenarioVersions
---@field machine table? as scenario_machine.of returns it
---@field dir string? directory of the scenario's file
---@field codes table<string, string> the code of each proposed version, by hash
---@field records table<string, UpgradeRecord> by the name of the new machine
---@field files raft.coverage.File[]? of those versions, if lines are counted

-- Waits for a leader that has the machine's code in its log and has caught up:
-- it must have applied all entries that it had when it was first seen leading.
---@param cluster Cluster
---@return table? status
local function await_version(cluster)
  local status, first
  return cluster:wait_until(function()
    local leader = cluster:leader()
    status = leader and cluster.handle:status(leader) or {}
    first = first and first.term == status.term and first or status
    local has_code = (status.machine_version or 0) > 0
    return has_code and status.applied >= first.last and not status.witness
  end, ("%dus"):format(READY_US)) and status or nil
end

-- With real members, the replay of their log examines the conversion. Without
-- the sandbox, a copy of the machine could write to a member's files.
local function state_before(cluster, status)
  if cluster.versions.machine.sandbox == false then
    return nil
  end
  local state = cluster.handle:view(status.id)
  return state and { state = state, status = status, time = cluster:now() }
end

---@param cluster Cluster
---@param path string
---@param o table checked options
---@param record UpgradeRecord
---@return true?
---@return any result on failure: the error message
---@return string? code
local function propose(cluster, path, o, record)
  local versions, status = cluster.versions, await_version(cluster)
  if not status then
    return nil, "there is no leader with a version", "no_leader"
  end
  local first = assert(versions.machine)
  local code, message = version.collect({ machine = path,
    variables = o.variables, renames = o.renames,
    machine_options = o.machine_options, sandbox = first.sandbox }, {
    code = versions.codes[status.machine_version_hash]
      or version.encode { options = first.options } })
  if not code then
    return nil, message, "machine"
  end
  local id, hash = status.id, core.machine_hash(code)
  versions.codes[hash] = code
  if record.succeeded == 0 and hash ~= status.machine_version_hash then
    record.hash, record.before = hash, state_before(cluster, status)
  end
  if first.lines then -- the log has the texts of the files, but not their paths
    versions.files = versions.files or {}
    local files = bare.read({ machine = path, sandbox = first.sandbox,
      semantics = version.decode(code).semantics, describes = true,
      lines = true }, nil, function(machine) return machine:lines() end)
    coverage.add(versions.files, files)
  end
  cluster.handle:upgrade(id, code, o.close_first and "close_first" or "beside",
    o.timeout)
  cluster:wait_until(function()
    status = cluster.handle:status(id)
    return status.upgrade_code ~= nil or status.state ~= "up"
  end, ("%.0fus"):format(o.timeout + READY_US))
  if status.upgrade_code == "ok" and status.machine_version_hash == hash then
    return true, { number = status.machine_version, hash = hash }
  elseif status.upgrade_code and status.upgrade_code ~= "ok" then
    return nil, status.upgrade_text, status.upgrade_code
  end
  return nil, "the leader did not answer", "unknown"
end

local function attempt(cluster, name, path, o)
  local records = cluster.versions.records
  local record = records[name] or { attempts = 0, succeeded = 0 }
  records[name], record.attempts = record, record.attempts + 1
  local ok, result, code = propose(cluster, path, o, record)
  if not ok then
    record.failure = printable.line(("%s: %s"):format(code, tostring(result)))
    return nil, result, code
  end
  record.succeeded = record.succeeded + 1
  return true, result
end

--- See Cluster:upgrade.
---@param cluster Cluster
---@param name string
---@param opts ScenarioUpgrade?
---@return true?
---@return any result on failure: the error message
---@return string? code
function upgrade.run(cluster, name, opts)
  local versions = cluster.versions
  local o, problem = options.read(opts, SCHEMA)
  local path, message = subject.find(name, versions.dir)
  if not o or not path then
    user_line.raise(WHERE .. ": " .. (problem or message))
  elseif not versions.machine then
    cluster:not_applicable("only machines in Lua can be upgraded")
  end
  cluster.handle.journal:note("upgrade", name, opts)
  return attempt(cluster, name, path, o --[[@as table]])
end

return upgrade
