-- SPDX-License-Identifier: MIT
--
-- levels.lua - the isolation levels, by Elle's names, and what each forbids.
--
-- The definitions are those of Adya's thesis (1999), and for snapshot isolation
-- that of Cerone and Gotsman ("Analysing Snapshot Isolation", PODC 2016).

local messages = require "raft.internal.support.messages"

---@class IsolationLevel
---@field name string
---@field rank integer forbids the anomalies of this rank and of lower ones
---@field order "realtime"|"process"|nil further edges between transactions

local levels = {}

-- The cycles that a rank forbids: UNCOMMITTED those of ww edges; COMMITTED
-- those of ww and wr edges; SNAPSHOT those without two rw edges in a row;
-- SERIAL all.
local UNCOMMITTED, COMMITTED, SNAPSHOT, SERIAL = 1, 2, 3, 4
levels.UNCOMMITTED, levels.COMMITTED = UNCOMMITTED, COMMITTED
levels.SNAPSHOT, levels.SERIAL = SNAPSHOT, SERIAL

-- Without reads by predicate, repeatable read is the same as serializable.
---@type IsolationLevel[]
local LEVELS = {
  { name = "read-uncommitted", rank = UNCOMMITTED },
  { name = "read-committed", rank = COMMITTED },
  { name = "snapshot-isolation", rank = SNAPSHOT },
  { name = "repeatable-read", rank = SERIAL },
  { name = "serializable", rank = SERIAL },
  { name = "strict-serializable", rank = SERIAL, order = "realtime" },
  { name = "strong-session-snapshot-isolation", rank = SNAPSHOT,
    order = "process" },
  { name = "strong-session-serializable", rank = SERIAL, order = "process" },
  { name = "strong-snapshot-isolation", rank = SNAPSHOT, order = "realtime" },
  { name = "strong-serializable", rank = SERIAL, order = "realtime" },
}

--- Each of these levels implies the next.
levels.DESCENDING = { "strict-serializable", "serializable",
  "snapshot-isolation", "read-committed", "read-uncommitted" }

--- The anomalies that are no cycles, gravest first, each with the lowest rank
--- that forbids it.
levels.ANOMALIES = {
  { name = "lost-append", rank = UNCOMMITTED },
  { name = "lost-write", rank = UNCOMMITTED },
  { name = "unwritten-element", rank = UNCOMMITTED },
  { name = "duplicate-elements", rank = UNCOMMITTED },
  { name = "internal", rank = UNCOMMITTED },
  { name = "torn-appends", rank = UNCOMMITTED },
  { name = "G1a", rank = COMMITTED },
  { name = "G1b", rank = COMMITTED },
  { name = "incompatible-order", rank = COMMITTED },
  { name = "lost-update", rank = SNAPSHOT },
  { name = "fuzzy-read", rank = SNAPSHOT },
}

--- Returns the level with a name.
---@param name any
---@return IsolationLevel? level
---@return string? message
function levels.find(name)
  local names = {}
  for i, level in ipairs(LEVELS) do
    if level.name == name then
      return level
    end
    names[i] = level.name
  end
  local near = type(name) == "string" and messages.nearest(name:lower(), names)
  -- A further word, as in strong-read-uncommitted, is no mistake of spelling.
  if near and not name:find("-" .. near, 1, true) then
    return nil, ('expected an isolation level, got %s; did you mean "%s"?')
      :format(messages.describe(name), near)
  end
  return messages.expected("one of " .. table.concat(names, ", "), name)
end

return levels
