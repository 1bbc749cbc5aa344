-- SPDX-License-Identifier: MIT
--
-- tarantool_client.lua ADDRESS TASK FIRST LAST SIZE - makes the calls FIRST to
-- LAST of a task of calls.lua, on one connection. Prints their checksum.
--
-- luacheck: read globals box

local calls = dofile "scripts/bench.d/records/calls.lua"
local fiber = require "fiber"
local net = require "net.box"

local connection = net.connect(arg[1],
  { reconnect_after = 0.05, wait_connected = 600 })
local name, task = "shop." .. arg[2], calls.TASKS[arg[2]]
local number, last, size = tonumber(arg[3]), tonumber(arg[4]), tonumber(arg[5])
local sum, callers = 0, {}

local function call_until_end()
  while number <= last do
    local argument = task.argument(number, size, box.NULL)
    number = number + 1
    local answer = connection:call(name, { argument })
    sum = sum + calls.checksum(answer)
  end
end

for i = 1, task.in_flight do
  callers[i] = fiber.new(call_until_end)
  callers[i]:set_joinable(true)
end
for _, caller in ipairs(callers) do
  local ok, problem = caller:join()
  assert(ok, tostring(problem))
end
io.write(("%.0f\n"):format(sum))
os.exit(0)
