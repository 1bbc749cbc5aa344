-- SPDX-License-Identifier: MIT
--
-- certificate.lua - finds a client's files for the option tls, as
-- core/uv/tls/files.c does.

local input = require "raft.internal.support.input"
local shell = require "raft.internal.support.shell"

local certificate = {}

---@class raft.pure.Files
---@field certificate string
---@field key string
---@field authority string
---@field revoked string need not exist

---@param path string
---@return string? text
---@return string? message
function certificate.read(path)
  local text, message = input.read(path)
  if not text then
    return nil, "expected a readable file: " .. message
  end
  return text
end

-- Lua cannot list a directory by itself.
local function choose(dir)
  local pipe = shell.open("ls -- %s 2>&1", dir .. "/")
  local names = "\n" .. pipe:read "*a"
  pipe:close()
  local _, count = names:gsub("\nclient%-[^\n]*%.crt%f[\n]", "")
  local name = names:match "\n(client%-[^\n]*%.crt)\n"
    or names:match "\n(tls%.crt)\n" or names:match "\n(member%-[^\n]*%.crt)\n"
  if count > 1 then
    return nil, ("%s: expected the certificate of one client, got %d: give the"
      .. " path of one, such as %s in this directory"):format(dir, count,
      name)
  elseif not name then
    return nil, dir .. ": expected a directory with client-*.crt or"
      .. " tls.crt, or a .crt file: see luaraft cert --help"
  end
  return dir .. "/" .. name
end

---@param path string a directory of certificates, or one certificate in it
---@return raft.pure.Files?
---@return string? message
function certificate.find(path)
  local chosen, message = path:match "^.*%.crt$", nil
  if not chosen then
    chosen, message = choose(path)
  end
  if not chosen then
    return nil, message
  end
  local dir = chosen:match "^.*/" or ""
  return { certificate = chosen, key = chosen:sub(1, -4) .. "key",
    authority = dir .. "ca.crt", revoked = dir .. "revoked.crl" }
end

return certificate
