-- SPDX-License-Identifier: MIT
--
-- names.lua - checks the names and other values to be put in a certificate.
-- Each function returns the value, or nil and a message.

local address = require "raft.internal.support.address"
local list = require "raft.internal.support.list"
local messages = require "raft.internal.support.messages"
local quantity = require "raft.internal.support.quantity"

local names = {}

names.ROLES = { "read", "write", "backup", "admin" }

local NAME_BYTES = 63
local HOST_BYTES = 253
local VALID_MAX = "36500d"

---@param text string
---@return string?
---@return string? message
function names.cluster(text)
  if text == "" or #text > NAME_BYTES or text:find "%c" then
    return messages.expected("1 to 63 bytes without control characters", text)
  end
  return text
end

--- Validates a client name. The name must be usable in a file name, and must
-- not look like "member-2", which `cert revoke` would take for a member.
---@param text string
---@return string?
---@return string? message
function names.client(text)
  if #text > NAME_BYTES or not text:find "^[A-Za-z][A-Za-z0-9._@-]*$" then
    return messages.expected("a letter and up to 62 letters, digits or . _ @ -",
      text)
  elseif text:find "^member%-%d+$" then
    return messages.expected("a name that is not that of a member", text)
  end
  return text
end

--- Converts a name to a file stem: "nightly" -> "client-nightly"; 2, "2" or
-- "member-2" -> "member-2".
---@param name string|integer
---@return string? stem the name of key and certificate file, without extension
---@return string? message
function names.stem(name)
  local id = address.id(tostring(name):match "^member%-(%d+)$" or name)
  if id then
    return ("member-%.0f"):format(id)
  end
  local client, message = names.client(tostring(name))
  return client and "client-" .. client, message
end

---@param text any
---@return string?
---@return string? message
local function host(text)
  local bare = type(text) == "string" and (text:match "^%[(.*)%]$" or text)
    or ""
  if #bare <= HOST_BYTES and (bare:find "^[A-Za-z0-9*_][A-Za-z0-9._-]*$"
    or bare:find "^%x*:%x*:[%x:.]*$") then
    return bare
  end
  return messages.expected("a host name or IP address without a port", text)
end

---@param hosts string|string[] "a.example,10.0.0.1"
---@return string[]?
---@return string? message
function names.hosts(hosts)
  return list.read(hosts, { noun = "hosts", example = "a.example,10.0.0.1" },
    host)
end

---@param text string "365d"
---@return integer? seconds
---@return string? message
function names.validity(text)
  local us = quantity.duration(text)
  if not us or us < 1e6 or us > quantity.duration(VALID_MAX) then
    return messages.expected("a duration from 1s to " .. VALID_MAX, text)
  end
  return math.floor(us / 1e6)
end

return names
