-- SPDX-License-Identifier: MIT
--
-- monitor.lua - follows a run of a Raft, and finds the first rule that it
-- breaks (rules.lua).
--
-- A monitor reads the events of docs/reference/programs.md: turns with a
-- RaftState, and the messages and answers that leave a member. It needs no
-- simulator, so the trace of any Raft can be converted to such events and
-- checked.
--
-- The monitor keeps its own copy of each member's state. The modules in checks/
-- compare that copy before and after a turn. They judge by what the members
-- did, not by how, so that any correct Raft passes.

local core = require "raft.core"
local rules = require "raft.lab.rules"

---@class LabEntry the monitor's copy of an entry
---@field term integer
---@field print string equal for equal commands
---@field source table the program's own entry
---@field voters_since integer? the latest entry up to this one that has voters

---@class LabMember the monitor's copy of a member
---@field id integer
---@field term integer
---@field vote integer?
---@field role string
---@field commit integer
---@field base integer
---@field log LabEntry[] by index, including what a snapshot has replaced
---@field before table term, vote, role, commit, base and 'last' index before
--- the latest turn
---@field changed integer? the first index that the latest turn has changed
---@field removed LabEntry[] the entries that it replaced or removed, by index
---@field input ProgramEvent the latest turn
---@field message table? the message of that turn
---@field own table what the checks remember until the process ends
---@field kept table what they remember for the whole run

---@class LabFinding
---@field rule LabRule
---@field text string what happened
---@field time integer
---@field member integer?
---@field count integer? how often it happened
---@field is_final boolean? whether it concerns the run as a whole

---@class LabMonitor
---@field stage integer
---@field options table the program's options
---@field members LabMember[]
---@field everyone integer[] their ids
---@field hooks table<string, function[]> of the checks, by kind of event
---@field leaders table<integer, { id: integer, log: LabEntry[] }> by term
---@field chosen LabEntry[] the entries that some leader has committed
---@field broken LabFinding? the first safety rule that was broken
---@field hints table<string, LabFinding> by rule
---@field calm_since integer? when the faults ended
---@field is_finished boolean?
---@field now integer
---@field kept table what the checks remember of the cluster
local Monitor = {}
Monitor.__index = Monitor

-- In the order in which their rules take precedence within one event.
local CHECKS = {}
for i, name in ipairs { "restarts", "elections", "logs", "voters", "commits",
                        "stores", "clients", "answers", "costs", "progress" } do
  CHECKS[i] = require("raft.lab.checks." .. name)
end

local monitor = {}

--- Creates the monitor of one run.
---@param stage integer the rules of later stages are not checked
---@param count integer how many members there are
---@param options table? the program's options: 'voters', 'snapshot_every', …
---@return LabMonitor
function monitor.new(stage, count, options)
  local self = setmetatable({ stage = stage, options = options or {},
    members = {}, leaders = {}, chosen = {}, hints = {}, kept = {}, now = 0,
    everyone = {}, hooks = {} }, Monitor)
  for id = 1, count do
    self.everyone[id] = id
    self.members[id] = { id = id, term = 0, role = "follower", commit = 0,
      base = 0, log = {}, own = {}, kept = {}, before = {}, removed = {},
      input = { kind = "turn" } }
  end
  for _, check in ipairs(CHECKS) do
    for kind, hook in pairs(stage >= check.stage and check.on or {}) do
      self.hooks[kind] = self.hooks[kind] or {}
      table.insert(self.hooks[kind], hook)
    end
  end
  return self
end

-- ---- for the checks ---------------------------------------------------------

--- Notes that a member breaks a rule now. Progress counts only after the
--- faults have ended.
---@param name string the rule
---@param member LabMember?
---@param format string continues the sentence "Member 2 …"
function Monitor:report(name, member, format, ...)
  local rule = rules[name]
  if rule.stage > self.stage or rule.kind == "progress" and not self.calm_since
  then
    return
  end
  local finding = self.hints[name] or { rule = rule, time = self.now, count = 0,
    member = member and member.id, is_final = self.is_finished,
    text = (member and "Member " .. member.id .. " " or "")
      .. format:format(...) .. "." }
  finding.count = finding.count + 1
  if rule.kind == "safety" then
    self.broken = self.broken or finding
  else
    self.hints[name] = finding
  end
end

--- Returns the voters according to a log, as of an index.
---@param log LabEntry[]
---@param index integer
---@return integer[] voters
---@return integer since the index of the entry that names them, or 0
function Monitor:voters(log, index)
  local entry = log[index]
  local since = entry and entry.voters_since or 0
  return since > 0 and log[since].source.voters or self.options.voters
    or self.everyone, since
end

--- Returns whether a majority of the voters is in a set.
---@param voters integer[]
---@param is_in fun(id: integer): any
---@return boolean
---@return string who those that are, such as "members 1 and 3"
function Monitor.is_majority(voters, is_in)
  local ids = {}
  for _, id in ipairs(voters) do
    ids[#ids + 1] = is_in(id) and id or nil
  end
  return #ids > #voters / 2, #ids == 0 and "nobody"
    or (#ids == 1 and "member " or "members ")
      .. table.concat(ids, ", "):gsub(", (%d+)$", " and %1")
end

--- Returns what identifies a command.
---@param command any
---@return string
function Monitor.print(command)
  return (select(2, core.encode(command)))
end

--- Returns whether two entries are the same one.
---@param one LabEntry?
---@param other LabEntry?
---@return boolean
function Monitor.is_same(one, other)
  return one ~= nil and other ~= nil and one.term == other.term
    and one.print == other.print
end

-- ---- following a member -----------------------------------------------------

-- Returns the copy of the entry that a state has at an index. 'old' is the copy
-- from the previous turn.
local function copy_of(self, state, index, old, previous)
  local base = state.base or 0
  local source = state.log[index - base]
  if index <= base then
    return self.chosen[index] or old
  elseif old and old.source == source and old.term == source.term then
    return old
  end
  return { term = source.term, print = Monitor.print(source.command),
    source = source, voters_since = self.stage >= 9
      and (source.voters and index or previous and previous.voters_since) }
end

-- Updates the copy of a member's log. What was committed is compared only at a
-- start; leader_completeness and state_machine_safety watch over it.
local function copy_log(self, member, state, is_start)
  local log, last = member.log, (state.base or 0) + #state.log
  local old_last, removed, changed = #log, {}, nil
  local first = is_start and 1 or math.max(math.min(member.commit, last), 1)
  local entries, base = state.log, state.base or 0
  while first <= last and log[first]
        and log[first].source == entries[first - base] do
    first = first + 1
  end
  for index = first, last do
    local old = log[index]
    local new = copy_of(self, state, index, old, log[index - 1])
    if not new then -- a snapshot of entries that nobody has committed
      last = index - 1
      break
    elseif new ~= old and not Monitor.is_same(old, new) then
      changed, removed[index] = changed or index, old
    end
    log[index] = new
  end
  for index = old_last, last + 1, -1 do
    removed[index], log[index] = log[index], nil
  end
  member.changed = changed or last < old_last and last + 1 or nil
  member.removed = removed
end

local function follow(self, member, event)
  local state, is_start = event.state, event.input == "start"
  member.before = { term = member.term, vote = member.vote, role = member.role,
    commit = member.commit, base = member.base, last = #member.log }
  member.input, member.message = event, event.message
  if is_start then
    member.own = {}
  end
  if self.stage >= 3 then
    copy_log(self, member, state, is_start)
  end
  member.term, member.vote, member.role = state.term, state.vote, state.role
  member.commit, member.base = state.commit, state.base or 0
  if member.role == "leader" then
    local leader = self.leaders[member.term] or { id = member.id, log = {} }
    self.leaders[member.term] = leader
    for index = #leader.log + 1, leader.id == member.id and #member.log or 0 do
      leader.log[index] = member.log[index]
    end
  end
end

--- Takes the next event of the run.
---@param event ProgramEvent
function Monitor:see(event)
  local member, hooks = self.members[event.id], self.hooks[event.kind]
  self.now = event.time
  if event.kind == "turn" then
    follow(self, member, event)
  elseif event.kind == "settle" then
    self.calm_since = event.time
  elseif event.kind == "finish" then
    self.is_finished = true
  end
  for i = 1, hooks and #hooks or 0 do
    if self.broken then -- later findings would only be its consequences
      return
    end
    hooks[i](self, member, event)
  end
end

-- A progress rule explains a failure if it was broken this often.
local HINTS_MIN = 3

--- Returns the rule that explains a failure, if there is one.
---@param kind "progress"|"answer"|nil what has failed; nil: something else
---@param now integer when
---@return LabFinding?
function Monitor:explain(kind, now)
  if self.broken or not kind then
    return self.broken
  end
  local recurring = {}
  for name, hint in pairs(self.hints) do
    recurring[name] = hint.count >= HINTS_MIN and hint or nil
  end
  local hints = self.hints
  self.hints, self.now = recurring, now
  for _, hook in ipairs(self.hooks[kind] or {}) do
    hook(self) -- looks at the end of the run
  end
  self.hints = hints
  for _, rule in ipairs(rules) do
    if rule.kind == kind and recurring[rule.name] then
      return recurring[rule.name]
    end
  end
end

return monitor
