-- SPDX-License-Identifier: MIT
--
-- backup.lua - saves the state before an upgrade as a backup, because an
-- upgrade to the wrong code can erase it.
--
-- The backups of the two latest upgrades stay: an operator's first answer to a
-- wrong upgrade is to go back, and that must not replace the only good copy.
-- The backup of an upgrade that may have harmed the state stays for good, which
-- an empty file beside it says. So does the backup of a state that the member
-- knows to be wrong, since it must not take the place of a good one.

local core = require "raft.core"
local earlier = require "raft.internal.support.backup.earlier"
local file_tree = require "raft.internal.support.file_tree"
local output = require "raft.internal.support.output"

local backup = {}

local KEPT = 2
local ANSWER_US = 60 * 1000 * 1000
local PATIENCE_US, PAUSE_US = 5 * 1000 * 1000, 50 * 1000 -- for an election
-- An offset at which a read tells the member to close the backup.
local PAST_THE_END = math.floor(2 ^ 50)
local IS_TEMPORARY = { busy = true, not_leader = true, no_leader = true,
  overloaded = true }
-- After these errors, this upgrade or another one may have taken effect.
local MAY_HAVE_CHANGED = { busy = true, cancelled = true, conflict = true,
  timeout = true, unknown = true }

---@class raft.upgrade.Saved
---@field file string
---@field index integer the last entry that the state contains
---@field cluster string
---@field bytes integer
---@field kept string? the new name of the file that it has replaced

---@class raft.upgrade.Place
---@field dir string? the member's directory, which receives the backups
---@field backup_dir string? instead: a directory with a subdirectory for each
--- cluster. Without both: luaraft in the user's directory for state files
---@field timeout integer? how long the member may take for a snapshot
---@field frees_at_once boolean? clients or an event loop wait for this thread,
--- and freeing a backup in steps takes seconds

--- One upgrade's backup.
---@class raft.upgrade.Backup
---@field place raft.upgrade.Place
---@field warning string? the member knows that the saved state is wrong
---@field saved raft.upgrade.Saved?
---@field problem string? why there is no backup
local Backup = {}
Backup.__index = Backup

---@param place raft.upgrade.Place
---@return raft.upgrade.Backup
function backup.new(place)
  return setmetatable({ place = place }, Backup)
end

-- Its name must not pass for that of a backup (core/replica/snapshot/erase.c).
local function marker_of(file)
  return (file:gsub("before%-version%-(%d+)%.backup$", "keep-before-%1"))
end

-- ---- saving ----------------------------------------------------------------

---@param name string
---@return string? value nil also if the variable is empty
local function getenv(name)
  local value = os.getenv(name)
  return value ~= "" and value or nil
end

---@param place raft.upgrade.Place
---@param cluster string
---@return string? dir
---@return string? message
local function make_dir(place, cluster)
  if place.dir and not place.backup_dir then
    return (place.dir:gsub("(.)/+$", "%1"))
  end
  local state = getenv "XDG_STATE_HOME"
    or getenv "HOME" and getenv "HOME" .. "/.local/state"
  local root = place.backup_dir or state and state .. "/luaraft"
  if not root then
    return nil, "expected a directory for it, but HOME is not set"
  end
  local dir = root .. "/" .. cluster:gsub("%X", "")
  local ok, message = file_tree.make(dir, true)
  return ok and dir or nil, message
end

-- The backup must leave room for the snapshot that follows the upgrade.
---@param dir string
---@param bytes integer size of the backup
---@return string? message
local function check_room(dir, bytes)
  local free = core.file_free_bytes(dir)
  if free and free < 2 * bytes then
    return ("expected %.0f free bytes in %s, got %.0f"):format(2 * bytes,
      dir, free)
  end
end

-- Makes the member open a snapshot that has every acknowledged command.
---@param ask raft.upgrade.Ask
---@param timeout_us number
---@return integer? index
---@return string? message with an index: the member's warning, if it has one
---@return string? code
local function begin(ask, timeout_us)
  local ends = core.now() + PATIENCE_US
  while true do
    local ok, answer, code = ask("backup", {}, timeout_us)
    if ok then
      return answer.index, answer.warning
    elseif not IS_TEMPORARY[code] or core.now() > ends then
      return nil, answer, code
    end
    core.poll({}, {}, PAUSE_US)
  end
end

-- Copies the open snapshot to 'part', verifies it, and gives it its name.
---@param ask raft.upgrade.Ask
---@param index integer
---@param part string
---@param place raft.upgrade.Place
---@return raft.upgrade.Saved?
---@return string? message
local function fetch(ask, index, part, place)
  local offset, problem = 0, nil
  local ok, message = output.write(part, "own", function()
    local is_read, bytes = ask("backup_read", { index, offset }, ANSWER_US)
    problem = not is_read and bytes or nil
    offset = offset + #bytes
    return is_read and bytes ~= "" and bytes or nil
  end, true)
  if problem or not ok then
    return nil, problem or message
  end
  local dir, name = part:match "^(.*/)([^/]*)$"
  local summary
  summary, message = core.backup_read(dir, name)
  if not summary then
    return nil, message
  end
  local file = ("%sbefore-version-%.0f.backup"):format(dir,
    (summary.machine_version or 1) + 1)
  local kept
  -- Outside a member's directory, the file may be from an earlier log.
  if place.backup_dir or not place.dir then
    ok, kept = earlier.keep(file, part)
    if not ok then
      return nil, kept
    end
  end
  local publish = place.frees_at_once and core.file_replace
    or core.backup_publish
  ok, message = publish(part, file)
  return ok and { file = file, index = index, cluster = summary.cluster,
    bytes = summary.bytes, kept = kept } or nil, message
end

---@param ask raft.upgrade.Ask
---@param index integer
---@param place raft.upgrade.Place
---@return raft.upgrade.Saved?
---@return string? message
local function store(ask, index, place)
  local ok, status = ask("status", {}, ANSWER_US)
  if not ok then
    return nil, status
  end
  local dir, message = make_dir(place, status.cluster_id)
  if not dir then
    return nil, message
  end
  message = check_room(dir, status.snapshot_bytes)
  if message then
    return nil, message
  end
  local part
  part, message = core.backup_create(dir .. "/before-version")
  if not part then
    return nil, message
  end
  local has_run, saved, problem = pcall(fetch, ask, index, part, place)
  os.remove(part)
  if not has_run then
    error(saved, 0) -- Ctrl-C
  end
  return saved, problem
end

--- Saves the backup. Call this just before the upgrade is proposed.
---@param ask raft.upgrade.Ask must always reach the same member
---@param is_lasting boolean later upgrades must not remove it
---@return true? ok also for a machine without snapshots, whose log stays whole
---@return string? message
---@return string? error_code
function Backup:save(ask, is_lasting)
  self.saved = nil
  local ok, status, why = ask("status", {}, ANSWER_US)
  if not ok then
    self.problem = status
    return nil, status, why
  elseif status.upgrade then
    self.problem = "another upgrade is in progress"
    return nil, self.problem, "busy"
  end
  local index
  index, self.problem, why
    = begin(ask, math.max(self.place.timeout or 0, ANSWER_US))
  if why == "no_method" then
    return true
  elseif not index then
    return nil, self.problem, why
  end
  self.warning = self.problem
  self.saved, self.problem = store(ask, index, self.place)
  if not self.saved then
    ask("backup_read", { index, PAST_THE_END }, ANSWER_US)
    return nil, self.problem, "io"
  end
  local marker = marker_of(self.saved.file)
  os.remove(marker)
  if is_lasting or self.warning then
    ok, self.problem = core.file_store(marker, "", false)
    if not ok then
      return nil, self.problem, "io"
    end
  end
  return true
end

-- ---- after the upgrade -----------------------------------------------------

---@param name string
---@return number? version that the backup with this name precedes
local function number_of(name)
  return tonumber(name:match "^before%-version%-(%d+)%.backup$" or "")
end

-- Removes all but the newest backups. One with a higher number than this
-- upgrade's is not newer: it is from an earlier log with the same cluster id,
-- and is neither counted nor removed.
---@param file string the backup of this upgrade
---@param remove fun(path: string)
local function remove_older(file, remove)
  local dir, own = file:match "^(.*/)(.*)$"
  local numbers = {}
  for _, name in ipairs(core.file_list(dir) or {}) do
    local number = number_of(name)
    if number and number <= number_of(own)
       and not core.file_look(marker_of(dir .. name)) then
      numbers[#numbers + 1] = number
    end
  end
  table.sort(numbers)
  for i = 1, #numbers - KEPT do
    remove(("%sbefore-version-%.0f.backup"):format(dir, numbers[i]))
  end
end

--- Takes the outcome of the upgrade. To the result of an upgrade that changed
--- the version, adds 'backup' and 'backup_index', or else 'backup_error'.
---@param ok true?
---@param result any
---@param code string? the error code
function Backup:finish(ok, result, code)
  local saved = self.saved
  local remove = self.place.frees_at_once and os.remove or core.backup_remove
  if not (ok and result.changed) then
    if saved and not ok and not MAY_HAVE_CHANGED[code] then
      remove(saved.file)
      os.remove(marker_of(saved.file))
    end
  elseif not saved then
    result.backup_error = self.problem
  else
    remove_older(saved.file, remove)
    result.backup, result.backup_index = saved.file, saved.index
    result.backup_warning, result.backup_kept = self.warning, saved.kept
  end
end

--- Returns what the operator must know about a finished upgrade, if anything.
---@param result table the result of an upgrade, after Backup:finish
---@return string? text
function backup.warning(result)
  if result.backup_error then
    return "the state before this upgrade was not saved: "
      .. result.backup_error
  elseif result.backup_kept and not result.backup_warning then
    return earlier.warning(result.backup, result.backup_kept)
  end
  return result.backup_warning
end

return backup
