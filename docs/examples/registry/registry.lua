-- SPDX-License-Identifier: MIT
-- registry.lua - the replicated state: a record for each instance of a service.
local args, records = require "raft.arguments", require "raft.records"
local Registry = require("raft.service").new()

local NAME = args.string { min = 1, max = 63, examples = { "web", "db" } }
local ADDR = args.string { min = 1, max = 63, examples = { "a:80", "b:80" } }

records.define(Registry, "instances",
  { key = { "name", "addr" }, mirror = true })

args.command(Registry, "add", { name = NAME }, { addr = ADDR })
function Registry.command:add(name, addr)
  self.instances:put { name = name, addr = addr }
end

args.command(Registry, "del", { name = NAME }, { addr = ADDR })
function Registry.command:del(name, addr)
  return self.instances:delete(name, addr) ~= nil
end

require("raft.callers").allow(Registry,
  { add = true, del = true, ["instances.mirror"] = true })

return Registry
