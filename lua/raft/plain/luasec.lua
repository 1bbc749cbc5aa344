-- SPDX-License-Identifier: MIT
--
-- luasec.lua - TLS for LuaSocket. As for raft.client, a server must have the
-- certificate of a member of the client's cluster (core/uv/tls/identity.h).

local certificate = require "raft.plain.certificate"
local contexts = require "ssl.context"
local ssl = require "ssl"

---@class raft.plain.LuaSec
---@field files raft.plain.Files
---@field texts string? what the files held when 'context' was made
---@field context any
---@field cluster string
local LuaSec = {}
LuaSec.__index = LuaSec

local luasec = {}

local ALTERNATIVE_NAMES = "2.5.29.17"

-- Returns the cluster and the role that a certificate names.
local function identity_of(parsed)
  local names = parsed and (parsed:extensions() or {})[ALTERNATIVE_NAMES] or {}
  for _, uri in ipairs(names.uniformResourceIdentifier or {}) do
    local cluster, role = uri:match "^urn:luaraft:([^:]+):(%l+):."
    if cluster then
      return cluster:gsub("%%(%x%x)", function(hex)
        return string.char(tonumber(hex, 16))
      end), role
    end
  end
end

-- Reads the files again, so that a renewed certificate or a new revocation
-- counts from the next connection on.
local function load(self)
  local files, texts = self.files, {}
  for i, path in ipairs { files.certificate, files.key, files.authority } do
    local text, message = certificate.read(path)
    if not text then
      return nil, message
    end
    texts[i] = text
  end
  texts[4] = certificate.read(files.revoked)
  if table.concat(texts) == self.texts then
    return true
  end
  local cluster = identity_of(ssl.loadcertificate(texts[1]))
  local context, message = ssl.newcontext { mode = "client",
    protocol = "tlsv1_3", verify = "peer", cafile = files.authority,
    certificate = files.certificate, key = files.key,
    verifyext = texts[4] and "crl_check" or nil }
  if not context then
    return nil, files.certificate .. ": " .. message
  elseif texts[4] and not contexts.locations(context, files.revoked) then
    return nil, files.revoked .. ": expected revocation lists"
  elseif not cluster then
    return nil, files.certificate .. ": expected a name urn:luaraft:CLUSTER:…"
  end
  self.context, self.cluster = context, cluster
  self.texts = table.concat(texts)
  return true
end

--- Starts TLS on a new connection. The results are those of Sockets:connect.
---@param connection any
---@param at raft.plain.Endpoint
---@param shake_hands fun(wrapped: any): any, string?
---@return any connection, any detail, boolean? is_denied
function LuaSec:wrap(connection, at, shake_hands)
  load(self) -- files that are being replaced leave the old ones in use
  local wrapped, reason = ssl.wrap(connection, self.context)
  if not wrapped then
    connection:close()
    return nil, reason
  end
  local ok
  ok, reason = shake_hands(wrapped)
  local cluster, role = identity_of(ok and wrapped:getpeercertificate())
  if cluster == self.cluster and role == "member" then
    return wrapped, true
  end
  wrapped:close()
  if ok then
    reason = "expected that of a member of the cluster " .. self.cluster
  elseif not tostring(reason):find "certificate" then
    return nil, reason == "timeout" and reason
      or "no answer to a TLS handshake: does it run without --tls?"
  end
  return nil, ("the certificate of %s is refused: %s"):format(at.address,
    reason), true
end

---@param files raft.plain.Files
---@return raft.plain.LuaSec?
---@return string? message
function luasec.new(files)
  local self = setmetatable({ files = files }, LuaSec)
  local ok, message = load(self)
  return ok and self, message
end

return luasec
