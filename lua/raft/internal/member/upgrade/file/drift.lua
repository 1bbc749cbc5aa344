-- SPDX-License-Identifier: MIT
--
-- drift.lua - compares the machine file that a member was started with to the
-- cluster's active version. If they differ, it logs a warning or, with the
-- option 'upgrade', proposes the file as a new version. It also warns if the
-- cluster runs without any version, or under older semantics.
--
-- A starting member passes through older machine versions while it replays its
-- log. So the comparison waits until the member has applied its log and reports
-- the same version twice in a row.

local core = require "raft.core"
local difference = require "raft.internal.member.upgrade.file.difference"
local earlier = require "raft.internal.member.upgrade.earlier"
local preflight = require "raft.internal.member.upgrade.trial.preflight"
local backup = require "raft.internal.member.upgrade.backup"
local log_record = require "raft.internal.support.member.log_record"
local outdated = require "raft.internal.member.upgrade.outdated"
local dry_run = require "raft.internal.member.upgrade.trial.dry_run"
local served = require "raft.internal.member.upgrade.file.served"
local version = require "raft.internal.member.upgrade.version"

local drift = {}

local FIRST_PAUSE_US, LONGEST_PAUSE_US = 50 * 1000, 1000 * 1000
-- How long a leader waits before it warns that the log has no machine version.
local UNVERSIONED_US = 3 * 1000 * 1000
local ANSWER_US = 5 * 1000 * 1000
-- How long clients may wait for an upgrade that cannot begin.
local HOLD_US = 10 * 1000 * 1000
local IS_TEMPORARY = { busy = true, not_leader = true, no_leader = true,
  unknown = true, timeout = true, overloaded = true }

---@class raft.upgrade.Drift
---@field options table the options of raft.node
---@field pause_us number how long to wait before calling 'step' again
---@field due number
---@field seen table? the status at the previous step
---@field code string? the encoded code to propose
---@field replaces raft.upgrade.Active? the version that 'code' replaces
---@field pass raft.upgrade.Pass? of the trial of 'code'
---@field warn_at number? when to warn that the log has no version
---@field is_holding boolean? the member still refuses its clients
---@field holds_until number?
---@field replays_to integer? the last entry of the log at the start
---@field is_done boolean?
local Drift = {}
Drift.__index = Drift

---@param options table the options of raft.node
---@return raft.upgrade.Drift
function drift.new(options)
  return setmetatable({ options = options, pause_us = FIRST_PAUSE_US, due = 0,
    is_holding = options.awaits_upgrade }, Drift)
end

-- Passes a warning to the member's on_log callback, if warnings are enabled.
---@param self raft.upgrade.Drift
---@param status table
---@param text string?
---@param kind string? default: "machine.file"
local function report(self, status, text, kind)
  if not text or not self.options.is_reported then
    return
  end
  self.options.on_log(log_record.warning(status, kind or "machine.file", text))
end

-- Returns why the upgrade must stop, if a trial on a copy finds a reason.
---@param self raft.upgrade.Drift
---@param code string
---@param now raft.upgrade.Active
---@return string? message
local function try_on_copy(self, code, now)
  local options = self.options
  local pass, message = preflight.pass(function(brief)
    return dry_run.run(options.dir, brief)
  end, { machine = options.machine, machine_options = options.machine_options,
    sandbox = options.sandbox, variables = options.variables,
    renames = options.renames,
    rebuild_indexes = options.rebuild_indexes, accept = options.accept,
    add_rollback = options.add_rollback, earlier = now.earlier,
    memory = self.seen.machine_bytes_limit }, now, code)
  self.pass = pass
  return message and message:gsub("\n *", " ")
end

-- Compares the member's machine file with the active version. Sets self.code if
-- the file should be proposed as an upgrade.
---@param self raft.upgrade.Drift
---@param ask raft.upgrade.Ask
---@param now raft.upgrade.Active
---@return string? text a warning to log; nil if the file matches
local function compare(self, ask, now)
  local options = self.options
  local code, message = version.collect(options, now)
  local text = difference.text(options.machine, code, now)
  if not code then
    return ("%s and does not load: %s"):format(text, message)
  elseif code == now.code or earlier.hashes_of(
    version.decode(version.without_choice(code)), {})[now.hash] then
    if options.upgrade then
      served.note(options, now)
    end
    return nil
  end
  if options.repair == now.number then
    text = text .. " and runs in its place"
  end
  local was, doubtful = earlier.find(options, code, now, ask)
  if was and not (options.upgrade and served.has_held(options, now)) then
    text = ("%s; it was version %.0f, to go back"):format(text, was)
  elseif options.upgrade then
    local obstacle = version.check_members(options.machine, code, now.semantics)
      or try_on_copy(self, code, now)
    if obstacle then
      return ("%s; this member cannot propose it: %s"):format(text, obstacle)
    end
    self.code, self.replaces = code, now
    text = text .. ": this member proposes it"
    if doubtful and not served.has_held(options, now) then
      text = ("%s; it cannot tell whether version %.0f or an earlier one had"
        .. " this file with another service library"):format(text, doubtful)
    end
    return text
  elseif options.repair ~= now.number
     and difference.has_other_text(code, now) then
    ask("note_file", { now.number }, ANSWER_US)
  end
  return text .. ": " .. difference.command(options, code, now)
end

-- Warns once if the log stays without a machine version. Only the leader warns,
-- since a follower may just not have received the entry yet. A leader that
-- refuses commands meanwhile reports a trouble instead.
---@param self raft.upgrade.Drift
---@param status table
local function check_unversioned(self, status)
  if status.leader ~= status.id or status.ticks_blocked then
    return
  end
  self.warn_at = self.warn_at or core.now() + UNVERSIONED_US
  if core.now() >= self.warn_at then
    self.warn_at = math.huge
    report(self, status, ("the log has no version of %s yet (%s): keep the"
      .. " file unchanged, or a restart applies earlier commands with the new"
      .. " code"):format(self.options.machine,
      status.machine_version_pending or "starting"))
  end
end

-- Lets a member that was started with 'awaits_upgrade' serve its clients.
---@param self raft.upgrade.Drift
---@param ask raft.upgrade.Ask
local function admit(self, ask)
  if self.is_holding and ask("admit", {}, ANSWER_US) then
    self.is_holding = false
  end
end

-- Clients wait while the member replays its log, and for HOLD_US after that.
---@param self raft.upgrade.Drift
---@param ask raft.upgrade.Ask
---@param status table
local function limit_hold(self, ask, status)
  self.replays_to = self.replays_to or status.last
  if not self.seen or self.seen.applied < status.applied
     and self.seen.applied < self.replays_to then
    self.holds_until = core.now() + HOLD_US
  elseif self.is_holding and core.now() > self.holds_until then
    admit(self, ask)
    report(self, status, ("%s is not known to be active yet; this member"
      .. " serves clients meanwhile"):format(self.options.machine))
  end
end

---@param self raft.upgrade.Drift
---@param ask raft.upgrade.Ask
---@param status table
---@return boolean is_done
local function propose(self, ask, status)
  local options = self.options
  local copy = backup.new { dir = options.dir, frees_at_once = true }
  local ok, result, code = copy:save(ask, self.pass.keeps_backup)
  if ok then
    ok, result, code = version.propose(ask, self.code, self.replaces.number,
      { forward = true })
  else
    result = "nothing was upgraded, because the state could not be saved"
      .. " first: " .. result
  end
  copy:finish(ok, result, code)
  if ok then
    served.note(options, result)
    for _, text in ipairs(self.pass.result.trial_warnings or {}) do
      report(self, status, text)
    end
    report(self, status, backup.warning(result))
  elseif IS_TEMPORARY[code] then
    self.due = core.now() + LONGEST_PAUSE_US
    return false
  else
    report(self, status, options.machine .. ": " .. result)
  end
  return true
end

---@param self raft.upgrade.Drift
---@param ask raft.upgrade.Ask
---@param status table
---@return boolean is_done
local function advance(self, ask, status)
  local before = self.seen
  self.seen = status
  if not before or before.leader == 0 or status.upgrade
     or status.applied < before.last
     or status.machine_version ~= before.machine_version then
    return false
  elseif (status.machine_version or 0) == 0 then
    admit(self, ask) -- the file itself runs
    check_unversioned(self, status)
    return false
  elseif not self.code then
    local ok, now = ask("version", {}, ANSWER_US)
    report(self, status, ok and compare(self, ask, now) or nil)
    if not ok or self.code then
      return false
    end
    report(self, status, outdated.text(status), "machine.semantics")
    return true
  end
  return status.machine_version ~= self.replaces.number
    or propose(self, ask, status)
end

--- Compares the machine file with the active version once the member has
--- applied its log. Later calls propose the file, if it is to become the new
--- version.
---@param handle raft.core.Node
---@return boolean is_done no further step is needed
function Drift:step(handle)
  if core.now() < self.due or handle:phase() ~= "open" then
    return false
  end
  self.due = core.now() + self.pause_us
  self.pause_us = math.min(self.pause_us * 1.25, LONGEST_PAUSE_US)
  local function ask(method, params, us)
    local answer, message, code = handle:order(method, version.encode(params),
      us)
    return answer and true, answer or message, code
  end
  local status = handle:status()
  if status and not self.is_done then
    limit_hold(self, ask, status)
    self.is_done = advance(self, ask, status)
  end
  if self.is_done then
    admit(self, ask)
  end
  return self.is_done == true and not self.is_holding
end

return drift
