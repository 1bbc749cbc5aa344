-- SPDX-License-Identifier: MIT
--
-- join.lua - raft.join: makes the directory of a member that is to be added.

local admin_request = require "raft.internal.member.admin.request"
local bounds = require "raft.internal.member.node.limits"
local core = require "raft.core"
local list = require "raft.internal.support.list"
local moved = require "raft.internal.member.node.moved"
local options = require "raft.internal.support.options"
local tls = require "raft.internal.support.member.tls"

local join = {}

local ANSWER_TIMEOUT_US = 10 * 1000 * 1000

---@class raft.join.Options
---@field id integer the id of the new member. It must be above all ids that the
--- cluster has ever used.
---@field dir string a directory that is empty or does not exist
---@field to string[] addresses of members of the cluster
---@field listen string? the new member's address. It listens there, unless
--- raft.node gets another.
---@field tls string? a directory with the certificate of the new member or of a
--- client
---@field limits table<string, string|integer>? limits as for raft.node

local JOIN = {
  dir = { "path", required = true },
  id = { "id", required = true },
  limits = { "table" },
  listen = { "address" },
  tls = { "path" },
  to = { "table", required = true },
}

local ADDRESSES = { noun = "addresses", example = "host:port,host:port" }

-- Checks that no member has ever had this id, according to the status of the
-- member at the address 'at'. If that member lacks the latest configuration, a
-- used id may pass, but the leader will then refuse to add the new member.
---@return true?
---@return string? message
---@return string? code
local function check_unused(at, certificate, id)
  local ok, status, code = admin_request.at(at, certificate, "status", {},
    ANSWER_TIMEOUT_US)
  if not ok then
    return nil, status, code
  elseif id <= status.used then
    return nil, ("ids are never used again: expected one above %s, got %s"):
      format(status.used, id), "invalid"
  end
  return true
end

local function make_directory(o, first_entry, limits)
  local ok, message, code = core.node_join { dir = o.dir, id = o.id,
    first = first_entry, limits = limits }
  if not ok then
    return nil, message, code
  elseif o.listen then
    return moved.store_first(o.dir, o.id, o.listen)
  end
  return true
end

--- raft.join: makes the directory of a new member, with the first log entry of
--- the cluster. Afterwards start the member with raft.node, and add it to the
--- cluster with admin:set. The leader then sends it the rest of the log.
---@param opts raft.join.Options
---@return true?
---@return string? message
---@return string? code
function join.join(opts)
  local o = options.check("raft.join", opts, JOIN)
  local limits = bounds.limits("raft.join", o.limits, 2)
  local to, problem = list.read(o.to, ADDRESSES)
  ---@type string?, string?
  local message, code = problem
    or "expected the address of a member, got none", "invalid"
  local certificate = tls.of_member(o.tls, o.id)
  for _, at in ipairs(to or {}) do
    local ok, first_entry, why = admin_request.at(at, certificate,
      "first_entry", {}, ANSWER_TIMEOUT_US)
    if ok then
      ok, message, code = check_unused(at, certificate, o.id)
      if ok then
        return make_directory(o, first_entry, limits)
      end
    else
      message, code = first_entry, why
    end
    if code == "invalid" then
      break
    end
  end
  return nil, message, code
end

return join
