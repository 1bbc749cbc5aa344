-- SPDX-License-Identifier: MIT
--
-- admin.lua - the methods of a scenario's cluster that send a request to the
-- leader, such as cluster:transfer(2).
--
-- The answer to a request may be lost with the leader. So a request counts as
-- done when the cluster is seen to be as the script wants it.

local arguments = require "raft.internal.harness.scenario.arguments"
local options = require "raft.internal.support.options"
local ordered = require "raft.ordered"
local steps = require "raft.internal.harness.scenario.steps"

---@class Cluster
local Cluster = {}

local check_id, check_side = arguments.check_id, arguments.check_side

---@class AdminRequest
---@field verb "transfer"|"set_members"
---@field first any its arguments
---@field second any
---@field is_brief boolean? the back end should return before it has happened
---@field is_done fun(): boolean
---@field leader integer? the first that has accepted it

---@class RequestOptions
---@field wait boolean? false returns as soon as a leader has accepted the
--- request, so that a fault can strike in the middle of it; default: true
---@field timeout string? how long to try; default: "30s"

local OPTIONS = { wait = { "boolean", default = true },
  timeout = { "duration", default = "30s" } }

local RETRY_US = 20 * 1000 -- after a refusal
local REPEAT_US = 3 * 1000 * 1000 -- then an accepted request may have failed
local NO_LEADER = "there is no leader"

local function send(self, request, leader)
  self.handle[request.verb](self.handle, leader, request.first, request.second,
    request.is_brief)
  local message, code = self.handle:refusal(leader)
  if not code then
    request.leader = request.leader or leader
    return true
  end
  return nil, ("%s (%s)"):format(message ~= "" and message
    or code == "busy" and "the leader is new, or busy with another change"
    or "the leader cannot do that", code), code
end

local function record(self, request)
  if not self.is_stopping then
    self.handle.journal:note(request.verb, request.first, request.second)
  end
end

-- Sends a request once. Its results say only whether there was a leader.
local function send_once(self, step, request)
  local leader = self:leader()
  if not leader then
    return nil, NO_LEADER
  end
  local is_accepted, message = send(self, request, leader)
  record(self, request)
  if is_accepted then
    steps.miss(self, step, "refused_step", "was accepted, but has not happened")
    steps.expect(self, step, request.is_done)
  else
    steps.refuse(self, step, message --[[@as string]])
  end
  return true
end

local function send_until_done(self, step, request, o)
  local ends, message = self:now() + o.timeout, NO_LEADER
  repeat
    if step.is_scheduled and self.is_stopping then
      return nil, "when the workload ended, " .. message
    end
    local leader, pause = self:leader(), RETRY_US
    if leader then
      local is_accepted, refusal, code = send(self, request, leader)
      if code == "invalid" then
        return nil, refusal
      elseif is_accepted then
        record(self, request)
        if not o.wait then
          return true
        end
        pause, message = REPEAT_US, "it was accepted, but has not happened"
      elseif not request.leader then
        message = refusal --[[@as string]]
      end
    end
    pause = math.max(math.min(pause, ends - self:now()), 1)
    self:wait_until(function()
      return self.handle:leader() ~= leader or request.is_done()
    end, ("%.0fus"):format(pause))
    if request.is_done() then
      return true
    end
  until self:now() >= ends
  return nil, ("after %g s, %s"):format(o.timeout / 1e6, message)
end

local function ask(self, request, opts)
  local step = self.steps.current --[[@as Step]]
  local o = options.check("cluster:" .. request.verb, opts, OPTIONS)
  if step.is_at_once then
    return send_once(self, step, request)
  elseif request.is_done() then
    steps.miss(self, step, "idle_undo", "has found nothing to change")
    return true
  end
  request.is_brief = not o.wait
  if step.is_scheduled then -- it may still happen after the last attempt
    steps.expect(self, step, function()
      return request.leader ~= nil and request.is_done()
    end)
  end
  return send_until_done(self, step, request, o)
end

--- Transfers the leadership to 'id', by default to any other member, and waits
--- until that member leads.
---@param id integer?
---@param opts RequestOptions?
---@return true? is_done nil: that has not happened
---@return string? message
function Cluster:transfer(id, opts)
  local request = { verb = "transfer",
    first = id ~= nil and check_id(self, "cluster:transfer", id) or nil }
  function request.is_done()
    local leader = self.handle:leader()
    if id then
      return leader == id
    end
    return request.leader ~= nil and leader ~= nil and leader ~= request.leader
  end
  return ask(self, request, opts)
end

-- Returns the members of a side, and the same ones sorted, each once.
local function ids_of(self, side)
  local ids, is_listed = check_side(self, "cluster:set_members", side), {}
  for _, id in ipairs(ids) do
    is_listed[check_id(self, "cluster:set_members", id)] = true -- no "clients"
  end
  return ids, ordered.keys(is_listed), is_listed
end

--- Makes these members the 'voters' and the 'learners', and waits until the
--- change is committed. Each is an id or a list. New members need `sim_options
--- = { spares = 2 }`.
---@param voters integer|integer[]
---@param learners integer|integer[]|nil
---@param opts RequestOptions?
---@return true? is_done nil: that has not happened
---@return string? message
function Cluster:set_members(voters, learners, opts)
  local request = { verb = "set_members" }
  local sorted_voters, votes
  local sorted_learners, learns = {}, {}
  request.first, sorted_voters, votes = ids_of(self, voters)
  self.steps.current.target = table.concat(sorted_voters, " ")
  if learners and not (type(learners) == "table" and next(learners) == nil) then
    request.second, sorted_learners, learns = ids_of(self, learners)
  end
  for id = 1, self.member_count do
    self.was_left_out[id] = self.was_left_out[id]
      or not (votes[id] or learns[id])
  end
  function request.is_done()
    return self.handle:has_members(sorted_voters, sorted_learners)
  end
  return ask(self, request, opts)
end

return Cluster
