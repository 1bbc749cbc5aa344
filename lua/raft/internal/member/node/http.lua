-- SPDX-License-Identifier: MIT
--
-- http.lua - reads the options of a member that concern HTTP.

local list = require "raft.internal.support.list"
local tables = require "raft.internal.support.tables"

local http = {}

local TOKEN_LEAST, TOKEN_MOST = 16, 256 -- bytes; see core/uv/http/http.h
local HOSTS_MOST = 2047
local HOSTS = { noun = "host names", example = "a.example,b.example" }

---@param path string
---@return string? token
---@return string? message
local function read_token(path)
  local file, message = io.open(path, "rb")
  if not file then
    return nil, message
  end
  local text, why = file:read(4 * TOKEN_MOST)
  file:close()
  local token = (text or ""):gsub("^\239\187\191", "")
    :match "^%s*([!-~]+)%s*$"
  if not token or #token < TOKEN_LEAST or #token > TOKEN_MOST then
    return nil, path .. ": " .. (why or ("expected one line of %d to %d ASCII"
      .. " characters without spaces"):format(TOKEN_LEAST, TOKEN_MOST))
  end
  return token
end

---@param word string "a.example" or "a.example:7101"
---@return string? name
---@return string? message
local function read_host(word)
  return word:gsub(":%d+$", ""):gsub("(.)%.$", "%1"):match "^[%w._-]+$",
    "expected a host name, got " .. word
end

---@param text string? "a.example, b.example:7101"
---@return string? hosts "a.example,b.example"
---@return string? message
local function read_hosts(text)
  if not text then
    return ""
  elseif #text > HOSTS_MOST then
    return nil, ("expected at most %d bytes, got %d"):format(HOSTS_MOST, #text)
  end
  local names, message = list.read(text, HOSTS, read_host)
  return names and table.concat(names, ","), message
end

-- Adds the host names of the options 'join' and 'advertise' to 'hosts'.
local function with_own_names(hosts, o)
  local addresses = tables.append({ o.advertise }, o.join)
  for _, at in ipairs(addresses) do
    local name = read_host(at)
    if name then
      hosts = name .. "," .. hosts
    end
  end
  return hosts
end

--- Makes the option 'http' of core.node_start.
---@param o table the checked options of raft.node
---@return table? options
---@return string? message
function http.options(o)
  local token
  local hosts, message = read_hosts(o.http_hosts)
  if not hosts then
    return nil, "HTTP hosts: " .. message
  elseif o.http_token_file and not o.tls then
    return nil, "HTTP token: expected TLS (serve --tls) beside it: without TLS"
      .. " every client may read and write, and a token protects nothing"
  elseif o.http_token_file then
    token, message = read_token(o.http_token_file)
    if not token then
      return nil, "HTTP token: " .. message
    end
  end
  return { listen = o.http or "", hosts = with_own_names(hosts, o),
    token = token or "", forward = o.forward,
    pages = { path = package.path, cpath = package.cpath, tls = o.tls,
      addresses = o.addresses } }
end

return http
