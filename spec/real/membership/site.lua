-- SPDX-License-Identifier: MIT
--
-- site.lua - members in this process that found and join their cluster. They
-- are named by a number n, which gives their directory and their port.

local Base = require "spec.real.tls.site"
local raft = require "raft"

local Site = setmetatable({}, { __index = Base })
Site.__index = Site

function Site.new()
  return setmetatable(Base.new(0), Site)
end

function Site:at(n)
  return ("%s:%d"):format(self.host, 7100 + n)
end

--- Returns the results of raft.node. With site.is_secure, n is the id.
function Site:run(n, more)
  local given = { listen = self:at(n), join = self:at(1), admit = true,
    name = "spec", tls = false, check_quorum = "1h" }
  if self.is_secure then
    raft.cert.member { tls = self.tls, id = n }
    given.tls, given.id = self.tls, n
  end
  for name, value in pairs(more or {}) do
    given[name] = value
  end
  return self:start(n, given)
end

--- Returns the members according to n, as in "1 2 (3)". 3 is a learner.
function Site:members(n)
  local list = {}
  for i, member in ipairs(self:status(n or 1).members) do
    list[i] = (member.voter and "%d" or "(%d)"):format(member.id)
  end
  return table.concat(list, " ")
end

--- Waits until all joins have ended, and returns the members.
function Site:settle()
  self:wait("the joins", function ()
    for _, node in pairs(self.nodes) do
      if node.jobs[1] then
        return false
      end
    end
    return true
  end)
  return self:members()
end

--- Founds a cluster, which the others join at once.
function Site:grow(count, more)
  more = more or {}
  more.create = true
  assert(self:run(1, more))
  assert(self:client_of(1):propose { "set", "x", 1 })
  for n = count, 2, -1 do
    assert(self:run(n))
  end
  return self:settle()
end

function Site:client_of(n)
  local client = assert(self.nodes[n]:client { timeout = "60s" })
  table.insert(self.clients, client)
  return client
end

--- Waits until n stops. Returns the code and the message.
function Site:fate(n)
  self:wait("its end", function () return not self.nodes[n]:step() end)
  local _, message, code = self.nodes[n]:step()
  return code, message
end

--- Sends set_self to member 1. Returns "ok" or the error code.
function Site:set_self(tls, ...)
  self.addresses[1] = self:at(1)
  return select(3, self:ask(tls, "set_self", { ... })) or "ok"
end

return Site
