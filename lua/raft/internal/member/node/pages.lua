-- SPDX-License-Identifier: MIT
--
-- pages.lua - generates a member's HTTP responses for /metrics, /cluster and /.
--
-- This module runs in its own Lua state on its own thread
-- (bindings/node/pages.c), so it can block while it waits for other members.

local core = require "raft.core"
local json = require "raft.internal.support.json"
local metrics = require "raft.internal.member.node.metrics"

local pages = {}

local PEER_TIMEOUT = "750ms"
-- The response for /cluster is cached for this long, so that more browsers do
-- not cause more requests to the other members.
local CACHE_US = 250 * 1000
local LEVELS = { [1] = "error", [2] = "warn", [4] = "info" }

---@class raft.node.pages.Input
---@field [1] table the member's status
---@field [2] table[] its latest trace records, each an array of wall time,
--- level, term and text
---@field [3] boolean whether the caller may see all that a machine writes

---@class raft.node.pages.Settings
---@field tls string? the directory of the member's certificates
---@field addresses { id: integer, address: string }[]? new addresses of
--- members, which override those in the configuration

-- Caches the 'client' that requests the status of the other members, and the
-- 'list' of addresses that the client was made for.
local peers = {}
-- By whether the caller is trusted.
local caches = { [true] = { expires = 0 }, [false] = { expires = 0 } }

---@param status table
---@param settings raft.node.pages.Settings
---@return string[] addresses in the order of status.members
local function addresses_of(status, settings)
  local moved, list = {}, {}
  for _, member in ipairs(settings.addresses or {}) do
    moved[member.id] = member.address
  end
  for i, member in ipairs(status.members) do
    list[i] = moved[member.id] or member.address
  end
  return list
end

-- Returns a client for the other members. It is reused between HTTP requests to
-- keep its connections open.
---@param status table
---@param settings raft.node.pages.Settings
---@return raft.Client
local function client_of(status, settings)
  ---@type table
  local client_options = addresses_of(status, settings)
  local list = table.concat(client_options, ",")
  if peers.list ~= list then
    if peers.client then
      peers.client:close()
    end
    client_options.session, client_options.timeout = false, PEER_TIMEOUT
    client_options.tls = settings.tls
      and require("raft.internal.support.member.tls")
        .of_member(settings.tls, status.id)
    peers = { client = assert(require("raft.client").new(client_options)),
      list = list }
  end
  return peers.client
end

-- Requests the status of all other members in parallel. They answer this
-- member's certificate in full, whoever has asked for the page.
---@param status table
---@param settings raft.node.pages.Settings
---@param is_trusted boolean
---@return table[] rows each with a status or an error
local function member_rows(status, settings, is_trusted)
  local rows, calls = {}, {}
  for i, address in ipairs(addresses_of(status, settings)) do
    local member = status.members[i]
    rows[i] = { id = member.id, address = address, learner = member.learner }
    if member.id == status.id then
      rows[i].status = status
    else
      calls[i] = client_of(status, settings):send_status(i)
    end
  end
  for i, call in pairs(calls) do
    local ok, other = call:wait()
    if not ok then
      rows[i].error = status.members[i].unreachable or "no answer"
    elseif other.id ~= rows[i].id or other.cluster ~= status.cluster then
      rows[i].error = "another member answers at this address"
    elseif is_trusted then
      rows[i].status = other
    else
      rows[i].status, rows[i].error = core.public_status(other)
    end
  end
  return rows
end

--- Returns the status of all members and this member's recent events, as JSON.
---@param input raft.node.pages.Input
---@param settings raft.node.pages.Settings
---@return string
function pages.cluster(input, settings)
  local now, is_trusted = core.now(), input[3]
  local cached = caches[is_trusted]
  if now >= cached.expires then
    local status, events = input[1], {}
    -- The events of a waiting host are those of its scratch directory.
    for i, event in ipairs(status.role ~= "waiting" and input[2] or {}) do
      events[i] = { time_us = event[1], level = LEVELS[event[2]],
        term = event[3], text = event[4] }
    end
    cached.text = json.encode { id = status.id, cluster_name = status.name,
      clock_us = now, members = member_rows(status, settings, is_trusted),
      events = events, waiting_for = status.waiting_for,
      address = status.founding and status.founding.address } .. "\n"
    cached.expires = core.now() + CACHE_US
  end
  return cached.text
end

--- Returns the metrics of this member.
---@param input raft.node.pages.Input
---@return string
function pages.metrics(input)
  return metrics.text { input[1] }
end

--- Returns the gauges of a service.
---@param input { [1]: raft.service.Gauges } the answer of "service.metrics"
---@return string
function pages.gauges(input)
  return metrics.gauges(input[1])
end

--- Returns the HTML status page. The page is the same on all members, because
-- its script fetches the data from /cluster.
---@return string
function pages.live()
  return (require "raft.internal.member.node.live.html")
end

return pages
