-- SPDX-License-Identifier: MIT
--
-- state.lua [compact|table|unforked] [KEYS] - memory and pauses of one machine.
--
-- Keys and values have 20 bytes each, and the keys come in a scattered order.
-- There is no cluster, and all times are processor time of this process, so
-- they include no waiting for a disk or a core.

local core = require("raft.core")

local FORMS = {
  compact = { machine = "raft.kv" },
  table = { machine = "raft.machine.kv_1" },
  unforked = { machine = "raft.machine.kv_1", sandbox = false },
}
local FORM = arg[2] or "compact"
local KEYS = assert(tonumber(arg[3] or 1000000), "expected a number of keys")
local BATCH = 64

local machine = assert(core.machine_open(
  (assert(FORMS[FORM], "expected compact, table or unforked"))))
local total, longest = 0, 0

local function timed(method, argument)
  local started = os.clock()
  local result, progress = assert(machine[method](machine, argument))
  local took = os.clock() - started
  total, longest = total + took, math.max(longest, took)
  return result, progress
end

local function report(name)
  print(("  %-22s %9.2f %11.2f"):format(name, total * 1000, longest * 1000))
  total, longest = 0, 0
end

local function resident_bytes()
  for line in io.lines("/proc/self/status") do
    if line:find "^VmRSS" then
      return line:match "%d+" * 1024
    end
  end
end

local sent = 0
local function set_all()
  for _ = 1, KEYS / BATCH do
    local entries = {}
    for at = 1, BATCH do
      sent = sent + 1
      entries[at] = { bytes = ("\x93\xa3set\xb4key-%016d\xb4%020d"):format(
        sent * 2654435761 % KEYS, sent) }
    end
    timed("apply", entries)
  end
end

print(("%d keys, %s\n%25sin all ms  longest ms"):format(KEYS, FORM, ""))
local before = resident_bytes()
set_all()
report("written, " .. BATCH .. " at a time")
set_all()
report("changed")
local resident = resident_bytes() - before
timed("snapshot", true)
report("snapshot begun")
set_all()
report("changed meanwhile")
collectgarbage "stop"
local pieces = {}
repeat
  local piece, progress = timed("pull")
  pieces[#pieces + 1] = piece ~= "" and piece or nil
until piece == "" and progress == "end"
report("snapshot read")
timed("restore", pieces)
report("restored")
print(("  %.0f bytes of resident memory per key"):format(resident / KEYS))
machine:close()
