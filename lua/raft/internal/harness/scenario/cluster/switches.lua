-- SPDX-License-Identifier: MIT
--
-- switches.lua - the faults of a member that are on or off, such as
-- cluster:machine(1, { stalls = true }). backend/faults.lua lists them.

local arguments = require "raft.internal.harness.scenario.arguments"
local faults = require "raft.internal.harness.backend.faults"

local switches = {}

local SWITCHES = {}

for _, fault in ipairs(faults.rows) do
  if fault.switch then
    table.insert(SWITCHES, fault)
  end
end

local function key_of(fault, id)
  return ("%s %d"):format(fault.name, id)
end

local function set(cluster, id, fault, is_on)
  local handle = cluster.handle
  if fault.refusal and not fault.on[handle.kind] then
    cluster:not_applicable(fault.refusal)
  end
  handle[fault.name](handle, id, is_on and "on" or "off")
  cluster.is_on[key_of(fault, id)] = is_on
end

--- Checks the arguments of a method of the cluster, and sets the switches among
--- its options.
---@param cluster Cluster
---@param method string such as "disk"
---@param id integer
---@param options table? the options
---@param names string[] those that the method handles itself
---@return table given
function switches.apply(cluster, method, id, options, names)
  local where, method_faults, schema = "cluster:" .. method, {}, {}
  for _, name in ipairs(names) do
    schema[name] = { "any" }
  end
  for _, fault in ipairs(SWITCHES) do
    if fault.switch[1] == method then
      table.insert(method_faults, fault)
      schema[fault.switch[2]] = { "any" }
    end
  end
  arguments.check_id(cluster, where, id)
  options = arguments.options(where, options, schema)
  for _, fault in ipairs(method_faults) do
    if options[fault.switch[2]] ~= nil then
      set(cluster, id, fault, options[fault.switch[2]])
    end
  end
  return options
end

--- Turns off all switches of a member that are on.
---@param cluster Cluster
---@param id integer
function switches.end_all(cluster, id)
  for _, fault in ipairs(SWITCHES) do
    if cluster.is_on[key_of(fault, id)] then
      set(cluster, id, fault, false)
    end
  end
end

return switches
