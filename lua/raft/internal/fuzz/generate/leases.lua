-- SPDX-License-Identifier: MIT
--
-- leases.lua - lets generated calls carry the ids of leases.
--
-- A random string is hardly ever the id of a lease, so such an argument must
-- come from an answer of lease.grant. An argument takes a lease if it is named
-- 'lease' or 'lease_id', or is declared with from = "lease.grant". If a
-- service's own handler has one, this file declares the arguments of the
-- built-in lease handlers, which are then tested like the service's own.

local tables = require "raft.internal.support.tables"

local leases = { GRANT = "lease.grant" }

local ID = { kind = "text", min = 1, max = 64, from = leases.GRANT }
-- Short leases end by themselves, and long ones outlast most pauses.
local TTL = { kind = "duration", min = 20000, max = 86400e6,
  examples = { "2s", "1h", "1h" } }

local TYPES = { [leases.GRANT] = { TTL }, ["lease.renew"] = { ID },
  ["lease.revoke"] = { ID }, ["lease.lives"] = { ID } }

--- Returns whether a parameter or a field is named like a lease's id.
---@param name any
---@return boolean
function leases.is_name(name)
  return name == "lease" or name == "lease_id"
end

-- Lets the leases in a declared value come from grants, and returns whether it
-- has any.
local function connect(schema, name)
  if schema.kind == "text" and not schema.from and leases.is_name(name) then
    schema.from = leases.GRANT
  end
  local has_lease = schema.from == leases.GRANT
  for key, inner in pairs(schema.fields or { [name] = schema.item }) do
    has_lease = connect(inner, key) or has_lease
  end
  return has_lease
end

local function takes_lease(handler)
  local has_lease = false
  for i, name in ipairs(handler.parameters) do
    if handler.types then
      has_lease = connect(handler.types[i], name) or has_lease
    else
      has_lease = has_lease or leases.is_name(name)
    end
  end
  return has_lease
end

--- Adds the types of leases to the handlers of a service that uses them.
---@param description raft.machine.Description
function leases.add_types(description)
  local all = tables.append(tables.copy(description.command),
    description.query)
  local can_grant, is_used = false, false
  for _, handler in ipairs(description.command) do
    can_grant = can_grant or handler.name == leases.GRANT
  end
  for _, handler in ipairs(can_grant and all or {}) do
    is_used = not handler.is_built_in and takes_lease(handler) or is_used
  end
  for _, handler in ipairs(is_used and all or {}) do
    if handler.is_built_in and TYPES[handler.name] and not handler.types then
      handler.types, handler.is_of_leases = TYPES[handler.name], true
      handler.parameters = { handler.name == leases.GRANT and "ttl" or "lease" }
    end
  end
end

return leases
