-- SPDX-License-Identifier: MIT
--
-- disk.lua - reads and damages the log of a stopped member.
--
-- This module parses only the parts of the segment format (core/wal/record.h)
-- that it needs. It corrupts only batches (groups of records written together)
-- that are followed by a later batch. Damage to the last batch would look like
-- a write torn by a crash, which a member must repair silently.

local input = require "raft.internal.support.input"
local inspect = require "raft.inspect"

local SECTOR = 512
local BATCH_MAGIC = "BATC"
local BATCH_HEAD, RECORD_HEAD = 64, 32
local ENTRY = 5

local chaos_disk = {}

--- Returns the set of peers whose incarnation (the id of their data directory)
--- is recorded in the log in 'dir'. The keys of the set are member ids.
---@param dir string
---@return table<integer, boolean>
function chaos_disk.peers(dir)
  local peers = {}
  local ok, contents = inspect.open(dir)
  for _, peer in ipairs(ok and contents.log.peers or {}) do
    peers[peer.member] = true
  end
  return peers
end

--- Returns whether the log in 'dir' has the term and the durable entries of a
--- member's earlier status.
---@param dir string
---@param status table
---@return boolean
function chaos_disk.holds(dir, status)
  local ok, contents = inspect.open(dir)
  return ok and (contents.log.last or 0) >= status.stable
    and (contents.log.term or 0) >= status.term or false
end

-- ---- locating entries in the log files ------------------------------------

local function number_at(bytes, at)
  local a, b, c, d = bytes:byte(at + 1, at + 4)
  return a + b * 0x100 + c * 0x10000 + d * 0x1000000
end

-- Calls fn with the offset and size of each write batch in a log segment.
local function each_batch(bytes, fn)
  local at = SECTOR
  while at + SECTOR <= #bytes
        and bytes:sub(at + 1, at + 4) == BATCH_MAGIC do
    local size = number_at(bytes, at + 4)
    if size < SECTOR or size % SECTOR ~= 0 then
      return
    end
    fn(at, size)
    at = at + size
  end
end

-- Locates the entry bodies in all write batches of a log segment but the last.
-- Returns a list with each body's offset in the segment ('at') and its 'size'.
local function proven_entries(bytes)
  local list, last = {}, 0
  each_batch(bytes, function (batch)
    last = batch
  end)
  each_batch(bytes, function (batch)
    local count = batch < last and number_at(bytes, batch + 32) or 0
    local body = batch + BATCH_HEAD + count * RECORD_HEAD
    for i = 0, count - 1 do
      local head = batch + BATCH_HEAD + i * RECORD_HEAD
      local size = number_at(bytes, head + 4)
      if bytes:byte(head + 1) == ENTRY and size > 0 then
        list[#list + 1] = { at = body, size = size }
      end
      body = body + size
    end
  end)
  return list
end

-- Chooses a random entry to damage, and returns the path of its segment and its
-- location there. Returns nil if no segment has an entry outside its last write
-- batch.
local function draw_entry(dir, draw)
  local ok, contents = inspect.open(dir)
  local segments = ok and contents.segments or {}
  local from = segments[1] and draw(#segments) or 1
  for i = 0, #segments - 1 do
    local segment = segments[(from + i - 1) % #segments + 1]
    local path = dir .. "/" .. segment.name
    local entries = proven_entries(input.read(path) or "")
    if entries[1] then
      return path, entries[draw(#entries)]
    end
  end
end

local function flip(path, at)
  local file = assert(io.open(path, "r+b"))
  file:seek("set", at)
  local byte = file:read(1):byte()
  file:seek("set", at)
  file:write(string.char((byte + 1) % 256))
  file:close()
end

local function has_snapshot(dir)
  local ok, contents = inspect.open(dir)
  if ok and contents.snapshots[1] then
    return true
  end
  for _, name in ipairs(ok and contents.leftovers or {}) do
    if name:find("snapshot", 1, true) then
      return true
    end
  end
  return not ok
end

--- Simulates bit rot by damaging the last byte of a random log entry.
---@param dir string
---@param draw fun(bound: integer): integer returns a random number from 1 to
--- 'bound'
---@return boolean is_done false: no entry was found outside the last batch of a
--- segment
---@return boolean? must_refuse true: no snapshot can replace the entry, so the
---  member must refuse to start
function chaos_disk.rot(dir, draw)
  local path, entry = draw_entry(dir, draw)
  if not path then
    return false
  end
  flip(path, entry.at + entry.size - 1)
  return true, not has_snapshot(dir)
end

return chaos_disk
