-- SPDX-License-Identifier: MIT
--
-- situation.lua - runs all clients through one fault on one route, and judges
-- them. docs/internals/testing.md has the demands and the variables.

local Cluster = require "spec.real.cluster"
local Site = require "spec.real.situations.site"
local busted = require "busted"
local faults = require "spec.real.situations.faults"
local needs = require "spec.support.needs"
local routes = require "spec.real.situations.routes"

local situation = {}

-- Times are seconds.
local OUTAGE_MAX = 5
local ATTEMPT = 3.5 -- what a silent member costs a client with its defaults
local SLACK = 1 -- for the pauses between calls, and the start of the fault
local QUICK = 0.3 -- half of a slow member's sync
local CONNECTIONS_MAX = 4 -- per second, for a call that waits for a leader
local STREAK = 8 -- so many calls in a row show that a client is served

local Run = {}
Run.__index = Run

-- Keeps the first complaint about each program.
function Run:complain(history, text)
  self.complaints[history] = self.complaints[history] or text
end

-- Waits for each program about which there is no complaint yet.
function Run:expect(what, is_done)
  local seconds = self.is_timed and Site.TTL or Cluster.WAIT
  for _, history in ipairs(self.site:await(seconds, function (history)
    return self.complaints[history] or is_done(history)
  end)) do
    self:complain(history, ("waited %d s for %s; %s"):format(seconds, what,
      table.remove(history:failures(0, math.huge))
      or table.concat(history.other, "\n")))
  end
end

function Run:expect_streak(what, count, most)
  local since = Site.now()
  self:expect(what, function (history)
    return history:has_streak(since, count, most)
  end)
end

-- Overlapping calls may need any number of connections. Tries of the leader's
-- own address, which a balancer's client cannot reach, do not count.
function Run:limit_connections(since, per_second, when)
  local seconds = Site.now() - since
  for _, history in ipairs(self.site.histories) do
    local count = history:connections(since, math.huge,
      self.site.route.balancer and routes.PORT)
    if not history.overlaps and count > 2 + per_second * seconds then
      self:complain(history, ("opened %d connections in %.1f s %s"):format(
        count, seconds, when))
    end
  end
end

-- A timed run ends this just before the first renewal of a lock.
function Run:warm_up()
  local site = self.site
  self:expect_streak("the first calls", 2)
  if self.is_timed then
    local since, due = Site.now(), math.huge
    self:expect("the first renewal", function (history)
      due = math.min(due, history.held_until - Site.TTL * 2 / 3)
      return Site.now() > due - 1.5
    end)
    self:limit_connections(since, 0, "of a healthy cluster")
  end
  site.cluster:transfer(1) -- a busy host may have caused an election
  self:expect_streak("calls before the fault", 2)
end

-- Returns when another member than the first leads.
local function await_election(cluster)
  cluster:wait_slowly("another leader", function ()
    local status = cluster:status(3)
    return status and status.leader > 1
  end)
  return Site.now()
end

-- Demands that calls succeed again in time, and that no later one fails.
function Run:check_times(began, allowed, deadline)
  self:expect("calls after the outage", function (history)
    return history:has_streak(deadline, STREAK)
      or history:failures(deadline, math.huge)[1]
  end)
  local ended = Site.now()
  self:expect("its calls to end", function (history)
    return history:has_ended(ended)
  end)
  for _, history in ipairs(self.site.histories) do
    local outage, kind = history:outage(began, ended)
    local late = history:failures(deadline, ended)
    if late[1] then
      self:complain(history, ("%d calls failed after %.1f s, such as %s")
        :format(#late, deadline - began, late[1]))
    elseif outage > allowed then
      self:complain(history, ("no %s succeeded for %.1f s"):format(kind,
        outage))
    end
  end
end

local function jobs_of(client, queue)
  local jobs, page = {}, {}
  repeat
    page = select(2, assert(client:query { "jobs", queue,
      { after = page.after or 0 } }))
    for _, job in ipairs(page.jobs) do
      table.insert(jobs, job)
    end
  until not page.after
  return jobs
end

-- Compares what the programs have said with the state of the cluster.
function Run:check_truth()
  local client = self.site.cluster:client { session = false }
  for _, history in ipairs(self.site.histories) do
    local _, holder = assert(client:query { "holder", history.name })
    if history.has_lost_lock or holder.token ~= history.token then
      self:complain(history, "has lost its lock")
    end
    self.complaints[history] = history:untruth(jobs_of(client, history.name))
      or self.complaints[history]
  end
  client:close()
end

function Run:suffer(fault)
  local site, began, allowed = self.site, Site.now(), OUTAGE_MAX + SLACK
  fault.strike(site, site.victim)
  local struck = Site.now()
  if site.victim == 1 and not fault.is_over then
    allowed = math.max(allowed,
      await_election(site.cluster) - struck + ATTEMPT + SLACK)
  end
  if self.is_timed then
    self:check_times(began, allowed, struck + allowed)
    -- An HTTP proxy may choose the slow member for any request.
    if not (site.route.is_http and fault.name == "slow") then
      self:expect("quick calls", function (history)
        return history:has_streak(struck + allowed, STREAK, QUICK)
      end)
    end
  end
  self:expect("a renewal of its lock", function (history)
    return history.held_until > struck + Site.TTL
  end)
  if not self.is_timed then
    self:expect_streak("calls during the fault", STREAK)
  end
  if fault.heal then
    fault.heal(site, site.victim)
    self:expect_streak("calls after the fault", 4)
  end
end

-- A program has two calls waiting: its own, and one for its lock.
function Run:lose_all()
  local site = self.site
  site:unpin()
  site.cluster:kill(3)
  for id, when in ipairs { "without a leader", "without a member" } do
    site.cluster:kill(id)
    local since = Site.now() + 1
    site:await(5, function () end)
    self:limit_connections(since, 2 * CONNECTIONS_MAX, when)
  end
  for id = 1, 3 do
    site:start_member(id)
  end
  self:expect_streak("calls after the outage", STREAK)
end

function Run:report(began)
  local lines, now = {}, Site.now()
  for _, history in ipairs(self.site.histories) do
    if os.getenv "SPEC_LOGS" then
      print(("%-24s outage %4.1f s, %2d failures, %2d + %2d connections")
        :format(history.name, history:outage(began, now),
          #history:failures(began, now), history:connections(0, began),
          history:connections(began, now)))
    end
    if self.complaints[history] then
      table.insert(lines, history.name .. ": " .. self.complaints[history])
    end
  end
  if lines[1] then
    error(("after the fault at %.3f:\n%s"):format(began,
      table.concat(lines, "\n")), 0)
  end
end

-- 'story' is a method of Run, which gets the 'fault'.
local function run(route, victim, is_timed, story, fault)
  local site = Site.new(route, victim, not is_timed)
  local self = setmetatable({ site = site, is_timed = is_timed,
    complaints = {} }, Run)
  local ok, message = pcall(function ()
    site:start()
    self:warm_up()
    local began = Site.now()
    story(self, fault)
    self:check_truth()
    self:report(began)
  end)
  site:close()
  assert(ok, message)
end

--- Defines the specs of a route. All but the sample have the tag #full.
---@param it function of busted
---@param name string of the route
---@param sample string? the situation that also runs untimed, with #all
function situation.define(it, name, sample)
  it = needs.download("build/openresty", it, busted.pending)
  local route = routes.by_name[name]
  local roles = { "leader" }
  if not route.leads_to_leader then
    table.insert(roles, "follower")
  end
  for victim, role in ipairs(roles) do
    for _, fault in ipairs(faults) do
      local title = fault.name .. " " .. role
      it("recover in time from a " .. title .. " #full", function ()
        run(route, victim, true, Run.suffer, fault)
      end)
      if title == sample then
        it("outlast a " .. title .. " #all", function ()
          run(route, victim, false, Run.suffer, fault)
        end)
      end
    end
  end
  if route.balancer then
    it("open few connections in an outage #full", function ()
      run(route, #roles, false, Run.lose_all)
    end)
  end
end

return situation
