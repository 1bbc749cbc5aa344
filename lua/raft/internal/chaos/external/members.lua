-- SPDX-License-Identifier: MIT
--
-- members.lua - creates the parts of a cluster of an external system, and
-- takes the steps that involve several: starting and stopping a member.
--
-- Each part owns its state, also what it knows about each member. Others may
-- read it, but change it only through the part's functions. A part uses only
-- those that stand before it in ExternalParts.

local actions = require "raft.internal.chaos.external.actions"
local calls = require "raft.internal.chaos.external.calls"
local devices = require "raft.internal.chaos.external.devices"
local elected = require "raft.internal.chaos.external.elected"
local fault_log = require "raft.internal.chaos.external.fault_log"
local links = require "raft.internal.chaos.external.links"
local membership = require "raft.internal.chaos.external.membership"
local operators = require "raft.internal.chaos.external.operators"
local output = require "raft.internal.chaos.external.output"
local places = require "raft.internal.chaos.external.places"
local processes = require "raft.internal.chaos.external.processes"
local programs = require "raft.internal.chaos.external.programs"

---@class ExternalParts
---@field needs ExternalNeeds what is missing for a supervisor or namespaces
---@field fault_log ExternalFaultLog the faults and leaders so far
---@field links ExternalLinks the namespaces or the proxy, and the cuts
---@field programs ClientPrograms the processes of the driver's client program
---@field places ExternalPlaces what the driver is told, such as the primary
---@field devices ExternalDevices the supervisors, and the faults of disks
---@field processes ExternalProcesses which members are up or paused
---@field operator ExternalOperator which members have heard of the primary
---@field roles ExternalRoles which members say that they lead
---@field membership ExternalMembership the changes that are under way
---@field actions ExternalActions those of the driver that are under way
---@field output ExternalOutput what the members have printed
---@field calls ExternalCalls the clients

local members = {}

--- Returns whether clients may connect to a member.
---@param parts ExternalParts
---@param id integer
---@return boolean
function members.serves(parts, id)
  local driver = parts.places.driver
  if not parts.places.is_in[id] then
    return false
  elseif driver.serves_clients then
    local serves = driver.serves_clients(parts.places:of(id))
    if driver.serves_clients then -- see put_on_trial in driver/fields.lua
      return not not serves
    end
  end
  return not driver.has_leader or id == parts.places.primary
end

local function new_calls(options, parts)
  return calls.new { driver = options.driver,
    member_count = options.member_count, now = function()
      return parts.fault_log:now()
    end,
    connection_to = function(id)
      return parts.places:connection_to(id)
    end,
    target = function(id)
      if members.serves(parts, id) then
        return id
      end
      return options.driver.has_leader and parts.places.primary or nil
    end,
    is_cut = function(id)
      return parts.links:is_cut_off(id)
    end }
end

--- Creates the parts, and the directories of all members.
---@param options ExternalOptions
---@param needs ExternalNeeds
---@return ExternalParts
function members.new_parts(options, needs)
  local parts, logs = { needs = needs }, {}
  parts.fault_log = fault_log.new(options.keep_traces,
    options.driver.has_leader and 1 or nil)
  parts.links = links.new(options, parts)
  parts.programs = programs.new(options)
  parts.places = places.new(options, parts.links, parts.programs)
  parts.devices = devices.new(options, parts)
  parts.processes = processes.new(options, parts)
  parts.operator = operators.new(options, parts)
  parts.roles = elected.new(options, parts)
  parts.membership = membership.new(options, parts)
  parts.actions = actions.new(parts)
  for id = 1, options.last_id or options.member_count do
    logs[id] = { id = id, log = parts.places:log_of(id) }
  end
  parts.output = output.new(options.dir, logs, parts.fault_log.records)
  parts.calls = new_calls(options, parts)
  return parts
end

--- Gives the spares, which do not run yet, devices that faults can hit.
---@param parts ExternalParts
function members.equip_spares(parts)
  for id = 1, parts.places.options.member_count do
    if not parts.places.is_in[id] then
      parts.devices:command(id, {})
    end
  end
end

--- Starts a member that is not up.
---@param parts ExternalParts
---@param id integer
---@param is_delayed boolean? see Processes:start
function members.start(parts, id, is_delayed)
  parts.processes:start(id, is_delayed)
  parts.operator:on_start(id)
end

local function clean_up(parts, id, state)
  parts.operator:disconnect(id)
  parts.roles:forget(id)
  parts.processes:kill(id, state)
end

--- Kills the processes of a member, and returns whether it was up.
---@param parts ExternalParts
---@param id integer
---@param method string names the fault in messages
---@return boolean
function members.stop(parts, id, method)
  if not parts.processes:is_up(id) then
    return false
  end
  parts.processes:suspend(id, method)
  clean_up(parts, id, "down")
  return true
end

--- Takes the next step in making the members follow the appointed leader.
---@param parts ExternalParts
function members.announce(parts)
  for id = 1, parts.places.options.member_count do
    if parts.operator:must_restart(id) then
      members.stop(parts, id, "transfer")
      parts.fault_log:note("sim.kill", id)
      members.start(parts, id)
    end
  end
  parts.operator:run_once()
end

local function dismiss(parts, id)
  if members.stop(parts, id, "set_members") then
    parts.fault_log:note("sim.kill", id)
  end
  parts.places:remove(id)
end

--- Takes the next step in changing the membership. Starts a member that the
--- system has added, and kills one that it has removed.
---@param parts ExternalParts
function members.change(parts)
  local done = parts.membership:run_once()
  if not done then
    return
  end
  local step, id = done.step, done.id
  if step == "add_member" then
    if parts.places.starts[id] then -- it has been a member before
      parts.devices:wipe(id)
    end
    parts.places:add(id)
    members.start(parts, id)
    parts.fault_log:count "added_members"
  elseif step == "remove_member" then
    dismiss(parts, id)
    parts.fault_log:count "removed_members"
  end
end

--- Gives up the changes of the membership. A member that may have been removed
--- counts as removed.
---@param parts ExternalParts
function members.end_changes(parts)
  for id in pairs(parts.places.is_in) do
    if parts.membership:is_leaving(id) then
      dismiss(parts, id)
    end
  end
  parts.membership:give_up()
end

-- Exit codes of a shell if a program does not exist or cannot be executed.
local NO_PROGRAM = { [126] = true, [127] = true }

local function may_exit(parts, id, status)
  local rule = parts.places.driver.may_exit
  if type(rule) == "function" then
    return rule(parts.places:of(id), status)
  end
  return rule
end

--- Cleans up after a member if it has exited by itself, and starts it again if
--- it has done so by design.
---@param parts ExternalParts
---@param id integer
---@return table? violation see SimResult; nil: it has not exited, it may exit,
--- or a fault of its disk explains the exit
function members.check(parts, id)
  local how, code = parts.processes:ended(id)
  if not how then
    return nil
  end
  local status = how == "exit" and code or 128 + code
  clean_up(parts, id, "stopped")
  parts.fault_log:exited(id, status)
  parts.fault_log:note("sim.stop", id, {})
  parts.devices:check_exit(id, parts.places:last_words(id))
  if how == "exit" and NO_PROGRAM[code] then
    error(("member %d cannot be started: %s"):format(id,
      parts.places:last_words(id)), 0)
  elseif parts.membership:is_leaving(id) then
    return nil
  elseif may_exit(parts, id, status) then
    parts.fault_log:count "exits"
    members.start(parts, id, true)
  elseif not parts.devices:excuses_exit(id) then
    return { name = "member", time = parts.fault_log:now(),
      text = ("member %d has ended; its log ends with: %s"):format(id,
        parts.places:last_words(id)) }
  end
end

--- Ends all processes, and closes all files and connections.
---@param parts ExternalParts
function members.close(parts)
  parts.actions:close()
  parts.membership:give_up()
  for id = 1, parts.places.options.member_count do
    if parts.processes:is_up(id) then
      clean_up(parts, id, "down")
    end
  end
  parts.processes:close()
  parts.output:close(parts.fault_log:now())
  parts.calls:close()
  parts.programs:close()
  parts.links:close()
end

--- Removes the directories and logs of the members, which must be down.
---@param parts ExternalParts
function members.remove_files(parts)
  parts.devices:remove_files()
  for id = 1, parts.places.options.member_count do
    os.remove(parts.places:log_of(id))
  end
end

return members
