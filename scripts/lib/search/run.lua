-- SPDX-License-Identifier: MIT
--
-- run.lua - lets the methods take turns until the time is over.
--
-- A free job goes to the method that is furthest behind its share. Real members
-- mostly wait, so one slice of them runs beside the jobs, which are its load.

local Record = require "scripts.lib.search.record"
local Workers = require "scripts.lib.suite.workers"
local input = require "raft.internal.support.input"
local random = require "raft.internal.support.random"
local shell = require "raft.internal.support.shell"
local slice = require "scripts.lib.search.slice"
local tree = require "scripts.lib.suite.tree"

local run = {}

local SLICE = 60 -- seconds
local ROUNDS = 20 -- a short search has shorter slices, about this many per job
local GRACE = 5 -- seconds for the last seed of each slice
local SEEDS_PER_SLICE = 1000000
local MAX_REAL = 4 -- slices at once, if there is no other load

local function uptime()
  return tonumber(assert(input.read "/proc/uptime"):match "%S+")
end

-- ---- turns ----------------------------------------------------------------

local function rotated(list, count)
  local result = {}
  for i = 1, #list do
    result[i] = list[(i + count - 1) % #list + 1]
  end
  return result
end

-- Shards with the same first seed shuffle alike, and begin at different places.
local function new_account(method, given, generator)
  local list, shard = rotated(method.subjects(given), 0), given.shard
  for i = #list, 2, -1 do
    local other = generator:number(i)
    list[i], list[other] = list[other], list[i]
  end
  return { method = method, used = 0, turns = 0,
    subjects = rotated(list, (shard.number - 1) * #list // shard.count) }
end

local function used_share(self, account)
  local used = account.used
  for one in pairs(self.running) do
    if one.account == account then
      used = used + math.max(self.now() - one.began, self.seconds)
    end
  end
  return used / account.method.share
end

-- Real members that are killed leave files behind. So their slices do not begin
-- shortly before the end.
local function may_start(self, method)
  local reserve = 0
  if method.is_real then
    reserve = math.min(method.from, self.given.time) / 5
  end
  return self.free[method.is_real == true] > 0
    and self.ends - self.now() > reserve
end

local function next_account(self)
  local best
  for _, account in ipairs(self.accounts) do
    if may_start(self, account.method)
       and (not best or used_share(self, account) < used_share(self, best)) then
      best = account
    end
  end
  return best
end

-- The slices of all shards are numbered together, so no two share a seed.
local function next_turn(self, account)
  local given = self.given
  local number = self.turns * given.shard.count + given.shard.number - 1
  local turn = { method = account.method.name, random = self.random,
    subjects = rotated(account.subjects, account.turns),
    seconds = math.max(math.min(self.seconds, self.ends - self.now()), 0.01),
    seed = given.from + number * SEEDS_PER_SLICE,
    short_seed = (given.from + number - 1) % 0x7fffffff + 1 }
  self.turns, account.turns = self.turns + 1, account.turns + 1
  return turn
end

-- ---- slices ---------------------------------------------------------------

local function start(self, account)
  local is_real = account.method.is_real == true
  local one = { account = account, began = self.now(), mark = tree.new_mark(),
    plan = account.method.plan(next_turn(self, account), self.given) }
  one.job = { limit = one.plan.limit, is_real = is_real,
    command = shell.line("export %s; %s", one.mark, one.plan.command) }
  assert(self.workers:start(one.job, self.scratch .. "/" .. self.turns, one))
  self.running[one], self.free[is_real] = true, self.free[is_real] - 1
end

local function finish(self, ended)
  local one, is_real = ended.owner, ended.job.is_real
  local seconds = self.now() - one.began
  local result = slice.judge(ended, one.plan, self.is_over)
  if result.verdict == "failed" then
    tree.kill(one.mark) -- a spec that has crashed leaves its members running
  end
  self.running[one], self.free[is_real] = nil, self.free[is_real] + 1
  one.account.used = one.account.used + seconds
  self.record:add(one.account.method.name, one.plan, ended, result, seconds)
end

-- Returns false after Ctrl-C. The end of the search is a job that sleeps. The
-- workers kill a job as soon as its limit is 0.
local function take_turns(self)
  local alarm = { limit = math.huge,
    command = shell.line("sleep %.2f", self.given.time + GRACE) }
  assert(self.workers:start(alarm, self.scratch .. "/alarm"))
  repeat
    for account in next_account, self do
      start(self, account)
    end
    if not next(self.running) then
      alarm.limit = 0
    end
    local ended = self.workers:wait()
    if not ended then
      return false
    elseif ended.job == alarm then
      self.is_over, self.ends = true, self.now()
      for one in pairs(self.running) do
        one.job.limit = 0
      end
    else
      finish(self, ended)
    end
  until self.is_over and not next(self.running)
  return true
end

--- Runs a search, and prints its results.
---@param chosen search.Method[]
---@param given search.Options
---@param now (fun(): number)? a clock in seconds, for specs
---@return integer exit_code
function run.search(chosen, given, now)
  local mark = tree.new_mark()
  local self = { given = given, now = now or uptime, accounts = {}, turns = 0,
    running = {}, random = random.new(given.from), is_over = false,
    record = Record.new(given.dir, chosen),
    workers = Workers.new(given.jobs + 1, shell.line(
      "unset RAFT_FULL; export %s;", mark)),
    seconds = math.min(SLICE, given.time / ROUNDS),
    free = { [false] = given.jobs, [true] = math.min(given.jobs, MAX_REAL) } }
  for i, method in ipairs(chosen) do
    self.accounts[i] = new_account(method, given, self.random)
    if not method.is_real then
      self.free[true] = 1
    end
  end
  self.scratch = select(2, assert(shell.finish("mktemp -d %s/running.XXXXXX",
    given.dir)))
  print(("commit %s, first seed %d, shard %d/%d"):format(self.record.commit,
    given.from, given.shard.number, given.shard.count))
  self.ends = self.now() + given.time
  local ok, is_complete = xpcall(take_turns, debug.traceback, self)
  tree.kill(mark)
  shell.run("rm -rf %s", self.scratch)
  if not ok then
    io.stderr:write(is_complete, "\n")
  end
  return self.record:finish(not (ok and is_complete))
end

return run
