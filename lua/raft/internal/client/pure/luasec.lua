-- SPDX-License-Identifier: MIT
--
-- luasec.lua - TLS for LuaSocket. As for raft.client, a server must have the
-- certificate of a member of the client's cluster (core/uv/tls/identity.h).

local certificate = require "raft.internal.client.pure.certificate"
local contexts = require "ssl.context"
local ssl = require "ssl"

---@class raft.pure.LuaSec
---@field files raft.pure.Files
---@field texts string? what the files held when 'trust' was made
---@field trust table the context, and what verify needs beside it
---@field cluster string
---@field own_names table<any, string> in our certificate, by connection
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
local function unescape(text)
  return (text:gsub("%%(%x%x)", function(hex)
    return string.char(tonumber(hex, 16))
  end))
end

---@return string? cluster, string? role, string? name
local function identity_of(parsed)
  local names = parsed and (parsed:extensions() or {})[ALTERNATIVE_NAMES] or {}
  for _, uri in ipairs(names.uniformResourceIdentifier or {}) do
    local cluster, role, name = uri:match "^urn:luaraft:([^:]+):(%l+):(.+)"
    if cluster then
      return unescape(cluster), role, unescape(name)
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
  local cluster, _, own_name = identity_of(ssl.loadcertificate(texts[1]))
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
    has_lists = texts[4] ~= nil, own_name = own_name }
  self.cluster, self.texts = cluster, table.concat(texts)
  return true
end

---@class raft.pure.Handshake
---@field connection any
---@field trust table
---@field name string? the host name that was sent
---@field route string? see luasocket.lua

-- Has the results of LuaSec:secure.
local function finish(self, sockets, handshake, at, us)
  local wrapped = handshake.connection
  local ok, reason = sockets:await(wrapped, "r", us, function()
    return wrapped:dohandshake()
  end)
  if ok then
    ok, reason = verify(handshake.trust, wrapped)
  elseif reason == "timeout" then
    return nil, reason, nil, handshake
  end
  local cluster, role = identity_of(ok and wrapped:getpeercertificate())
  if cluster == self.cluster and role == "member" then
    if handshake.name then
      at.sni = "works"
    end
    self.own_names[wrapped] = handshake.trust.own_name
    return wrapped
  end
  wrapped:close()
  if ok then
    reason = "expected that of a member of the cluster " .. self.cluster
  elseif not tostring(reason):find "certificate" then
    return nil, "no answer to a TLS handshake: does it run without --tls?"
  end
  return nil, ("the certificate of %s is refused: %s"):format(at.address,
    reason), true
end

local function shake_hands(self, sockets, connection, at, us, name)
  load(self) -- files that are being replaced leave the old ones in use
  local trust = self.trust -- another coroutine may load newer files meanwhile
  local wrapped, reason = ssl.wrap(connection, trust.context)
  if not wrapped then
    connection:close()
    return nil, reason
  elseif name then
    wrapped:sni(name)
  end
  return finish(self, sockets,
    { connection = wrapped, trust = trust, name = name }, at, us)
end

--- Starts TLS on a new connection. Sends the host name, by the rules of
-- core/uv/net/dialer.h.
---@param sockets raft.pure.LuaSockets
---@param connection any
---@param at raft.pure.Endpoint
---@param us number
---@param connect_again fun(us: number): any
---@return any connection, string? reason, boolean? is_denied
---@return raft.pure.Handshake? unfinished after a timeout; the caller must
--- resume it, or close its connection
function LuaSec:secure(sockets, connection, at, us, connect_again)
  if at.host:find "^[%d.]+$" or at.host:find ":" then
    return shake_hands(self, sockets, connection, at, us)
  end
  local ends, name = sockets.now() + us, at.host:match "^(.-)%.?$"
  local is_named = at.sni ~= "omitted"
  local ready, reason, is_denied, unfinished = shake_hands(self, sockets,
    connection, at, us, is_named and name or nil)
  if ready or at.sni == "works" and not is_denied then
    return ready, reason, is_denied, unfinished
  end
  is_named = not is_named
  at.sni = not is_named and "omitted" or nil
  connection = not unfinished and connect_again(ends - sockets.now())
  if not connection then
    return nil, reason, nil, unfinished
  end
  local first, was_denied = reason, is_denied
  ready, reason, is_denied, unfinished = shake_hands(self, sockets, connection,
    at, ends - sockets.now(), is_named and name or nil)
  return ready, is_named and reason or first, is_denied and was_denied,
    unfinished
end

--- Goes on with a handshake that has timed out, unless the files have changed.
---@param sockets raft.pure.LuaSockets
---@param handshake raft.pure.Handshake
---@param at raft.pure.Endpoint
---@param us number
---@return any connection nil: it has failed, and is closed
function LuaSec:resume(sockets, handshake, at, us)
  load(self)
  local ready = handshake.trust == self.trust
    and finish(self, sockets, handshake, at, us)
  if not ready then
    handshake.connection:close()
  end
  return ready or nil
end

---@param files raft.pure.Files
---@return raft.pure.LuaSec?
---@return string? message
function luasec.new(files)
  local self = setmetatable({ files = files,
    own_names = setmetatable({}, { __mode = "k" }) }, LuaSec)
  local ok, message = load(self)
  return ok and self, message
end

return luasec
