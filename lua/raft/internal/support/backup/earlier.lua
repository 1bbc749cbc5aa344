-- SPDX-License-Identifier: MIT
--
-- earlier.lua - keeps the file that a new backup would replace, if that file
-- may be the only copy of its data.
--
-- The file is kept as FILE.CLUSTER. A kept file is replaced only by an intact
-- backup that includes it. If the name holds anything else, FILE.CLUSTER-2 is
-- tried, and so on. Each step leaves FILE in place, so a crash loses nothing.

local core = require "raft.core"
local staging = require "raft.internal.support.backup.staging"

local earlier = {}

local HEAD_BYTES = 512 -- see core/wal/snapshot/format.h

---@class raft.backup.Head
---@field cluster string
---@field member integer
---@field incarnation string
---@field index integer
---@field term integer
---@field time integer

---@param path string
---@return raft.backup.Head? head nil if it is damaged or of a later format
---@return boolean has_data the file holds more than a header, or is unreadable
local function read_head(path)
  local is_file = core.file_look(path) == "file"
  local file = is_file and io.open(path, "rb")
  if not file then
    return nil, is_file
  end
  local bytes, problem = file:read(HEAD_BYTES + 1)
  file:close()
  bytes = bytes or ""
  return core.backup_head(bytes), problem ~= nil or #bytes > HEAD_BYTES
end

-- Returns whether 'new' can be the state of 'old', or a later one of the same
-- log. The cluster's id does not decide that, because 'init' gives a cluster
-- that is made again the same id. But index, term and time never decrease in a
-- log, and a member keeps its incarnation.
---@param new raft.backup.Head?
---@param old raft.backup.Head?
---@return boolean
local function includes(new, old)
  return new ~= nil and old ~= nil and new.cluster == old.cluster
    and new.index >= old.index and new.term >= old.term and new.time >= old.time
    and (new.member ~= old.member or new.incarnation == old.incarnation)
end

-- Returns whether the backup 'path' makes 'other' redundant. It reads more than
-- the headers only if those agree.
---@param path string
---@param other string
---@return boolean
local function supersedes(path, other)
  local directory, name = path:match "^(.-)([^/]*)$"
  return includes(read_head(path), (read_head(other)))
    and core.backup_read(directory == "" and "." or directory, name) ~= nil
end

-- Gives 'copy' the first name that it can take without a loss.
---@param copy string
---@param target string
---@return true?
---@return string name on failure: the error message
---@return string? code
local function name_copy(copy, target)
  local head = read_head(copy)
  local stem = target .. "." .. (head and head.cluster or "unknown")
  local name, number = stem, 1
  while true do
    -- A symbolic link is the user's, and may even lead to the target.
    if not core.file_link(name) then
      if supersedes(name, copy) then
        return true, name
      elseif not core.file_look(name) or supersedes(copy, name) then
        local ok, message, code = core.backup_publish(copy, name, true)
        return ok, message or name, code
      end
    end
    number = number + 1
    name = ("%s-%d"):format(stem, number)
  end
end

--- Returns whether replacing the file 'target' could lose anything.
---@param target string
---@return boolean
function earlier.has_data(target)
  return (select(2, read_head(target)))
end

--- Gives the file 'target' a second name, durably, unless the verified backup
--- 'new' includes its state.
---@param target string
---@param new string
---@param on_step function?
---@return true?
---@return string? name nil if nothing had to be kept; on failure: the message
---@return string? code
function earlier.keep(target, new, on_step)
  local old, has_data = read_head(target)
  if not has_data or includes(read_head(new), old) then
    return true
  end
  return staging.with_copy(target, function (copy)
    return name_copy(copy, target)
  end, on_step)
end

--- Returns the warning that the data of 'file' now has the name 'kept'.
---@param file string
---@param kept string
---@return string
function earlier.warning(file, kept)
  return ("%s held data that the new backup may lack, such as another cluster"
    .. " or a later state. That data is kept in %s"):format(file, kept)
end

return earlier
