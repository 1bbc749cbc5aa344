-- SPDX-License-Identifier: MIT
--
-- member.lua DIR MACHINE JOB COUNT - one member and its client in one process,
-- for counts.lua. DIR is a new directory.

local Cluster = require("cluster")
local load = require("lib.load")
local raft = require("raft")

local UNDER_WAY = 64
local STRIDE = 7919 -- a prime: successive keys lie far apart
local VALUE = ("x"):rep(load.BYTES - #"key-00000000")

local dir, machine, job, count = arg[1], arg[2], arg[3], tonumber(arg[4])

local cluster = Cluster.new { dir = dir, count = 1 }
-- Under valgrind, a snapshot that is due by time would come at random.
local node = assert(raft.node { dir = dir .. "/1", machine = machine,
  limits = { snapshot_bytes = "1GiB" } })
local client = cluster:client("10min")

---@param command_of fun(number: integer): table
---@return any[] results
local function send(command_of)
  local commands = {}
  for number = 1, count do
    commands[number] = command_of(number)
  end
  return load.send(client, commands, UNDER_WAY)
end

if job == "set" then
  send(function(number)
    return { "set", "key-" .. 10000000 + number * STRIDE % load.KEYS, VALUE }
  end)
elseif job == "lock" or job == "contend" then
  for caller = 1, UNDER_WAY do
    local name = job == "lock" and "lock-" .. caller or "lock"
    client:go(function()
      for _ = 1, count / UNDER_WAY do
        local _, token = assert(client:propose({ "acquire", name, "", "1h" },
          { wait = "1h" }))
        if job == "lock" then
          assert(client:propose { "renew", name, token, "1h" })
        end
        assert(client:propose { "release", name, token })
      end
    end)
  end
  client:run()
elseif job == "book" then
  send(function(number) return { "book", "s" .. number, "n" .. number } end)
elseif job == "pay" then
  for name, last in pairs { accounts = 1000, tellers = 100, branches = 10 } do
    assert(client:propose { "fill", name, 1, last })
  end
  send(function(number)
    local at = number * STRIDE
    return { "pay", at % 1000 + 1, at % 100 + 1, at % 10 + 1, at % 9999 - 5000 }
  end)
else
  send(function() return { "put", "mail", load.JOB } end)
  local taken = send(function() return { "take", "mail", "1h" } end)
  send(function(number) return { "done", taken[number].receipt } end)
end
client:close()
node:close()
