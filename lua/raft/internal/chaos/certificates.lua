-- SPDX-License-Identifier: MIT
--
-- certificates.lua - creates the certificates for a chaos run with TLS. They
-- are renewed one at a time during the run, so that connections reopened after
-- a fault use new certificates.

local cert = require "raft.cert"
local core = require "raft.core"
local file_tree = require "raft.internal.support.file_tree"
local shell = require "raft.internal.support.shell"

---@class ChaosCertificates
---@field dir string the directory, for members and clients
---@field member_count integer
---@field renewals integer
---@field due integer time of the next renewal
local Certificates = {}
Certificates.__index = Certificates

local certificates = {}

local RENEW_US = 250 * 1000
local NAME = "chaos" -- name of the cluster and of its client
Certificates.CLIENT = NAME

---@param ok boolean?
---@param message any
local function check(ok, message)
  if not ok then
    error("a certificate cannot be made: " .. message, 0)
  end
end

---@param dir string
---@param member_count integer
---@param cluster string? the cluster's name, if it is not that of a chaos run
---@return ChaosCertificates
function certificates.new(dir, member_count, cluster)
  check(cert.authority { tls = dir, name = cluster or NAME })
  check(cert.client { tls = dir, name = NAME, role = "write" })
  for id = 1, member_count do
    check(cert.member { tls = dir, id = id })
  end
  return setmetatable({ dir = dir, member_count = member_count, renewals = 0,
    due = RENEW_US }, Certificates)
end

--- Returns a directory in which a client's certificate is the only one, as
--- LUARAFT_TLS requires. It is made at its first use.
---@param name string? default: that of clients without the option 'caller'
---@return string
function Certificates:dir_of(name)
  if name == nil or name == NAME then
    return self.dir
  end
  local dir = ("%s/caller-%s"):format(self.dir, name)
  if not core.file_look(dir) then
    check(file_tree.create(dir))
    check(shell.finish("cp -p -- %s/ca.crt %s/ca.key %s", self.dir, self.dir,
      dir))
    check(cert.client { tls = dir, name = name, role = "write" })
  end
  return dir
end

--- Returns the path of a client's certificate.
---@param name string? as for Certificates:dir_of
---@return string
function Certificates:client(name)
  return ("%s/client-%s.crt"):format(self:dir_of(name), name or NAME)
end

--- Renews one certificate if a renewal is due; the members and the client take
--- turns. The interval between renewals grows during the run to limit disk use,
--- because the directory keeps a copy of every certificate.
---@param now integer microseconds since the run began
function Certificates:maybe_renew(now)
  if now < self.due then
    return
  end
  self.renewals = self.renewals + 1
  self.due = now + RENEW_US + math.floor(now / 200)
  local id = self.renewals % (self.member_count + 1)
  if id == 0 then
    check(cert.client { tls = self.dir, name = NAME, renew = true })
  else
    check(cert.member { tls = self.dir, id = id, renew = true })
  end
end

return certificates
