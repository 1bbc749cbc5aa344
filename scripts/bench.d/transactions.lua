-- SPDX-License-Identifier: MIT
--
-- transactions.lua [LEVEL [COUNT]] - how long it takes to check transactions.
--
-- A toy database with the isolation LEVEL makes a history of 100,000
-- transactions, which is checked for strict serializability. The time is the
-- processor time of the check alone. The memory is the peak of the process.

local check = require "raft.check"
local toy_database = require "spec.lua.checker.transactions.toy_database"

local function peak_mb()
  for line in io.lines "/proc/self/status" do
    local kib = line:match "^VmHWM:%s*(%d+)"
    if kib then
      return tonumber(kib) * 1024 / 1e6
    end
  end
end

local STRICT = "strict-serializable"

local history = toy_database.run { level = arg[2] or STRICT, seed = 1,
  count = tonumber(arg[3]) or 100000, clients = 10, keys = 20, length = 32 }
collectgarbage()
local started = os.clock()
local result = check.transactions(history, { isolation = STRICT })
print(("%d transactions, verdict %s: %.2f s, %.0f MB"):format(history:count(),
  result.verdict, os.clock() - started, peak_mb()))
