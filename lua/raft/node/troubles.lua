-- SPDX-License-Identifier: MIT
--
-- troubles.lua - reads the troubles from a member's status.
--
-- The member makes the list itself (core/replica/trouble.c). For a member of an
-- older version, which has none, the list is derived from the keys that it has.

local troubles = {}

--- Something that keeps a member from doing its job; see docs/troubles.md.
---@class raft.node.Trouble
---@field name string such as "disk_full"
---@field severity string "critical" or "warning"
---@field text string
---@field code string? the error of /health: the member cannot answer calls
---@field peer integer? the other member that the trouble is about

local REJECTING_US = 5 * 1000 * 1000

---@param status table
---@return raft.node.Trouble[]
local function of_older_member(status)
  local list = {}
  local function add(exists, name, severity, text, more)
    if exists then
      local trouble = more or {}
      trouble.name, trouble.severity, trouble.text = name, severity, text
      list[#list + 1] = trouble
    end
  end
  add((status.snapshot_awaited or 0) > 0, "snapshot_awaited", "critical",
    "this member waits for a snapshot", { code = "too_stale" })
  add(status.apply_stalled, "apply_stalled", "critical",
    "the machine is stalled", { code = "overloaded" })
  add(status.sync_stalled, "sync_stalled", "critical", "the disk is stalled",
    { code = "overloaded" })
  add(status.leader == 0, "no_leader", "critical",
    "this member knows no leader", { code = "not_leader" })
  add(status.disk_full, "disk_full", "critical", "the disk is full")
  add(status.diverged, "diverged", "critical", "results differ between members")
  add(status.upgrade_trouble, "upgrade_trouble", "warning",
    status.upgrade_trouble)
  for _, id in ipairs(status.state_differs_from or {}) do
    add(true, "state_differs", "warning",
      ("the state differs from that of member %.0f"):format(id), { peer = id })
  end
  for _, peer in ipairs(status.members or {}) do
    add(peer.unreachable, "peer_unreachable", "warning",
      ("cannot reach member %.0f at %s: %s"):format(peer.id,
        tostring(peer.address), tostring(peer.unreachable)), { peer = peer.id })
    add((peer.rejecting_us or 0) >= REJECTING_US, "peer_rejects", "warning",
      ("member %.0f rejects all entries: is its directory an older copy?")
        :format(peer.id), { peer = peer.id })
  end
  return list
end

--- Returns the troubles of a member, the gravest first.
---@param status table
---@return raft.node.Trouble[]
function troubles.of(status)
  return status.troubles or of_older_member(status)
end

return troubles
