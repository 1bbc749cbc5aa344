-- SPDX-License-Identifier: MIT
--
-- trio.lua - a Cluster of the servers 1 and 2, and the witness 3.

local Cluster = require "spec.real.cluster"
local raft = require "raft"

local Trio = setmetatable({}, { __index = Cluster })
Trio.__index = Trio

--- Starts no member. The servers will run 'machine', or raft.kv.
function Trio.new(machine, tls)
  local self = Cluster.new { tls = tls, member = { limits = {
    segment_bytes = 65536, batch_bytes = 16384, retained_entries = 1 } } }
  self.machine = machine or "raft.kv"
  return setmetatable(self, Trio)
end

function Trio:server(id)
  self:start(id, nil, { machine = self.machine })
end

function Trio:witness(id)
  self:start(id, nil, { witness = true })
end

function Trio:begin()
  self:server(1)
  self:server(2)
  self:witness(3)
  self:ready()
end

function Trio:stop(...)
  for _, id in ipairs { ... } do
    self:kill(id, "TERM")
    self:wait_end(id)
  end
end

function Trio:call(method, ...)
  local client = self:client()
  local _, result = assert(client[method](client, ...))
  client:close()
  return result
end

function Trio:snapshot(id)
  self:ready()
  self:wait("a snapshot", function ()
    local ok, _, code = raft.admin(self:dir_of(id)):snapshot()
    return ok or code == "exists"
  end)
end

--- Waits for a trouble of a member, and returns its text.
function Trio:trouble(id, name)
  return self:wait_slowly(name, function ()
    for _, trouble in ipairs((self:status(id) or {}).troubles or {}) do
      if trouble.name == name then
        return trouble.text
      end
    end
  end)
end

--- Runs luaraft, which must succeed. Returns its output.
function Trio:must(...)
  local code, out, err = self:luaraft(...)
  assert(code == 0, out .. err)
  return out
end

--- Commits a command 3 times without server 2. That server must then get the
--- commands from the witness's snapshot.
function Trio:hard_case(command)
  self:stop(2)
  for _ = 1, 3 do
    self:call("propose", command)
    self:snapshot(3)
  end
  self:stop(1, 3)
  self:witness(3)
  self:server(2)
  self:wait("server 2 to lead", function ()
    return (self:status(2) or {}).role == "leader"
  end)
  assert(self:status(2).snapshots_installed == 1)
end

return Trio
