-- SPDX-License-Identifier: MIT
--
-- machine.lua - finds the machine that a scenario names.

local bare = require "raft.machine.bare"
local subject = require "raft.machine.subject"

local scenario_machine = {}

--- Returns the table with which raft.core opens the scenario's machine. Raises
--- an error that begins with 'place' if the machine that the scenario names
--- cannot be found.
---@param options table the options of the scenario
---@param dir string? directory of the scenario's file, with a slash at the
---  end
---@param place string "file.lua:1: ", where the scenario is defined
---@return table? machine nil if the scenario has no Lua machine, because it
--- uses the simulator's built-in register, runs a program or tests an external
--- service
function scenario_machine.of(options, dir, place)
  if options.driver or options.program or options.machine == "register" then
    return nil
  end
  local name, message = subject.find(options.machine, dir)
  if not name then
    error(place .. message, 0)
  end
  return { machine = name, options = options.machine_options,
           sandbox = options.sandbox, memory = options.memory,
           instructions = options.instructions }
end

-- Opens the machine and attempts a snapshot, to see whether it lacks the method
-- snapshot(). A machine that cannot be opened here is assumed to have the
-- method.
local function has_no_snapshots(machine)
  return bare.read(machine, nil, function(handle)
    return select(3, handle:snapshot())
  end) == "no_method"
end

--- Returns a function that reports whether a machine can take snapshots.
---@param machine table? as scenario_machine.of returns it
---@return fun(): true?, string? takes_snapshots nil and a message if it cannot
function scenario_machine.snapshots_of(machine)
  local is_without
  return function()
    if is_without == nil then
      is_without = machine ~= nil and has_no_snapshots(machine)
    end
    if machine and is_without then
      return nil, ("expected a machine with the methods 'snapshot' and"
        .. " 'restore', got %s without them"):format(machine.machine)
    end
    return true
  end
end

return scenario_machine
