-- SPDX-License-Identifier: MIT
--
-- site.lua - hosts in this process that have the option 'peers', and share one
-- certificate. They are named by a number n. Hosts 1 to 3 are listed.

local Base = require "spec.real.membership.site"
local Cluster = require "spec.real.cluster"
local raft = require "raft"
local tables = require "raft.internal.support.tables"

local Site = setmetatable({}, { __index = Base })
Site.__index = Site

function Site.new()
  local self = setmetatable(Base.new(), Site)
  self.addresses = { self:at(1), self:at(2), self:at(3) }
  assert(raft.cert.member { tls = self.tls, id = 1, any_id = true })
  return self
end

--- Returns the results of raft.node. self.options go to every host. Unless
--- self.needs_permit is set, the hosts bootstrap by themselves.
function Site:run(n, more)
  return self:start(n, tables.update(tables.copy({ peers = self.addresses,
    listen = self:at(n), name = "spec", quiet = "1ms",
    bootstrap = not self.needs_permit or nil }, self.options), more))
end

function Site:wipe(n)
  self:stop(n)
  Cluster.sh("rm -r " .. self:dir_of(n))
end

function Site:has_log(n)
  return raft.core.file_look(self:dir_of(n) .. "/log-0000000001") ~= nil
end

--- Returns the number of the host that leads, if one does.
function Site:leader()
  for n, node in pairs(self.nodes) do
    local ok, status = node:status()
    if ok and status.role == "leader" then
      return n
    end
  end
end

--- Waits until the leader has these members, as in "1 2 (3)", and until no host
--- waits or joins.
function Site:await(members)
  self:wait(members, function ()
    for n, node in pairs(self.nodes) do
      if raft.core.file_look(self:dir_of(n) .. "/peers.d")
         or not node:fd() or self:status(n).awaits_vote then
        return false
      end
    end
    return self:leader() and self:members(self:leader()) == members
  end)
end

--- Founds the cluster, and sets x to 1.
function Site:found()
  for n = 3, 1, -1 do
    assert(self:run(n))
  end
  self:await "1 2 3"
  assert(self:client_of(1):propose { "set", "x", 1 })
end

--- Waits until host n says that it waits for this reason.
function Site:waits(n, reason)
  self:wait(reason, function ()
    return (self:status(n).waiting_for or ""):find(reason, 1, true)
  end)
end

--- Lets the hosts run for the time of several rounds.
function Site:run_for(seconds)
  local ends = Cluster.now() + seconds
  self:wait("time", function () return Cluster.now() > ends end)
end

function Site:admin()
  return raft.admin(self:dir_of(self:wait("a leader", function ()
    return self:leader()
  end)))
end

return Site
