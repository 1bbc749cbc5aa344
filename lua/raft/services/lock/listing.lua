-- SPDX-License-Identifier: MIT
--
-- listing.lua - the query "locks": holders, waiters and claims, in pages.
--
-- The list has a row for each of them, since one lock can have more waiters
-- than fit into a page. A place in the list is a letter for its section, a
-- token or ticket of 16 digits, and a name.

local ordered = require "raft.ordered"
local periods = require "raft.services.lock.periods"
local service = require "raft.service"
local slots = require "raft.services.lock.slots"
local values = require "raft.service.values"

local listing = {}

local EXAMINED_MAX = 1000
local PAGE_BYTES = 256 * 1024
local OWNER_BYTES = 4096 -- a larger owner is left out, so that pages are quick
local ZERO = values.sortable(0)
local HAS_OWNER = { acquire = true, acquire_slot = true, campaign = true }

local function begins(text, prefix)
  return text:sub(1, #prefix) == prefix
end

-- Returns the next name of a map that begins with the prefix, and its value.
local function next_name(map, prefix, after)
  if not after and map[prefix] then
    return prefix, map[prefix]
  end
  local name, value = ordered.next(map, after or prefix)
  if name and begins(name, prefix) then
    return name, value
  end
end

-- Each section gets the number and name of a place, or nil at its beginning. It
-- returns those of the next place, and its row. If that is not selected, it
-- returns nil and the bytes that it has read in vain.

local function next_holder(self, prefix, number, name)
  local holder = name and slots.next(self, name, tonumber(number))
  if not holder then
    name, holder = next_name(self.locks, prefix, name)
    if not name then
      return nil
    elseif holder.holders then
      holder = slots.next(self, name)
    end
  end
  ---@cast holder raft.services.Slot
  return values.sortable(holder.token), name, { state = "holds", name = name,
    owner = holder.owner, token = holder.token, count = holder.count or 1 }
end

local function next_waiter(self, prefix, after)
  local ticket, topic, command = service.next_waiter(self, after)
  if not (topic and command) then
    return nil
  elseif not begins(topic, "lock/" .. prefix) then
    return ticket, "", nil, service.size(command)
  end
  local row = { state = "waits", name = topic:sub(#"lock/" + 1), count = 1 }
  if HAS_OWNER[command[1]] then
    row.owner = command[3]
  end
  if command[1] == "acquire_slot" then
    row.count = values.unquoted(command[5])
  end
  return ticket, "", row
end

local function next_claim(self, prefix, _, after)
  local name, claim = next_name(periods.claims(self), prefix, after)
  if not name then
    return nil
  end
  return ZERO, name, { state = "claimed", name = name, owner = claim.owner,
    time = claim.time, period = claim.period }
end

local SECTIONS = { h = next_holder, w = next_waiter, c = next_claim }
local FOLLOWS = { h = "w", w = "c" }

local function read_place(self, after)
  if after == nil or after == "" then
    return "h"
  end
  local letter, number, name = service.text(after, "place")
    :match("^([hwc])(" .. ("%d"):rep(#ZERO) .. ")(.*)$")
  if not letter then
    self:refuse("invalid", "expected the field after of an earlier page")
  end
  return letter, number, name
end

--- The query "locks".
---@param self raft.Service
---@param prefix string?
---@param after string? that of the page before
---@return { rows: table[], after: string? }
function listing.page(self, prefix, after)
  prefix = service.text(prefix or "", "prefix")
  local letter, number, name = read_place(self, after)
  local rows, bytes = {}, 0
  for _ = 1, EXAMINED_MAX do
    local row, skipped
    number, name, row, skipped = SECTIONS[letter](self, prefix, number, name)
    while not number do
      letter = FOLLOWS[letter]
      if not letter then
        return { rows = rows }
      end
      number, name, row, skipped = SECTIONS[letter](self, prefix)
    end
    if row then
      local size = service.size(row.owner)
      if size > OWNER_BYTES then
        row.owner = nil
      end
      rows[#rows + 1], bytes = row, bytes + size + #row.name
    else
      bytes = bytes + skipped
    end
    if bytes > PAGE_BYTES then
      break
    end
  end
  return { rows = rows, after = letter .. number .. name }
end

return listing
