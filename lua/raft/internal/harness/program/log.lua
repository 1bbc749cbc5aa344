-- SPDX-License-Identifier: MIT
--
-- log.lua - reads the log in the state of a program that implements Raft.

---@class RaftState what a program that implements Raft shows in node.state
---@field term integer the current term
---@field vote integer? the member that has its vote in this term
---@field role string "follower", "candidate" or "leader"
---@field log { term: integer, command: any }[] the entries. `log[i]` has the
--- index `base + i`.
---@field commit integer the commit index
---@field base integer? the last index that a snapshot replaces; default: 0
---@field voters integer[]? the ids of the voters; default: all members

local log = {}

local EMPTY = {}

--- Returns the index before the first entry.
---@param state RaftState
---@return integer
function log.base(state)
  return state.base or 0
end

--- Returns the index of the last entry.
---@param state RaftState
---@return integer
function log.last(state)
  return (state.base or 0) + #(state.log or EMPTY)
end

--- Returns the entry with an index.
---@param state RaftState
---@param index integer
---@return table entry nil if the log does not hold it
function log.entry(state, index)
  local at = index - (state.base or 0)
  return at > 0 and (state.log or EMPTY)[at] or nil --[[@as table]]
end

local SHOWN = 2 ^ 31

-- A program may put anything into its state, and reports must still work.
local function whole(value)
  return type(value) == "number" and value >= 0 and value < SHOWN
    and value % 1 == 0 and math.floor(value) or 0
end

log.whole = whole

--- Lists the terms of the latest entries of all members, as trace.logs does.
---@param states table<integer, table> the last known state of each member
---@param is_up table<integer, any> which members run
---@param most integer how many indexes are shown
---@return table[]? logs nil: no member shows a log
function log.terms(states, is_up, most)
  local logs, longest, has_any = {}, 0, false
  for id, state in ipairs(states) do
    has_any = has_any or type(state.log) == "table"
    logs[id] = { member = id, down = not is_up[id], terms = {},
      commit = whole(state.commit),
      last = whole(state.base) + (type(state.log) == "table" and #state.log
        or 0) }
    longest = math.max(longest, logs[id].last)
  end
  for id, one in ipairs(logs) do
    local base = whole(states[id].base)
    one.first = math.max(base + 1, longest - most + 1)
    for index = one.first, one.last do
      local entry = states[id].log[index - base]
      one.terms[#one.terms + 1] = whole(type(entry) == "table" and entry.term)
    end
  end
  return has_any and logs or nil
end

return log
