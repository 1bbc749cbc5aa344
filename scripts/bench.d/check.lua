-- SPDX-License-Identifier: MIT
--
-- check.lua [DIR...] - how long it takes to check recorded histories.
--
-- Each line of the file DIR/EXPECTED names a history and its expected verdict,
-- such as "linearizable". Each history is checked with a separate search per
-- key. A history of a key-value store is also checked with one search for all
-- keys. The table shows the number of search states, the processor time
-- (shortest of several runs, without reading the file) and the memory. At the
-- end the times are compared with published ones of another checker. The last
-- line is for a generated history with many clients on one key.

local clocks = require("spec.support.clocks")
local history = require("raft.history")

local ROW = "%-28s %-13s %-14s %9.0f %9.2f %9.0f"
local RUNS, LONG_MS = 5, 100 -- a check slower than LONG_MS runs only once

-- Times that the authors of Porcupine (a checker in Go) published.
local PUBLISHED = {
  { name = "etcd_002.log", keys = "by key", ms = 145 },
  { name = "c10-ok.txt", keys = "in one search", ms = 1800 },
  { name = "c10-bad.txt", keys = "in one search", ms = 1800 },
}
local PUBLISHED_ALL_MS = 390 -- for all 102 histories of etcd by Jepsen

-- Checks the history 'h' several times, with a separate search per key if
-- 'partition' is true. Returns the result and the shortest time in ms.
local function measure(h, partition)
  local least, result = math.huge, nil
  for _ = 1, RUNS do
    local started = os.clock()
    result = h:check { partition = partition, counterexample = false,
      time = "60s" }
    least = math.min(least, (os.clock() - started) * 1000)
    if least > LONG_MS then
      break
    end
  end
  return result, least
end

-- Times the check of one history file: key by key, and for a key-value store
-- also with all keys together. Adds the times to 'total'.
local function bench(path, name, expected, total)
  local started = os.clock()
  local h = assert(history.read(path))
  total.reading = total.reading + (os.clock() - started) * 1000
  for _, keys in ipairs { "by key", "in one search" } do
    if keys == "by key" or h.model == "kv" then
      local result, ms = measure(h, keys == "by key")
      print(ROW:format(name, keys, result.verdict, result.states, ms,
        result.peak_bytes / 1024))
      total.wrong = total.wrong + (result.verdict == expected and 0 or 1)
      total.took[name:match("[^/]*$") .. keys] = ms
      if keys == "by key" then
        total.ms, total.files = total.ms + ms, total.files + 1
        total.etcd = total.etcd + (name:find("etcd_", 1, true) and ms or 0)
      end
    end
  end
end

local function compare(total)
  for _, other in ipairs(PUBLISHED) do
    local ms = total.took[other.name .. other.keys]
    if ms then
      print(("%s, %s: porcupine needs %.0f ms as published, %.0f times as much")
        :format(other.name, other.keys, other.ms, other.ms / ms))
    end
  end
  if total.etcd > 0 then
    print(("histories of etcd: %.1f ms; porcupine publishes %d ms for all 102")
      :format(total.etcd, PUBLISHED_ALL_MS))
  end
end

-- Times the checker on each history that the directory's file EXPECTED lists.
---@return boolean ok whether all results are as expected
local function bench_directory(path)
  local total = { ms = 0, reading = 0, files = 0, wrong = 0, etcd = 0,
                  took = {} }
  print(("%-28s %-13s %-14s %9s %9s %9s"):format("history", "keys",
    "verdict", "states", "ms", "peak KiB"))
  for line in io.lines(path .. "/EXPECTED") do
    local name, expected = line:match("^(%S+) (%S+)$")
    bench(path .. "/" .. name, name, expected, total)
  end
  print(("%d histories by key: %.1f ms, and %.1f ms to read them; %d verdicts"
    .. " not as expected"):format(total.files, total.ms, total.reading,
    total.wrong))
  compare(total)
  return total.wrong == 0
end

local function bench_crowd()
  local h = clocks.read(clocks.run { seed = 1, clients = 50, each = 200 })
  local result, ms = measure(h, true)
  print(("%d operations of 50 clients on one key: %s in %.0f ms"):format(
    h:count(), result.verdict, ms))
  return result.linearizable
end

local ok = true
local paths = arg[2] and { select(2, ...) } or { "spec/fixture/histories" }
for _, path in ipairs(paths) do
  ok = bench_directory(path) and ok
end
os.exit(bench_crowd() and ok and 0 or 1)
