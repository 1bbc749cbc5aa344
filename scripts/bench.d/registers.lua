-- SPDX-License-Identifier: MIT
--
-- registers.lua [LEVEL] - how the check of transactions on registers scales.
--
-- A toy database with the isolation LEVEL makes files of 10,000 and 100,000
-- transactions. A new process reads and checks each file, several times in
-- turn. The time is the median CPU time of that process, and the memory is its
-- peak. The exit code is 1 if the larger file exceeds a limit.

local shell = require "raft.internal.support.shell"
local toy_registers = require "spec.lua.checker.transactions.toy_registers"

local COUNTS, ROUNDS, RATIO_MAX, MB_MAX = { 10000, 100000 }, 5, 12, 256

local CHECK = [[
  local h = assert(require("raft.history").read(%q))
  assert(require("raft.check").transactions(h, { isolation = %q }).valid)
  local status = require("raft.internal.support.input").read "/proc/self/status"
  print(os.clock(), status:match "HWM:(.-)kB")
]]

local level, files = arg[2] or "strict-serializable", {}
for i, count in ipairs(COUNTS) do
  files[i] = { path = ("%s/%d.edn"):format(arg[1], count), times = {}, mb = 0 }
  assert(toy_registers.run { level = level, seed = 1, count = count,
    clients = 10, keys = 20, length = 32 }:write(files[i].path, "edn"))
end
for round = 1, ROUNDS do
  for _, file in ipairs(files) do
    local child = shell.open("lua5.4 -e %s", CHECK:format(file.path, level))
    local seconds, kib = child:read("n", "n")
    assert(child:close())
    file.times[round], file.mb = seconds, math.max(file.mb, kib * 1024 / 1e6)
  end
end
for i, file in ipairs(files) do
  table.sort(file.times)
  file.median = file.times[math.ceil(ROUNDS / 2)]
  print(("%d transactions: %.2f s, %.0f MB"):format(COUNTS[i], file.median,
    file.mb))
end
local ratio = files[2].median / files[1].median
print(("%.1f times the CPU time; the limits are %d times and %d MB")
  :format(ratio, RATIO_MAX, MB_MAX))
os.exit(ratio <= RATIO_MAX and files[2].mb <= MB_MAX)
