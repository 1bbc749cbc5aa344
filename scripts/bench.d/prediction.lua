-- SPDX-License-Identifier: MIT
--
-- prediction.lua [KEYS] - compares an upgrade's real and predicted pause.
--
-- Commands wait while an upgrade converts the state, and a dry run of the
-- upgrade predicts this pause. The machine keeps its keys in a plain table, and
-- has a migrate() method. The cluster has one member, because several would
-- convert their states at once and compete for this computer's processors.

local Cluster = require("cluster")
local arguments = require("lib.arguments")
local load = require("lib.load")
local raft = require("raft")
local shell = require("raft.support.shell")

local KEYS = arguments.count(arg[2] or 200000, "keys")
local PATH, DIR = arg[1] .. "/table.lua", arg[1] .. "/1"
local SOURCE = [[
local M = { version = %d }
M.__index = M
function M.new() return setmetatable({ keys = {} }, M) end
function M:apply(count)
  for i = 1, count do self.keys["key " .. i] = "value " .. i end
  return M.version
end
function M:snapshot() return self.keys end
function M:restore(keys) self.keys = keys end
M.migrate = M.restore
return M]]

local function write_version(number)
  local file = assert(io.open(PATH, "w"))
  assert(file:write(SOURCE:format(number)))
  assert(file:close())
end

write_version(1)
local cluster = load.cluster { dir = arg[1], machine = PATH, count = 1 }
local client = cluster:client("60s")
assert(client:propose(KEYS))

print(("upgrades of a table with %d keys, 1 member"):format(KEYS))
print("  predicted ms  longest wait ms")
for number = 2, 4 do
  write_version(number)
  local _, report = assert(raft.admin(DIR):upgrade { machine = PATH,
    dry_run = true, commands = 1 })
  assert(shell.run("lua5.4 scripts/luaraft upgrade %s --dir %s --no-backup"
    .. " > /dev/null &", PATH, DIR))
  local started, longest = Cluster.now(), 0
  repeat
    local sent_at = Cluster.now()
    assert(sent_at < started + 180, "the upgrade has not happened")
    local _, version = assert(client:propose(0))
    longest = math.max(longest, Cluster.now() - sent_at)
  until version == number
  print(("  %12.0f %16.0f"):format(report.pause_us / 1000, longest * 1000))
end
client:close()
cluster:stop()
