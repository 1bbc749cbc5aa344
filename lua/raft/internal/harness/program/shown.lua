-- SPDX-License-Identifier: MIT
--
-- shown.lua - adds the state of a program to the description of a step
-- (core/sim/trace/steps.h), with the fields that a member of luaraft has there.
--
-- A program may put anything into its state, so no field is trusted.

local address = require "raft.internal.support.address"
local json = require "raft.internal.support.json"
local log = require "raft.internal.harness.program.log"
local ordered = require "raft.ordered"
local shorten = require "raft.internal.support.shorten"

local whole = log.whole

local ENTRIES_MAX = 64 -- the latest entries of a log that are read
local FIELDS_MAX, TEXT_MAX = 12, 60 -- other fields of the state; bytes of each

local KNOWN = { role = true, term = true, vote = true, leader = true,
  log = true, base = true, commit = true, applied = true, voters = true,
  next = true, match = true }

---@class ProgramShown
---@field handle raft.core.Sim
---@field terms table<integer, table<integer, true>> entries that were described
---@field stores boolean? whether the program uses its disk
local Shown = {}
Shown.__index = Shown

local function table_of(value)
  return type(value) == "table" and value or {}
end

local function text_of(value)
  local count = 0
  for _ in next, table_of(value) do
    count = count + 1
    if count > FIELDS_MAX then
      return "(a large table)"
    end
  end
  local ok, text = pcall(json.encode, value)
  return shorten.keep_first(ok and text or type(value), TEXT_MAX)
end

local function others_of(state)
  local list = {}
  for name, value in next, state do
    list[#list + 1] = type(name) == "string" and not KNOWN[name]
      and { name, text_of(value) } or nil
  end
  table.sort(list, function(a, b) return a[1] < b[1] end)
  for i = #list, FIELDS_MAX + 1, -1 do
    list[i] = nil
  end
  return list
end

local function add_entry(self, index, term, command)
  self.terms[term] = self.terms[term] or {}
  if not self.terms[term][index] then
    self.terms[term][index] = true
    local ok, text = pcall(json.encode, { is = "entry", index = index,
      term = term, kind = command == nil and 1 or 3, command = command })
    if ok and json.decode(text) then
      self.handle:add_to_step(text)
    end
  end
end

-- Lists the first index of each term of the log, from the last term back.
local function runs_of(self, entries, base)
  local runs = {}
  for at = #entries, math.max(1, #entries - ENTRIES_MAX + 1), -1 do
    local entry = table_of(entries[at])
    local term = whole(entry.term)
    if #runs == 0 or runs[#runs][2] ~= term then
      runs[#runs + 1] = { 0, term }
    end
    runs[#runs][1] = base + at
    add_entry(self, base + at, term, entry.command)
  end
  return runs
end

local function peers_of(state, own_id)
  local peers, matches = {}, table_of(state.match)
  for id = 1, state.role == "leader" and address.PROGRAM_MEMBERS_MAX or 0 do
    local index = table_of(state.next)[id]
    peers[#peers + 1] = index and id ~= own_id
      and { id = id, next = whole(index), match = whole(matches[id]) } or nil
  end
  return peers
end

-- Returns when the election timer ends, or else the first timer.
local function deadline_of(self, process)
  local first
  for name, timer in ordered.pairs(process.timers) do
    timer.shown = timer.shown or self.handle:now() + timer.time - process.now
    if tostring(name):lower():find "elect" then
      return timer.shown
    end
    first = math.min(first or timer.shown, timer.shown)
  end
  return first
end

--- Describes a process after a turn or a sync.
---@param process ProgramProcess
---@param input ProgramEvent? nil: a sync has ended
function Shown:add(process, input)
  local state, voters = process.state, {}
  local entries, base = table_of(state.log), whole(state.base)
  local is_clean = not (process.is_dirty or process.is_syncing)
  self.stores = self.stores or not is_clean
  for i, id in ipairs(table_of(state.voters)) do
    voters[i] = whole(id)
  end
  self.handle:add_to_step(json.encode { is = "program", id = process.id,
    input = input and input.input or "synced",
    name = input and input.name and text_of(input.name):gsub('"', ""),
    role = state.role and text_of(state.role):gsub('"', "") or "",
    term = whole(state.term), vote = whole(state.vote),
    leader = whole(state.leader), base = base, last = base + #entries,
    durable = self.stores and is_clean and base + #entries or nil,
    commit = whole(state.commit), applied = whole(state.applied),
    runs = runs_of(self, entries, base), peers = peers_of(state, process.id),
    deadline = state.role ~= "leader" and deadline_of(self, process) or nil,
    voters = voters, shown = others_of(state) })
end

local shown = {}

---@param handle raft.core.Sim
---@return ProgramShown
function shown.new(handle)
  return setmetatable({ handle = handle, terms = {} }, Shown)
end

return shown
