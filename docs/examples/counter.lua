-- SPDX-License-Identifier: MIT
local raft = require "raft"

local path = os.tmpname() -- the prefix of all files that this example creates
local file = assert(io.open(path, "w"))
file:write [[
local Counter = {}
Counter.__index = Counter
function Counter.new() return setmetatable({ of = {} }, Counter) end
function Counter:apply(command)       -- on every member, in log order
  local name, by = command[1], command[2]
  self.of[name] = (self.of[name] or 0) + by
  return self.of[name]
end
function Counter:query(name) return self.of[name] end
return Counter
]]
file:close()

local members = { "127.0.0.1:7101", "127.0.0.1:7102", "127.0.0.1:7103" }
local nodes = {}
for id in ipairs(members) do
  local dir = path .. "-" .. id
  assert(raft.init { id = id, dir = dir, name = "shop", members = members })
  nodes[id] = assert(raft.node { dir = dir, machine = path })
end

local client = raft.client(members)
print(client:propose { "apples", 3 })                   --> true 3
print(client:propose { "apples", 4 })                   --> true 7
print(client:query "apples")                            --> true 7

client:close()
for _, node in ipairs(nodes) do node:close() end
os.execute("rm -r " .. path .. "*")
