-- SPDX-License-Identifier: MIT
--
-- files.lua - the directory peers.d, inside a member's directory:
--
--   offers     a line "NUMBER ADDRESS" for each offer that this host has stored
--   permit     allows one bootstrap. It is here to be lost with the data
--   alone      a restored or recovered member has never had a second voter
--   learner    see membership/join.lua
--   room/      the scratch directory of the waiting room
--   retiring/  the files of a removed member, while they are being moved
--   retired/   the same afterwards, until the host votes again
--   before-*   the backups of upgrades, which then return to their place
--
-- Rule: whoever changes it holds the lock of the member's directory. The marks
--       permit and alone are exempt, since each is changed in one step.

local core = require "raft.core"
local durable = require "raft.internal.support.member.durable"
local input = require "raft.internal.support.input"
local tables = require "raft.internal.support.tables"

local files = {}

-- A member's files, with N for a number. Any other file is the operator's, so
-- it is neither moved nor deleted.
local OWN = { "admin.sock", "diverged", "joining", "library-N", "log-N",
  "log-moved", "log-new", "moved.json", "moved.json.new", "replay-N",
  "replay-new", "results", "served", "snapshot-N", "snapshot-new" }
local BACKUP = "^before%-version" -- see upgrade/backup.lua

---@param dir string
---@param name string
---@return string
function files.path(dir, name)
  return dir .. "/peers.d/" .. name
end

--- Takes the lock that a running member has.
---@param dir string
---@return fun()? unlock
---@return string? message
---@return string? code
function files.lock(dir)
  local file, message = io.open(dir, "rb")
  if not file then
    return nil, message, "io"
  end
  local ok, why, code = core.file_lock(file, true)
  if not ok then
    file:close()
    return nil, ("%s: %s"):format(dir,
      code == "locked" and "another process uses this directory" or why), code
  end
  return function ()
    core.file_lock(file, false) -- a forked child may have the descriptor too
    file:close()
  end
end

---@param path string a file, a link or a directory
function files.remove(path)
  local names = not core.file_link(path) and core.file_list(path)
  for _, name in ipairs(names or {}) do
    if name ~= "." and name ~= ".." then
      files.remove(path .. "/" .. name)
    end
  end
  os.remove(path)
end

--- Returns the offers that were stored for an address. The disk may have moved
--- to the host of another seat.
---@param dir string
---@param address string
---@return integer[]
function files.offers(dir, address)
  local offers = {}
  local text = input.read(files.path(dir, "offers")) or ""
  for offer, at in text:gmatch "(%d+) (%S+)\n" do
    if at == address then
      offers[#offers + 1] = tonumber(offer)
    end
  end
  return offers
end

---@param dir string
---@param address string
---@param offers integer[]
---@return true?
---@return string? message
---@return string? code
function files.store_offers(dir, address, offers)
  local lines = {}
  for i, offer in ipairs(offers) do
    lines[i] = ("%.0f %s\n"):format(offer, address)
  end
  return durable.replace(files.path(dir, "offers"), table.concat(lines))
end

---@param dir string
---@return boolean
function files.has_permit(dir)
  return core.file_look(files.path(dir, "permit")) ~= nil
end

-- Root may run luaraft bootstrap for a host that runs as another user.
local function make_directory(path)
  if core.file_look(path) then
    return true
  end
  local ok, message, code = durable.directory(path)
  if not ok then
    return nil, message, code
  end
  return core.file_inherit_owner(path)
end

--- Allows one bootstrap. Makes the directory if that is missing.
---@param dir string
---@return true?
---@return string? message
---@return string? code
function files.store_permit(dir)
  local ok, message, code = make_directory(dir)
  if ok then
    ok, message, code = make_directory(dir .. "/peers.d")
  end
  if ok then
    ok, message, code = core.file_store(files.path(dir, "permit"), "")
  end
  if not ok and code ~= "exists" then
    return nil, message, code
  end
  return durable.sync_name(files.path(dir, "permit"))
end

--- Call this before a member runs. Otherwise hosts that later lost only their
--- logs would bootstrap again.
---@param dir string
---@return true?
---@return string? message
---@return string? code
function files.erase_permit(dir)
  if not files.has_permit(dir) then
    return true
  end
  local spent = files.path(dir, "permit.spent") -- unlike os.remove, this syncs
  local ok, message, code = core.file_replace(files.path(dir, "permit"), spent)
  os.remove(spent)
  return ok, message, code
end

--- Marks the directory of a member that must wait for a second voter.
---@param dir string
---@return true?
---@return string? message
---@return string? code
function files.mark_alone(dir)
  return durable.directory(files.path(dir, "alone"))
end

---@param dir string
---@return boolean
function files.is_alone(dir)
  return core.file_look(files.path(dir, "alone")) ~= nil
end

local function with_lock(dir, change)
  local unlock, message, code = files.lock(dir)
  if not unlock then
    return nil, message, code
  end
  local ok
  ok, message, code = change()
  unlock()
  return ok, message, code
end

--- Call this before a member runs. Otherwise a host that later lost only its
--- log would take its seat again.
---@param dir string
---@return true?
---@return string? message
---@return string? code
function files.erase_offers(dir)
  if not core.file_look(files.path(dir, "offers")) then
    return true
  end
  return with_lock(dir, function ()
    return files.store_offers(dir, "", {})
  end)
end

--- Removes the socket that a killed member has left. It alone would keep a host
--- that has lost its log from counting as empty.
---@param dir string
function files.remove_stale_socket(dir)
  if core.file_look(dir .. "/admin.sock") then
    with_lock(dir, function ()
      return os.remove(dir .. "/admin.sock")
    end)
  end
end

--- Makes the next start call files.retire. This alone needs no lock.
---@param dir string
---@return true?
---@return string? message
---@return string? code
function files.begin_retiring(dir)
  return durable.directory(files.path(dir, "retiring"))
end

local function move_aside(dir)
  local aside, retired = files.path(dir, "retiring"), files.path(dir, "retired")
  local ok, message, code = files.begin_retiring(dir)
  for _, name in ipairs(core.file_list(dir) or {}) do
    if ok and tables.contains(OWN, (name:gsub("%-%x+$", "-N"))) then
      ok, message, code = core.file_replace(dir .. "/" .. name,
        aside .. "/" .. name)
    elseif ok and name:find(BACKUP) then
      ok, message, code = core.file_replace(dir .. "/" .. name,
        files.path(dir, name))
    end
  end
  if not ok then
    return nil, message, code
  end
  durable.sync_name(dir .. "/peers.d") -- the old names must not come back
  files.remove(retired)
  return core.file_replace(aside, retired)
end

--- Empties the directory of a removed member, but keeps its files. After a
--- crash, a second call continues.
---@param dir string
---@return true?
---@return string? message
---@return string? code
function files.retire(dir)
  return with_lock(dir, function ()
    return move_aside(dir)
  end)
end

--- Removes peers.d, once the member runs and has its place in the cluster.
---@param dir string
function files.clear(dir)
  for _, name in ipairs(core.file_list(dir .. "/peers.d") or {}) do
    if name:find(BACKUP)
       and not core.file_replace(files.path(dir, name), dir .. "/" .. name) then
      return -- the next start tries again
    end
  end
  files.remove(dir .. "/peers.d")
end

return files
