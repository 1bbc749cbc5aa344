-- SPDX-License-Identifier: MIT
--
-- gauges.lua - the numbers that the parts of a service report as metrics.
--
-- The names are fixed, so that no user can make the number of metrics grow. A
-- new one also needs a line in port/report.h and in node/metric_names.lua.

local attempts = require "raft.service.attempts"
local running = require "raft.service.running"

local gauges = {}

local NAMES = { dead_jobs = true, jobs = true, keys = true, leases = true,
  locks = true }

local try_count = attempts.protected "read"
local of_part = {} -- lists of { name, count }

--- Reports a number as the status key service_NAME and the metric
-- raft_service_NAME. The numbers of parts that use one name are added up.
---@param part raft.Service
---@param name "dead_jobs"|"jobs"|"keys"|"leases"|"locks" the gauge
---@param count fun(self: raft.Service): integer each member calls it once a
--- second, so it must be quick, and must only read
function gauges.add(part, name, count)
  if type(part) ~= "table" or not rawget(part, "_parts") or not NAMES[name]
     or type(count) ~= "function" then
    error("service.gauge: expected a service, one of dead_jobs, jobs, keys,"
      .. " leases and locks, and a function", 2)
  end
  of_part[part] = of_part[part] or {}
  table.insert(of_part[part], { name = name, count = count })
end

--- Returns the numbers by name. A function that fails adds nothing.
---@param self raft.Service
---@return table<string, integer>
function gauges.read(self)
  local numbers, was_reading = {}, running.is_reading
  running.is_reading = true
  for _, part in ipairs(self._parts) do
    for _, gauge in ipairs(of_part[part] or {}) do
      local ok, count = try_count(gauge.count, self)
      if ok and type(count) == "number" then
        numbers[gauge.name] = (numbers[gauge.name] or 0) + count
      end
    end
  end
  running.is_reading = was_reading
  return numbers
end

return gauges
