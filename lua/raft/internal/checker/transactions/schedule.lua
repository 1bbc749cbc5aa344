-- SPDX-License-Identifier: MIT
--
-- schedule.lua - finds an order of the writes to each register that closes no
-- forbidden cycle, or proves that there is none.
--
-- Each transaction has a time, at first that of its completion. A version lives
-- from its write to its last read. If no two versions of a key overlap, the
-- times are a schedule that explains the history. If two do, one must precede
-- the other. That "choice" is forced if the other order closes a cycle.
-- Otherwise it is guessed, and a wrong guess takes back only what depends on it
-- (Ginsberg, "Dynamic Backtracking", 1993).
--
-- Node n is the snapshot of transaction n, and n + offset is its commit. For
-- serializability, the offset is 0.

local dependencies = require "raft.internal.checker.transactions.dependencies"
local levels = require "raft.internal.checker.transactions.levels"
local timeline = require "raft.internal.checker.transactions.timeline"

---@class Choice
---@field first Version
---@field second Version is written after 'first' and after its reads
---@field needs Choice[] those from which it follows
---@field users Choice[]? those that follow from it
---@field path integer[]? the transactions of the other order's cycle: from
--- the writer of 'first' to the writer or a reader of 'second'
---@field cases Choice[]? if the other order was guessed: those on that cycle
---@field guess integer? numbers the guesses

---@class ScheduleLimits
---@field states integer? the maximum number of steps
---@field bytes number? the maximum size of Lua's heap
---@field clock number? the os.clock() value at which to stop

local schedule = {}

local STEPS = 20000000 -- the default limit
local CHOICE_STEPS = 10 -- the cost of a choice, so that steps limit the memory
local CLOCK_STEPS = 20000 -- between two looks at the clock and the heap
local GAP = 2 ^ 20 -- between the times of two events
local NONE = {}

local function spend(self, steps)
  self.steps = self.steps + steps
end

local function exceeds(bytes)
  if collectgarbage "count" * 1024 > bytes then
    collectgarbage()
  end
  return collectgarbage "count" * 1024 > bytes
end

-- Returns the limit that the search has reached, if any.
local function limit_of(self)
  local steps, limits = self.steps + self.line.steps, self.limits
  if steps > (limits.states or STEPS) then
    self.limit = "states"
  elseif steps >= self.next_look then
    if limits.clock and os.clock() > limits.clock then
      self.limit = "time"
    elseif limits.bytes and exceeds(limits.bytes) then
      self.limit = "memory"
    end
    self.next_look = steps + CLOCK_STEPS
  end
  return self.limit
end

-- ---- versions --------------------------------------------------------------

local function overlap(self, first, second)
  local time, readers, writer = self.time, first.readers, second.writer
  local commit = time[writer + self.offset]
  for i = 1, #readers do
    if time[readers[i]] >= commit and readers[i] ~= writer then
      return true
    end
  end
  return time[first.writer + self.offset] >= time[writer]
end

local function revisit(self, version)
  if version and not version.is_queued then
    self.queue[#self.queue + 1], version.is_queued = version, true
  end
end

-- Keeps a key's versions sorted by commit, after the time of one has fallen.
local function sink(self, version)
  local row, at, time = self.rows[version.key], version.at, self.time
  local commit = time[version.writer + self.offset]
  revisit(self, row[at - 1])
  while at > 1 and time[row[at - 1].writer + self.offset] > commit do
    row[at], row[at - 1].at = row[at - 1], at
    at = at - 1
  end
  spend(self, version.at - at + 1)
  row[at], version.at = version, at
  revisit(self, row[at - 1])
  revisit(self, version)
end

-- Returns the transaction of a node, unless it is an extra node.
local function id_of(self, node)
  if node <= #self.txns then
    return node
  elseif node <= #self.txns + self.offset then
    return node - self.offset
  end
end

-- ---- choices ---------------------------------------------------------------

-- Returns the choices and transactions on a cycle that this order would close.
local function obstacle(self, first, second)
  local time, needs, nodes = self.time, nil, nil
  if time[second.writer] < time[first.writer + self.offset] then
    needs, nodes = timeline.path(self.line, second.writer,
      { first.writer + self.offset })
  end
  if not nodes then
    local commit, late = second.writer + self.offset, {}
    for _, reader in ipairs(first.readers) do
      if time[reader] > time[commit] then
        late[#late + 1] = reader
      end
    end
    if late[1] then
      needs, nodes = timeline.path(self.line, commit, late)
    end
  end
  if not nodes then
    return nil
  end
  local path = {}
  for _, node in ipairs(nodes) do
    local id = id_of(self, node)
    if id and id ~= path[#path] then
      path[#path + 1] = id
    end
  end
  return needs, path
end

local function apply(self, choice)
  local line, first, writer = self.line, choice.first, choice.second.writer
  for _, needed in ipairs(choice.needs) do
    needed.users = needed.users or {}
    table.insert(needed.users, choice)
  end
  timeline.link(line, first.writer + self.offset, writer, choice)
  for _, reader in ipairs(first.readers) do
    if reader ~= writer then
      timeline.link(line, reader, writer + self.offset, choice)
    end
  end
  spend(self, CHOICE_STEPS)
  timeline.pull(line, writer + self.offset, self.on_move)
  if self.offset > 0 then
    timeline.pull(line, writer, self.on_move)
  end
end

--- Lists some choices, and all that can be reached from them through fields.
---@param choices Choice[]
---@param ... "needs"|"users"|"cases"
---@return Choice[]
function schedule.closure(choices, ...)
  local list, is_listed, fields = {}, {}, { ... }
  local function add(others)
    for _, other in ipairs(others or NONE) do
      if not is_listed[other] then
        list[#list + 1], is_listed[other] = other, true
      end
    end
  end
  add(choices)
  for _, choice in ipairs(list) do
    for _, field in ipairs(fields) do
      add(choice[field])
    end
  end
  return list
end

-- Applies a forced choice. While that closes a cycle, reverses the latest guess
-- that is to blame. Returns the choices on a cycle for which no guess is.
local function force(self, choice)
  local cycle, path = obstacle(self, choice.first, choice.second)
  if not cycle then
    return apply(self, choice)
  end
  table.insert(cycle, choice)
  local guesses = {}
  for _, one in ipairs(schedule.closure(cycle, "needs")) do
    spend(self, 1 + #one.needs)
    if one.guess then
      table.insert(guesses, one)
    end
  end
  table.sort(guesses, function (a, b) return a.guess < b.guess end)
  local wrong = table.remove(guesses)
  if not wrong then
    return cycle
  end
  for _, one in ipairs(schedule.closure({ wrong }, "users")) do
    timeline.unlink(self.line, one.second.writer, one)
    timeline.unlink(self.line, one.second.writer + self.offset, one)
    one.users = nil
  end
  return force(self, { first = wrong.second, second = wrong.first,
    needs = guesses, cases = cycle, path = path })
end

-- An order is the likelier, the less it moves transactions before their calls.
local function slack(self, first, second)
  local last = math.max(first.writer, first.readers[#first.readers] or 0)
  return self.time[second.writer + self.offset] - self.txns[last].call * GAP
end

-- Separates a version from the next one. Returns what 'force' returns.
local function separate(self, version, may_guess)
  local first, second = version, self.rows[version.key][version.at + 1]
  spend(self, 1 + #first.readers)
  if not second or not overlap(self, first, second) then
    return nil
  end
  for _ = 1, 2 do
    local needs, path = obstacle(self, second, first)
    if needs then
      revisit(self, version)
      return force(self, { first = first, second = second, needs = needs,
        path = path })
    end
    first, second = second, first
  end
  if not may_guess then
    table.insert(self.open, version)
    return nil
  elseif slack(self, first, second) < slack(self, second, first) then
    first, second = second, first
  end
  apply(self, { first = first, second = second, needs = NONE,
    guess = self.steps })
end

-- ---- the search ------------------------------------------------------------

-- An rw edge leads from a snapshot to a commit, any other from a commit to a
-- snapshot. Extra nodes are numbered after the commits.
local function timeline_of(all, orders, level, offset)
  local count, time, link = #all.txns, {}, timeline.link
  local never = (2 * count + 1) * GAP
  for node = 1, count + offset do
    local txn = all.txns[node] or all.txns[node - offset]
    time[node] = txn.outcome == "ok" and txn.finish * GAP or never
  end
  local line = timeline.new(time)
  for id = 1, offset do
    link(line, id, id + offset)
  end
  local function add(from, to, kind, order)
    if kind == "rw" then
      link(line, from, to + offset)
    elseif to > count or kind == "onward" and order then
      link(line, from + offset, to + offset)
    else
      link(line, from + offset, to)
    end
  end
  for node = count + 1, dependencies.each(all, orders, level, add) do
    time[node + offset] = never
  end
  return line
end

-- Sorts the committed versions of a key, and queues those that overlap.
local function place(self, order)
  local row, time, offset = {}, self.time, self.offset
  for _, version in ipairs(order.versions) do
    if self.txns[version.writer].is_committed then
      row[#row + 1] = version
    end
  end
  table.sort(row, function (a, b)
    local one, other = time[a.writer + offset], time[b.writer + offset]
    return one < other or one == other and a.writer < b.writer
  end)
  for at, version in ipairs(row) do
    version.at, version.sibling = at, self.writes[version.writer]
    self.writes[version.writer], version.is_queued = version, nil
    if row[at + 1] and overlap(self, version, row[at + 1]) then
      revisit(self, version)
    end
  end
  self.rows[order.key] = row
end

--- Searches for an order of the writes. Returns nothing if there is one.
---@param all Collected has no anomaly that registers.examine finds
---@param orders table<any, RegisterOrder>
---@param level IsolationLevel at least snapshot isolation
---@param limits ScheduleLimits
---@return Choice[]? forced choices with which the dependencies have a cycle
---@return "states"|"time"|"memory"|nil limit the one that ended the search
function schedule.find(all, orders, level, limits)
  local offset = level.rank == levels.SNAPSHOT and #all.txns or 0
  local line = timeline_of(all, orders, level, offset)
  if not timeline.sort(line) then
    return {}
  end
  local self = { txns = all.txns, offset = offset, line = line,
    time = line.time, rows = {}, writes = {}, queue = {}, open = {},
    limits = limits, steps = 0, next_look = 0 }
  function self.on_move(node)
    local version = self.writes[id_of(self, node)]
    while version do
      sink(self, version)
      version = version.sibling
    end
    return limit_of(self)
  end
  for _, key in ipairs(all.keys) do
    place(self, orders[key.name])
  end
  while not limit_of(self) do
    local may_guess = not self.queue[1]
    local version = table.remove(may_guess and self.open or self.queue)
    if not version then
      return nil
    end
    version.is_queued = false
    local forced = separate(self, version, may_guess)
    if forced then
      return forced
    end
  end
  return nil, self.limit
end

return schedule
