-- SPDX-License-Identifier: MIT
--
-- properties.lua - the five properties of Figure 3 of the Raft paper, as
-- invariants of a program whose state is a RaftState (log.lua).
--
-- Each looks only at what a turn can have changed, so a long run stays cheap.
-- Each keeps what it has seen in the run's memory, under its own name.

local core = require "raft.core"
local log = require "raft.internal.harness.program.log"

local base_of, entry_at, last_of = log.base, log.entry, log.last

local properties = {}

local function fail(format, ...)
  error(format:format(...), 0)
end

local function own_memory(memory, name)
  local record = memory[name]
  if not record then
    record = { members = {}, entries = {}, terms = {} }
    memory[name] = record
  end
  return record
end

-- Returns what a property remembers of a member's current process. Each process
-- has a state table of its own.
local function seen_of(record, id, state)
  local seen = record.members[id]
  if not seen or seen.state ~= state then
    seen = { state = state, commit = 0, log = {} }
    record.members[id] = seen
  end
  return seen
end

local function term_at(state, index)
  local entry = entry_at(state, index)
  return entry and entry.term
end

--- At most one leader is elected in a term (Paper 5.2).
---@type Invariant
function properties.election_safety(state, id, memory)
  if state.role == "leader" then
    local leaders = own_memory(memory, "election_safety").terms
    leaders[state.term] = leaders[state.term] or id
    if leaders[state.term] ~= id then
      fail("members %d and %d both became leader in term %d",
        leaders[state.term], id, state.term)
    end
  end
end

--- A leader never overwrites or removes entries of its log (Paper 5.3).
---@type Invariant
function properties.leader_append_only(state, id, memory)
  if state.role ~= "leader" then
    return
  end
  local seen = seen_of(own_memory(memory, "leader_append_only"), id, state)
  if seen.term == state.term and seen.last > base_of(state)
     and term_at(state, seen.last) ~= seen.last_term then
    fail("member %d removed its entry %d while it led in term %d", id,
      seen.last, state.term)
  end
  seen.term, seen.last = state.term, last_of(state)
  seen.last_term = term_at(state, seen.last)
end

local function match_entry(record, state, id, index)
  local entry, before = entry_at(state, index), term_at(state, index - 1)
  local _, command = core.encode(entry.command)
  record.entries[index] = record.entries[index] or {}
  local first = record.entries[index][entry.term]
    or { member = id, command = command }
  record.entries[index][entry.term], first.before =
    first, first.before or before
  if first.command ~= command then
    fail("entry %d of term %d has one command on member %d and another on"
      .. " member %d", index, entry.term, first.member, id)
  elseif before and first.before ~= before then
    fail("entry %d of term %d follows an entry of term %d on member %d, but one"
      .. " of term %d on member %d", index, entry.term, first.before,
      first.member, before, id)
  end
end

--- Two logs that have an entry with the same index and term are equal up to
--- that entry (Paper 5.3). By induction, it is enough that such entries have
--- equal commands and follow entries of equal terms.
---@type Invariant
function properties.log_matching(state, id, memory)
  local record = own_memory(memory, "log_matching")
  local seen, base, last = seen_of(record, id, state), base_of(state),
    last_of(state)
  local entries, known, has_changed = state.log, seen.log, false
  for index = math.max(base, seen.commit) + 1, last do
    local entry = entries[index - base]
    has_changed = has_changed or known[index] ~= entry
    if has_changed then
      known[index] = entry
      match_entry(record, state, id, index)
    end
  end
  seen.commit = math.min(state.commit or 0, last)
end

--- A committed entry is in the log of every leader of a later term (Paper 5.4).
---@type Invariant
function properties.leader_completeness(state, id, memory)
  local record = own_memory(memory, "leader_completeness")
  local committed = record.entries
  for index = #committed + 1, math.min(state.commit or 0, last_of(state)) do
    committed[index] = { term = term_at(state, index), by = state.term }
  end
  local seen = seen_of(record, id, state)
  if state.role ~= "leader" or seen.term == state.term then
    return
  end
  seen.term = state.term
  for index = base_of(state) + 1, #committed do
    local one = committed[index]
    if one.term and one.by < state.term and term_at(state, index) ~= one.term
    then
      fail("member %d became leader in term %d without entry %d, which was"
        .. " committed in term %d", id, state.term, index, one.by)
    end
  end
end

--- No two members commit different entries at one index (Paper 5.4.3).
---@type Invariant
function properties.state_machine_safety(state, id, memory)
  local record = own_memory(memory, "state_machine_safety")
  local seen, commit = seen_of(record, id, state), state.commit or 0
  for index = math.max(base_of(state) + 1, seen.commit),
      math.max(commit, seen.commit) do
    local term = term_at(state, index)
    if not term then
      fail("member %d has committed entry %d, but its log ends at %d", id,
        index, last_of(state))
    elseif not record.terms[index] then
      record.terms[index], record.entries[index] = term, id
    elseif record.terms[index] ~= term then
      fail("member %d has committed entry %d with term %d, but member %d did"
        .. " so with term %d", id, index, term, record.entries[index],
        record.terms[index])
    end
  end
  seen.commit = math.max(commit, seen.commit)
end

return properties
