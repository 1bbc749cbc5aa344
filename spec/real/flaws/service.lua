-- SPDX-License-Identifier: MIT
--
-- service.lua - writes scenarios for registers.py, a service with one flaw or
-- none.

local user = require "spec.real.supervisor.user"

local service = {}

local SCENARIO = [[
local nemesis = raft.nemesis
local driver = { name = "registers" }
function driver.start(place)
  local words = { %q, "-S", %q, %q, place.id, place.start, place.host,
    place.port, place.dir }
  for id = 1, place.nodes do
    words[#words + 1] = place.host_of(id) .. ":" .. place.port_of(id)
  end
  return words
end
function driver.ready(conn)
  conn:send "ready now\n"
  return conn:line()
end
function driver.call(conn, command)
  conn:send(table.concat(command, " ") .. "\n")
  local line = conn:line()
  if line == "refused" then conn:refuse(line) end
  if line:find "^error" then conn:fail(line) end
  if command[1] == "cas" then return line == "true" end
  return tonumber(line)
end
%s
return raft.scenario { driver = driver, members = %d, %s }
]]

local LOAD = [[duration = "2s", concurrency = %d, nemesis = %s,
  workload = %s]]
local REGISTER = 'raft.workload.register { keys = 12, pause = "10ms" }'

--- Writes a scenario, and returns its path.
---@param runs table see chaos_runs.lua
---@param given table flaw, members, and as Lua code: 'driver', which changes
--- the driver, and either 'run' or 'nemesis' with a 'concurrency' and a
--- 'workload'; 'wanted' is the evidence that ends the workload (see enough.lua)
---@return string
function service.scenario(runs, given)
  local options = LOAD:format(given.concurrency or 6, given.nemesis or "nil",
    given.workload or REGISTER)
  if given.run then
    options = ("run = function(cluster) %s end"):format(given.run)
  end
  local text = SCENARIO:format(user.PYTHON,
    user.ROOT .. "/spec/real/flaws/registers.py", given.flaw or "none",
    given.driver or "", given.members or 3, options)
  if given.wanted then
    return runs:until_enough(given.wanted, "registers", text)
  end
  return runs:scenario("registers", text)
end

return service
