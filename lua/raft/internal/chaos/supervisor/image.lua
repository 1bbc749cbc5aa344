-- SPDX-License-Identifier: MIT
--
-- image.lua - what a supervised program's disk would hold after a power loss.
--
-- The image is a directory with one copy for each file that may have unsynced
-- writes. A copy is named after the file's inode, so it follows renames and
-- links. A file without a copy survives a power loss as it is. A copy is set
-- aside while it changes, so the supervisor may be killed at any moment.

local core = require "raft.core"

local supervisor = core.supervisor

---@class SupervisedFile
---@field path string a path by which this process can open it
---@field key string identifies the inode
---@field version string changes when the file does
---@field size integer
---@field mode integer the permissions
---@field links integer
---@field is_regular boolean
---@field is_directory boolean
---@field name string its path. This field and the next ones describe an open
--- descriptor, and exist only in a call
---@field position integer
---@field is_writable boolean
---@field appends boolean O_APPEND
---@field syncs boolean O_SYNC or O_DSYNC
---@field is_direct boolean O_DIRECT

---@class DiskImage
---@field dir string the program's files
---@field copies string
---@field victims string files that a crash may bring back; see journal.lua
---@field failure string? why a file could not be copied
local Image = {}
Image.__index = Image

local image = {}

local ASIDE = ".aside"
local ENOENT = 2
local SECTOR = 512 -- bytes that a disk writes atomically

--- Opens the image of a directory.
---@param dir string
---@param shared string the directory that the supervisor shares with the test
---@return DiskImage
function image.open(dir, shared)
  return setmetatable({ dir = dir, copies = shared .. "/copies",
    victims = shared .. "/victims" }, Image)
end

local function walk(dir, files, directories)
  local names = core.file_list(dir) or {}
  table.sort(names)
  for _, name in ipairs(names) do
    local file = name ~= "." and name ~= ".."
      and supervisor.look(dir .. "/" .. name)
    if file and file.is_directory then
      directories[#directories + 1] = file
      walk(file.path, files, directories)
    elseif file and file.is_regular then
      files[#files + 1] = file
    end
  end
end

--- Lists the regular files below a directory. Follows no symbolic links.
---@param dir string
---@return SupervisedFile[]
function image.files(dir)
  local files = {}
  walk(dir, files, {})
  return files
end

--- Lists a directory and those below it.
---@param dir string
---@return SupervisedFile[]
function image.directories(dir)
  local directories = { (supervisor.look(dir)) }
  walk(dir, {}, directories)
  return directories
end

--- Lists the files that can exist after a power loss.
---@return SupervisedFile[]
function Image:files()
  local files = image.files(self.dir)
  walk(self.victims, files, {})
  return files
end

--- Returns the size of a file's copy, or nil if it has none.
---@param key string
---@return integer?
function Image:size_of(key)
  local copy = supervisor.look(self.copies .. "/" .. key)
  return copy and copy.size
end

--- Lets a file survive a power loss as it is then, until the next Image:save.
---@param key string
function Image:keep(key)
  local path = self.copies .. "/" .. key
  os.rename(path, path .. ASIDE)
end

--- Makes the present contents of a file those that survive a power loss.
---@param file SupervisedFile
---@param from number the file differs from its last copy only from this offset
---@param to number up to this one
---@return integer? size nil: the file cannot be copied, and is kept as it is
function Image:save(file, from, to)
  local path = self.copies .. "/" .. file.key
  local aside = path .. ASIDE
  if not os.rename(path, aside) and not supervisor.look(aside) then
    from, to = 0, math.huge
  end
  local size, message, reason = supervisor.mirror(file.path, aside, from, to)
  -- The program may have closed the descriptor and opened another file.
  local now = supervisor.look(file.path, true)
  if now and now.key == file.key then
    if size and os.rename(aside, path) then
      return size
    elseif reason ~= ENOENT then
      self.failure = message
    end
  end
  os.remove(aside)
end

--- Cuts the copy of a file, or fills it up with zeros.
---@param file SupervisedFile as long as its copy
---@param size integer
---@return boolean ok
function Image:resize(file, size)
  local path = self.copies .. "/" .. file.key
  if size <= file.size then
    return supervisor.mirror(file.path, path, 0, 0, size) == size
  end
  local copy = io.open(path, "r+b")
  if copy then
    if copy:seek("set", size - 1) then
      copy:write "\0"
    end
    copy:close()
  end
  return self:size_of(file.key) == size
end

--- Removes the copies of all files whose key is not in a set.
---@param is_wanted table<string, any>
function Image:retain(is_wanted)
  for _, name in ipairs(core.file_list(self.copies) or {}) do
    local key = name:match "^[^.]+"
    if key and not is_wanted[key] then
      os.remove(self.copies .. "/" .. name)
    end
  end
end

--- Returns the version of each file, by its key.
---@return table<string, string>
function Image:versions()
  local versions = {}
  for _, file in ipairs(self:files()) do
    versions[file.key] = file.version
  end
  return versions
end

--- Takes as durable what others have written while the program was down.
---@param versions table<string, string> from the time when it went down
---@return boolean any whether a file has changed, come or gone
function Image:accept_changes(versions)
  local is_same, any = {}, false
  for key, version in pairs(self:versions()) do
    is_same[key] = versions[key] == version
    any = any or not is_same[key]
  end
  for key in pairs(versions) do
    any = any or not is_same[key]
  end
  self:retain(is_same)
  return any
end

local function must(path, result, ...)
  if not result then
    error(("cannot restore %s: %s"):format(path, (...)), 0)
  end
  return result, ...
end

-- Returns how many bytes of a file are not durable, and between which offsets.
local function unsynced(self, file)
  local size = self:size_of(file.key)
  -- A file that is shorter than its copy was truncated, which is durable.
  if not size or size > file.size then
    return 0, 0, 0
  end
  local count, from, to = must(file.path,
    supervisor.compare(self.copies .. "/" .. file.key, file.path))
  return count + file.size - size, count > 0 and from or size,
    file.size > size and file.size or to
end

--- Makes the first part of each file's unsynced bytes durable, if they lie in
--- several sectors. The program must be down.
---@param draw fun(bound: integer): integer returns a number from 1 to 'bound'
---@return { path: string, at: integer }[] cuts
function Image:cut(draw)
  local cuts, is_seen = {}, {}
  for _, file in ipairs(image.files(self.dir)) do
    local _, from, to = unsynced(self, file)
    local first, last = math.floor(from / SECTOR), math.floor((to - 1) / SECTOR)
    if last > first and not is_seen[file.key] then
      local at = (first + draw(last - first)) * SECTOR
      must(file.path, supervisor.mirror(file.path, self.copies .. "/"
        .. file.key, from, at, math.max(at, self:size_of(file.key))))
      cuts[#cuts + 1], is_seen[file.key] = { path = file.path, at = at }, true
    end
  end
  return cuts
end

--- Loses all unsynced writes. The program must be down.
---@return integer bytes how many have changed or gone
function Image:lose_power()
  for _, directory in ipairs(image.directories(self.dir)) do
    must(directory.path, core.file_list(directory.path), "it cannot be read")
  end
  local bytes = 0
  for _, file in ipairs(image.files(self.dir)) do
    local count = unsynced(self, file)
    if count > 0 then
      local copy = self.copies .. "/" .. file.key
      must(file.path, supervisor.mirror(copy, file.path, 0, math.huge))
      os.remove(copy) -- the file may have a second name
      bytes = bytes + count
    end
  end
  self:retain {}
  return bytes
end

return image
