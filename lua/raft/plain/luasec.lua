-- SPDX-License-Identifier: MIT
--
-- luasec.lua - TLS for LuaSocket. As for raft.client, a server must have the
-- certificate of a member of the client's cluster (core/uv/tls/identity.h).

local certificate = require "raft.plain.certificate"
local contexts = require "ssl.context"
local ssl = require "ssl"

---@class raft.plain.LuaSec
---@field files raft.plain.Files
---@field texts string? what the files held when 'trust' was made
---@field trust table the context, and what verify needs beside it
---@field cluster string
local LuaSec = {}
LuaSec.__index = LuaSec

local luasec = {}

local ALTERNATIVE_NAMES = "2.5.29.17"

-- OpenSSL wants a current list of every authority, and luaraft does not
-- (core/uv/tls/lists.c). LuaSec has only the texts of errors. If OpenSSL
-- rewords one, the member is refused.
local NO_LIST = "unable to get certificate CRL"
local HARMLESS = { [NO_LIST] = true, ["CRL has expired"] = true,
  ["CRL is not yet valid"] = true }
-- The chain has reached ca.crt, but no root. For a chain that does not reach
-- ca.crt, the text has "local issuer".
local NO_ROOT = "unable to get issuer certificate"

-- OpenSSL does not check the dates at the top of a chain without a root.
local function are_current(authorities)
  for text in authorities:gmatch "%-+BEGIN.-END[^\n]*" do
    local parsed = ssl.loadcertificate(text)
    if not parsed or not parsed:validat(os.time()) then
      return false
    end
  end
  return true
end

-- If one authority is all there is, revoked.crl must have its list. Otherwise
-- another cluster's list would silently undo all revocations.
local function needs_list(trust, wrapped)
  local _, count = trust.authorities:gsub("%-BEGIN ", "")
  return trust.has_lists and count == 1 and #wrapped:getpeerchain() == 1
end

-- With "lsec_continue" a handshake succeeds with any chain, so this decides.
local function verify(trust, wrapped)
  local ok, problems = wrapped:getpeerverification()
  if ok then
    return true
  elseif type(problems) ~= "table" or not next(problems) then
    return false, "certificate verify failed"
  end
  for depth, of_certificate in pairs(problems) do
    for _, problem in ipairs(of_certificate) do
      if problem == NO_LIST and depth == 1 and needs_list(trust, wrapped) then
        return false, "revoked.crl lacks the list of the certificate's issuer"
      elseif not (HARMLESS[problem]
                  or problem == NO_ROOT and are_current(trust.authorities)) then
        return false, "certificate verify failed: " .. problem
      end
    end
  end
  return true
end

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
  -- In a handshake, LuaSec uses the context and the coroutine that has made it,
  -- but it keeps neither from being collected.
  local thread = coroutine.create(ssl.newcontext)
  local _, context, message = assert(coroutine.resume(thread, { mode = "client",
    protocol = "tlsv1_3", verify = "peer", cafile = files.authority,
    certificate = files.certificate, key = files.key,
    verifyext = { "lsec_continue", "crl_check", "crl_check_chain" } }))
  if not context then
    return nil, files.certificate .. ": " .. message
  elseif texts[4] and not contexts.locations(context, files.revoked) then
    return nil, files.revoked .. ": expected revocation lists"
  elseif not cluster then
    return nil, files.certificate .. ": expected a name urn:luaraft:CLUSTER:…"
  end
  self.trust = { context = context, thread = thread, authorities = texts[3],
    has_lists = texts[4] ~= nil }
  self.cluster, self.texts = cluster, table.concat(texts)
  return true
end

--- Starts TLS on a new connection. Returns it and true, or nil and a reason.
---@param connection any
---@param at raft.plain.Endpoint
---@param shake_hands fun(wrapped: any): any, string?
---@return any connection, any detail, boolean? is_denied
function LuaSec:wrap(connection, at, shake_hands)
  load(self) -- files that are being replaced leave the old ones in use
  local trust = self.trust -- another coroutine may load newer files meanwhile
  local wrapped, reason = ssl.wrap(connection, trust.context)
  if not wrapped then
    connection:close()
    return nil, reason
  end
  local ok
  ok, reason = shake_hands(wrapped)
  if ok then
    ok, reason = verify(trust, wrapped)
  end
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
