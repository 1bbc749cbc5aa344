-- SPDX-License-Identifier: MIT
--
-- play.lua - runs a story of stories.lua in the simulator, with the automation
-- on or off, and measures the cluster from a minute after the last step.

local helper = require "spec.support.helper"
local sim = require "raft.sim"
local stories = require "spec.sim.automation.stories"

local MS, SECOND = 1000, 1000000
local TICK_MS = 20
local RECOVERY_MS = 60000
local STALL_MS = 1000 -- the default of sync_stall
local MEASURED_WRITES = 100
local BYTE_US = 10 -- what a byte of a command costs, in stories with a task
local TRIES = 30   -- the operator repeats a request once a second

---@class spec.automation.Outcome
---@field write_ms number the mean time of a measured write
---@field failed integer measured calls that have failed
---@field late_elections integer terms that began during the measurement
---@field votes table<integer, integer> by site: the voters that run at the end
---@field elections integer those that no transfer has caused
---@field transfers integer all but the operator's
---@field hand_overs integer how often a leader left while it counted as slow
---@field is_passed_on boolean? a slow leader's successor has had a fault too,
--- and has transferred to a third member
---@field seats integer how often a spare got a seat without the operator
---@field requests integer those of the operator that have succeeded
---@field undone integer? the operator's choice, if a needless transfer undid it
---@field log string[] the changes of leader and voters

local Run = {}
Run.__index = Run

-- Returns the members that a leader knows, by id. Each says whether it 'votes'.
local function members_of(cluster, leader)
  local members = cluster:status(leader).peers
  members[leader] = { votes = true }
  return members
end

-- ---- faults and loads ------------------------------------------------------

function Run:set_links()
  local sites, extra = self.story.sites, self.link_delays
  for id, site in ipairs(sites) do
    local to_clients = math.abs(site - self.story.clients) * MS
    self.cluster:slow_link(id, 0, to_clients)
    self.cluster:slow_link(0, id, to_clients)
    for other, other_site in ipairs(sites) do
      if other ~= id then
        self.cluster:slow_link(id, other, MS * (math.abs(site - other_site)
          + (extra[id] or 0) + (extra[other] or 0)))
      end
    end
  end
end

-- Each function begins or ends a fault.
local FAULTS = {}

function FAULTS.disk(run, step, is_on)
  run.cluster:slow(step.member, is_on and step.ms * MS or 0)
end

function FAULTS.disks(run, step, is_on)
  for id in ipairs(run.story.sites) do
    run.cluster:slow(id, is_on and step.ms * MS or 0)
  end
end

function FAULTS.links(run, step, is_on)
  run.link_delays[step.member] = is_on and step.ms
  run:set_links()
end

function FAULTS.process(run, step, is_on)
  run.cluster[is_on and "pause" or "resume"](run.cluster, step.member)
end

function FAULTS.machine(run, step, is_on)
  run.cluster:stall(step.member, is_on and "on" or "off")
end

function FAULTS.down(run, step, is_on)
  run.cluster[is_on and "kill" or "start"](run.cluster, step.member)
end

function FAULTS.isolated(run, step, is_on)
  local others = {}
  for id in ipairs(run.story.sites) do
    if id ~= step.member then
      table.insert(others, id)
    end
  end
  run.cluster[is_on and "partition" or "join"](run.cluster, step.member, others)
end

local IS_INTERMITTENT = { process = true, machine = true }

-- Each function starts a costly call. The simulator charges nothing for the
-- code of a Lua machine, so a large command stands for the batch of a task.
local LOADS = {}

function LOADS.queries(client, step)
  return client:query({ "get", "x" }, { read = step.read })
end

function LOADS.task(client, step)
  return client:propose { "set", "y", 1, ("y"):rep(step.ms * MS / BYTE_US) }
end

-- ---- the operator ----------------------------------------------------------

-- Each function sends a request, and returns whether its aim is reached.
local REQUESTS = {}

function REQUESTS.transfer(run, step)
  local is_done = run.leader == step.member
  run.cluster:transfer(run.leader, step.member)
  run.wanted = step.member
  if is_done then
    run.chosen, run.wanted = step.member, nil
  end
  return is_done
end

function REQUESTS.replace(run, step)
  local voters, learners = { step.spare }, {}
  for id in ipairs(run.story.sites) do
    if id ~= step.member and id ~= step.spare then
      table.insert(id <= run.story.voters and voters or learners, id)
    end
  end
  run.added, run.removed = step.spare, step.member
  if not members_of(run.cluster, run.leader)[step.member] then
    return true
  end
  run.cluster:set_members(run.leader, voters, learners)
  return false
end

function Run:operate()
  local request = self.requests[1]
  if request and self.cluster:leader() then
    request.tries = request.tries + 1
    local is_done = REQUESTS[request.step.kind](self, request.step)
    if is_done or request.tries == TRIES then
      table.remove(self.requests, 1)
      self.outcome.requests = self.outcome.requests + (is_done and 1 or 0)
      self.wanted = nil
    end
  end
end

-- ---- observing -------------------------------------------------------------

function Run:note(format, ...)
  table.insert(self.outcome.log, ("%.1f s: " .. format):format(self.ms / 1000,
    ...))
end

-- A member may find itself slow for some seconds after a fault.
function Run:has_recent_fault(id)
  for _, step in ipairs(self.story.steps) do
    if FAULTS[step.kind] and (step.member or id) == id
       and self.ms >= step.at * 1000
       and (step.for_good or self.ms < (step.at + step.lasts + 6) * 1000) then
      return true
    end
  end
  return false
end

function Run:on_new_leader(leader)
  local outcome, former = self.outcome, self.leader
  local transfers = self.cluster:result().marks.transfer or 0
  local is_transfer = transfers > self.transfers
  self:note("member %d leads by %s", leader,
    is_transfer and "a transfer" or "an election")
  if not is_transfer then
    outcome.elections = outcome.elections + 1
  elseif leader ~= self.wanted and former ~= self.removed then
    outcome.transfers = outcome.transfers + 1
    if former == self.borrower and leader ~= self.lender
       and self:has_recent_fault(former) then
      outcome.is_passed_on = true
    end
    if self.cluster:status(former).slow then
      outcome.hand_overs = outcome.hand_overs + 1
      self.lender, self.borrower = former, leader
    end
    if former == self.chosen and not self:has_recent_fault(former) then
      outcome.undone = former
    end
  end
  self.leader, self.transfers, self.chosen = leader, transfers, nil
end

function Run:observe_voters()
  for id, peer in pairs(members_of(self.cluster, self.leader)) do
    if peer.votes and not self.votes[id] then
      self:note("member %d votes", id)
      if id ~= self.added then
        self.outcome.seats = self.outcome.seats + 1
      end
    end
    self.votes[id] = peer.votes
  end
end

function Run:observe()
  local leader = self.cluster:leader()
  if leader and leader ~= self.leader then
    self:on_new_leader(leader)
  elseif leader and self.is_leaderless then
    self.outcome.elections = self.outcome.elections + 1
  end
  self.is_leaderless = not leader
  if leader and self.ms % 1000 == 0 then
    self:observe_voters()
  end
end

-- A member whose syncs stall for good does not count as running.
function Run:is_running(id)
  for _, step in ipairs(self.story.steps) do
    if step.member == id and step.for_good and (step.ms or 0) >= STALL_MS then
      return false
    end
  end
  return self.cluster:status(id).state == "up"
end

function Run:measure(from_us)
  local outcome, sum, count = self.outcome, 0, 0
  for _, call in ipairs(self.cluster:operations()) do
    if call.from >= from_us then
      outcome.failed = outcome.failed + (call.code == "ok" and 0 or 1)
      if call.client == self.writer.number then
        sum, count = sum + call.to - call.from, count + 1
      end
    end
  end
  assert(count >= MEASURED_WRITES / 2, "too few writes were measured")
  outcome.write_ms = sum / count / MS
  for id, peer in pairs(members_of(self.cluster, self.leader)) do
    local site = self.story.sites[id]
    if peer.votes and self:is_running(id) then
      outcome.votes[site] = (outcome.votes[site] or 0) + 1
    end
  end
end

-- ---- running ---------------------------------------------------------------

function Run:wait(ms)
  if not self.cluster:run_for(ms * MS) then
    error(self.cluster:result().violation.text, 0)
  end
end

-- A load keeps the machine busy for about half of the time.
function Run:advance(step, state)
  local is_on = self.ms >= step.at * 1000
    and (step.for_good or self.ms < (step.at + step.lasts) * 1000)
  if stories.IS_REQUEST[step.kind] then
    if self.ms == step.at * 1000 then
      table.insert(self.requests, { step = step, tries = 0 })
    end
  elseif LOADS[step.kind] then
    local is_due = self.random:integer(1, step.ms) <= TICK_MS
    state.is_busy = state.is_busy and not state.client:take()
    if is_on and is_due and not state.is_busy then
      state.client = state.client or self.cluster:client()
      state.is_busy = LOADS[step.kind](state.client, step)
    end
  else
    is_on = is_on and not (IS_INTERMITTENT[step.kind] and self.ms % 100 >= 80)
    if is_on ~= (state.is_on or false) then
      state.is_on = is_on
      FAULTS[step.kind](self, step, is_on)
    end
  end
end

-- Both runs of a story draw the same numbers, so they write at the same times.
function Run:run_until(ms)
  while self.ms < ms do
    self:observe()
    for number, step in ipairs(self.story.steps) do
      self:advance(step, self.states[number])
    end
    if self.ms % 1000 == 0 then
      self:operate()
    end
    if self.random:integer(1, self.story.write_every) <= TICK_MS then
      self.writer:propose { "set", "x", 1 }
    end
    repeat until not self.writer:take()
    self:wait(TICK_MS)
    self.ms = self.ms + TICK_MS
  end
end

function Run:set_up()
  local cluster, story = self.cluster, self.story
  self:set_links()
  for id in ipairs(story.sites) do
    cluster:start(id)
    self.votes[id] = id <= story.voters
  end
  for _ = 1, TRIES do
    self:wait(1000)
    local leader = cluster:await_leader()
    local members = #members_of(cluster, leader)
    if members < #story.sites then
      cluster.handle:set_self(leader, members + 1, "learner")
    elseif leader ~= story.leader then
      cluster:transfer(leader, story.leader)
    else
      self.transfers = cluster:result().marks.transfer or 0
      return
    end
  end
  error "the cluster has not formed"
end

local function options_of(story, is_automatic)
  local options = { members = story.voters, keep_traces = 10000,
    spares = #story.sites - story.voters, witnesses = story.witnesses,
    delay_min_us = 100, delay_max_us = 200, sync_max_us = 1000,
    lease_us = story.leases and 200 * MS or 0,
    priorities = story.priorities and 1 or 0,
    -- Delays count only up to half a second, so no member is ever slow.
    limits = { slow_margin = "1s" }, replace_after_us = 3600 * SECOND }
  if is_automatic then
    options.limits = { slow_margin = story.priorities and "10ms" or nil }
    options.swap_after_us = (story.swap_after or 0) * SECOND
    options.replace_after_us = story.replace_after * SECOND
  end
  for _, step in ipairs(story.steps) do
    if step.kind == "queries" then
      options.query_us = step.ms * MS
    elseif step.kind == "task" then
      options.apply_byte_us = BYTE_US
    end
  end
  return options
end

local function play_all(run)
  local last_ms = 0
  for number, step in ipairs(run.story.steps) do
    last_ms = math.max(last_ms, (step.at + step.lasts) * 1000)
    run.states[number] = {}
  end
  run:set_up()
  run:run_until(last_ms + RECOVERY_MS)
  local from_us, terms = run.cluster:now(), run.cluster:result().terms
  run:run_until(run.ms + MEASURED_WRITES * run.story.write_every)
  run.outcome.late_elections = run.cluster:result().terms - terms
  run:wait(3100) -- every call has ended then
  run:observe()
  run:measure(from_us)
end

--- Runs a story. Raises an error if a check of the simulator fails.
---@param story spec.automation.Story
---@param is_automatic boolean
---@param options table further options of the simulator
---@return spec.automation.Outcome
return function (story, is_automatic, options)
  local cluster = sim.new(sim.mix(options_of(story, is_automatic), options))
  local run = setmetatable({ story = story, cluster = cluster,
    writer = cluster:client(), random = helper.random(story.seed),
    ms = -8000, -- the first leader has been in office for a while
    leader = story.leader, link_delays = {}, requests = {}, states = {},
    votes = {}, outcome = { failed = 0, votes = {}, elections = 0,
      transfers = 0, hand_overs = 0, seats = 0, requests = 0, log = {} } }, Run)
  local ok, problem = pcall(play_all, run)
  cluster:close()
  if not ok then
    error(("seed %d, with the automation %s: %s\n%s"):format(story.seed,
      is_automatic and "on" or "off", problem, stories.describe(story)), 0)
  end
  return run.outcome
end
