-- SPDX-License-Identifier: MIT
--
-- cache.lua - a model of the page cache: which bytes of a supervised program's
-- files are not yet durable.
--
-- The model is ext4 with data=ordered whose journal was committed just before
-- the power failed: names and truncations survive, and unsynced data does not.
-- Where ext4 might keep data, the model keeps it. Whatever it keeps commits the
-- journal of a strict disk, because no older change of a name can be lost then.
--
-- The supervisor sees a call before the kernel executes it, and is not told
-- when it ends. So a write stays dirty, also through the syncs of other
-- threads, until its own thread is seen outside that call.

local threads = require "raft.internal.chaos.supervisor.threads"

---@class CachedFile
---@field from number the dirty bytes begin here
---@field to number and end here
---@field writes table<integer, { from: number, to: number, number: integer,
--- is_durable: boolean? }> the last change by each thread, if it may still be
--- in progress
---@field saved integer? size of the copy; nil: the file is kept as it is
---@field had_data boolean? it was not always empty
---@field is_mapped boolean? it can change without a system call
---@field is_kept "until sync"|"until write"|"always"|nil writes do not take a
--- new copy

---@class PageCache
---@field image DiskImage
---@field journal NameJournal
---@field is_strict boolean
---@field files table<string, CachedFile>
---@field new_files integer how many more files cause the next sweep
local Cache = {}
Cache.__index = Cache

local cache = {}

local SWEEP_FILES = 64 -- least number of new files between two sweeps

-- Forgets deleted files. A sweep reads all directories, so it waits for as many
-- new files as it has found.
local function sweep(self)
  local listing, files = self.image:files(), {}
  for _, file in ipairs(listing) do
    files[file.key] = self.files[file.key] or { from = 0, to = math.huge,
      writes = {}, saved = self.image:size_of(file.key),
      had_data = file.size > 0 }
  end
  for key, entry in pairs(self.files) do
    files[key] = files[key] or entry.is_mapped and entry or nil
  end
  self.files, self.new_files = files, #listing + SWEEP_FILES
  self.image:retain(files)
end

--- Begins to follow the files of an image. Writes of an earlier process that
--- were not synced remain so.
---@param disk DiskImage
---@param journal NameJournal
---@param is_strict boolean
---@return PageCache
function cache.new(disk, journal, is_strict)
  local self = setmetatable({ image = disk, journal = journal,
    is_strict = is_strict, files = {} }, Cache)
  sweep(self)
  return self
end

local function entry_of(self, file)
  if not self.files[file.key] then
    self.new_files = self.new_files - 1
    if self.new_files < 0 then
      sweep(self)
    end
    -- A sweep misses files that are renamed meanwhile or have no name, so an
    -- unknown file may have a copy, or calls in progress.
    self.files[file.key] = self.files[file.key] or { from = 0, to = math.huge,
      writes = {}, is_kept = file.size > 0 and "always" or nil }
  end
  return self.files[file.key]
end

local function soil(entry, from, to)
  entry.from, entry.to = math.min(entry.from, from), math.max(entry.to, to)
end

local function keep(self, key, entry)
  if entry.saved then
    self.image:keep(key)
    entry.saved = nil
  end
end

local function save(self, file, entry, caller)
  local from, to = entry.from, entry.to
  if entry.is_mapped then
    from, to = 0, math.huge
  end
  entry.from, entry.to = math.huge, 0
  for thread, write in pairs(entry.writes) do
    if thread ~= caller and threads.may_be_in_call(thread, write.number) then
      soil(entry, write.from, write.to)
    else
      entry.writes[thread] = nil
    end
  end
  entry.saved = self.image:save(file, from, to)
end

-- Notices what O_TRUNC has done since the last call. ext4 writes a file that is
-- replaced in this way when it is closed (auto_da_alloc).
local function notice_truncation(self, file, entry)
  if file.size == 0 and entry.had_data then
    entry.is_kept, entry.had_data = entry.is_kept or "until sync", false
    soil(entry, 0, math.huge)
    keep(self, file.key, entry)
  elseif file.size < (entry.saved or 0) then
    soil(entry, 0, math.huge)
    keep(self, file.key, entry)
  end
  entry.had_data = entry.had_data or file.size > 0
end

local function begin_change(self, call, from, to)
  local entry = entry_of(self, call.file)
  notice_truncation(self, call.file, entry)
  soil(entry, from, to)
  return entry, { from = from, to = to, number = call.number }
end

--- Returns whether the cache has seen a file.
---@param file SupervisedFile
---@return boolean
function Cache:knows(file)
  return self.files[file.key] ~= nil
end

--- Returns whether a crash might lose a write to a file.
---@param file SupervisedFile
---@return boolean
function Cache:is_dirty(file)
  local entry = self.files[file.key]
  return entry ~= nil and entry.saved ~= nil
    and (entry.is_mapped or entry.from < entry.to)
end

--- Returns whether the cache has seen a file, or finds it in the directory now.
---@param file SupervisedFile
---@return boolean
function Cache:finds(file)
  if not self:knows(file) then
    sweep(self)
  end
  return self:knows(file)
end

-- A copy that is taken during a durable write would lack its bytes.
local function has_durable_write(entry, caller)
  for thread, write in pairs(entry.writes) do
    if write.is_durable and thread ~= caller
       and threads.may_be_in_call(thread, write.number) then
      return true
    end
  end
  return false
end

--- A call is about to write between two offsets.
---@param call SupervisedCall
---@param from number
---@param to number
---@param is_durable boolean? the write bypasses the cache
function Cache:write(call, from, to, is_durable)
  local entry, write = begin_change(self, call, from, to)
  if is_durable then
    local is_final = not self.is_strict or entry.is_kept == "always"
    entry.is_kept = is_final and "always" or "until write"
    keep(self, call.file.key, entry)
  elseif entry.is_kept == "until write"
         and not has_durable_write(entry, call.thread) then
    entry.is_kept = nil
  end
  if not entry.saved and not entry.is_kept then
    save(self, call.file, entry, call.thread)
    soil(entry, from, to)
  end
  if not entry.saved then
    self.journal:commit()
  end
  write.is_durable = is_durable
  entry.writes[call.thread], entry.had_data = write, true
end

-- No call announces the next store to a mapping, so the file must keep a copy.
local function resize_mapped(self, call, entry, size)
  local file = call.file
  save(self, file, entry, call.thread)
  return entry.saved == file.size and self.image:resize(file, size)
end

--- A call is about to change the size or the blocks of a file, from an offset
--- on. The journal has such changes; the data written before them is kept too.
---@param call SupervisedCall
---@param from number
---@param size integer? the new size, if the call changes nothing else
function Cache:reshape(call, from, size)
  local entry, write = begin_change(self, call, from, math.huge)
  if size and size > 0 and entry.is_mapped and not entry.is_kept
     and resize_mapped(self, call, entry, size) then
    entry.saved = size
  else
    keep(self, call.file.key, entry)
  end
  entry.writes[call.thread] = write
  self.journal:commit()
end

--- A call is about to map a file so that the program can write to it.
---@param call SupervisedCall
function Cache:map(call)
  local entry = begin_change(self, call, 0, math.huge)
  entry.is_mapped = true
  if not entry.saved and not entry.is_kept then
    save(self, call.file, entry, call.thread)
  end
end

--- Makes a file durable.
---@param file SupervisedFile
---@param thread integer the calling thread
function Cache:sync(file, thread)
  local entry = entry_of(self, file)
  self.journal:commit()
  notice_truncation(self, file, entry)
  if entry.is_kept == "until sync" then
    entry.is_kept = nil
  elseif entry.saved then -- else the file is kept, until the next write
    save(self, file, entry, thread)
  end
  if entry.is_mapped and not entry.saved and not entry.is_kept then
    save(self, file, entry, thread)
  end
end

-- A store to a mapping is no call, so a mapped file needs its copy in advance.
local function renew_mapped(self, file)
  local entry = self.files[file.key]
  if entry and entry.is_mapped and not entry.is_kept then
    save(self, file, entry)
  end
end

--- Makes what has been written to a file durable. Copies it only if it is
--- mapped.
---@param file SupervisedFile
function Cache:flush(file)
  if self.files[file.key] then
    keep(self, file.key, self.files[file.key])
    renew_mapped(self, file)
  end
end

--- Makes all files durable.
function Cache:flush_all()
  local has_mapped = false
  self.journal:commit()
  for key, entry in pairs(self.files) do
    keep(self, key, entry)
    has_mapped = has_mapped or entry.is_mapped == true
  end
  for _, file in ipairs(has_mapped and self.image:files() or {}) do
    renew_mapped(self, file)
  end
end

return cache
