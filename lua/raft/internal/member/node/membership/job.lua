-- SPDX-License-Identifier: MIT
--
-- job.lua - a join or a leave: a coroutine that talks to the leader, and that
-- node:step resumes. It yields wherever it would wait for the network.

local calls = require "raft.internal.client.common.calls"
local client = require "raft.client"
local core = require "raft.core"
local pending = require "raft.internal.member.node.membership.pending"
local tls = require "raft.internal.support.member.tls"

local ANSWER_US = 3 * 1000 * 1000
local RETRY_US = 100 * 1000
local PERSIST_MOST_US = 1000 * 1000 -- well below GAP_US of join.lua
local HEAD_START_US = 100 * 1000
local POLL_US = 5 * 1000 -- while a request is in flight

---@alias raft.node.OnEnd fun(ok: true?, message: string?, code: string?)

---@class raft.node.Job
---@field node raft.Node
---@field on_end raft.node.OnEnd
---@field resume function
---@field due number when to resume
---@field missing_since number? since when searches have found no leader
---@field id integer? the member's id, once it is known
---@field cluster string? the only cluster that a host without a log may join
---@field greeter string? a further address at which to look for that cluster
---@field find_greeter fun(): string? a member that greets this waiting host
---@field poll_us integer? replaces POLL_US
---@field clients table<string, raft.Client> by address
local Job = {}
Job.__index = Job

--- Returns a job that its caller steps and closes. 'body' must never return.
---@param node raft.Node
---@param body fun(job: raft.node.Job): ...
---@return raft.node.Job
function Job.new(node, body)
  local job = setmetatable({ node = node, due = 0, id = node.options.id,
    clients = {} }, Job)
  job.resume = coroutine.wrap(function ()
    return true, body(job)
  end)
  return job
end

--- Starts a job. An earlier job of the node pauses until this one has ended.
---@param node raft.Node
---@param body fun(job: raft.node.Job): true?, any, string?
---@param on_end raft.node.OnEnd gets the results of 'body'
function Job.start(node, body, on_end)
  local job = Job.new(node, body)
  job.on_end = on_end
  table.insert(node.jobs, 1, job)
end

--- Closes the job's connections. A later request opens a new one.
function Job:close()
  for at, made in pairs(self.clients) do
    made:close()
    self.clients[at] = nil
  end
end

--- Ends the node's first job, with the arguments for 'on_end'.
---@param ... any
function Job:finish(...)
  table.remove(self.node.jobs, 1)
  self:close()
  self.on_end(...)
end

function Job:step()
  if core.now() >= self.due then
    local is_done, ok, message, code
    repeat -- the job inherits the hook of a host that preempts
      is_done, ok, message, code = self.resume()
    until is_done ~= nil
    if is_done then
      self:finish(ok, message, code)
    end
  end
end

---@param us integer? default: the shortest pause between two attempts
function Job:sleep(us)
  self.due = core.now() + (us or RETRY_US)
  coroutine.yield(false)
end

--- Pauses between two attempts. A search that finds no leader connects to each
--- member anew. On slow hosts, those TLS handshakes can prevent the election.
--- So the pause is as long as the leader has been missing.
---@param most_us number
function Job:back_off(most_us)
  local missing_us = self.missing_since and core.now() - self.missing_since or 0
  self:sleep(math.max(RETRY_US, math.floor(math.min(missing_us, most_us))))
end

--- Sends a request to one member.
---@param at string
---@param method string
---@param params table
---@return true?
---@return any answer on failure: the error message
---@return string? code
function Job:ask(at, method, params)
  if not self.clients[at] then
    local dir = self.node.tls
    local made, message, code = client.new { at, session = false,
      tls = dir and tls.of_member(dir, self.id or 0) }
    if not made then
      return nil, message, code
    end
    self.clients[at] = made
  end
  local made = self.clients[at]
  made:step() -- the connection may have closed since the last request
  local call = calls.track(made, nil,
    made.handle:ask(0, method, params, ANSWER_US))
  made:step()
  while not call:is_done() do
    self:sleep(self.poll_us or POLL_US)
    made:step()
  end
  return call:wait()
end

-- Returns the addresses to ask, the best first, and the id of the cluster if
-- the member has one.
local function known_addresses(self)
  local status = pending.has_started(self.node) and self.node.handle:status()
    or { members = {}, cluster = self.cluster }
  local list = { status.leader_address }
  self.id = status.id or self.id
  for _, at in ipairs(self.node.options.join or {}) do
    list[#list + 1] = at
  end
  for _, member in ipairs(status.members) do
    list[#list + 1] = member.address
  end
  if self.greeter then
    list[#list + 1] = self.greeter
  end
  if status.role == "leader" then -- a lone voter may have moved
    list[#list + 1] = self.node.options.advertise
  end
  return list, status.cluster
end

--- Returns an iterator that asks each address of 'queue' once for its status,
--- and gives the address and the results. The queue may grow meanwhile. The
--- requests overlap, so a silent address delays the next only by HEAD_START_US.
---@param queue string[]
---@return fun(): string?, true?, any, string?
function Job:statuses(queue)
  local seen, requests, next_at = {}, {}, 0
  return function ()
    while queue[1] or next(requests) do
      while queue[1] and (not next(requests) or core.now() >= next_at) do
        local at = table.remove(queue, 1)
        if not seen[at] then
          seen[at], next_at = true, core.now() + HEAD_START_US
          requests[at] = coroutine.wrap(function ()
            return true, self:ask(at, "status", {})
          end)
        end
      end
      for at, resume in pairs(requests) do
        local is_done, ok, status, code = resume()
        if is_done then
          requests[at] = nil
          return at, ok, status, code
        end
      end
      self:sleep(POLL_US)
    end
  end
end

-- A client remembers which address of a name answers, so it is kept. But a
-- spare outlives many leaders, whose clients must not pile up.
local function keep_clients(self, is_kept)
  for at, made in pairs(self.clients) do
    if not is_kept[at] then
      made:close()
      self.clients[at] = nil
    end
  end
end

--- Prepares the next request to an address whose answer was of no use.
---@param at string
---@param has_answered boolean? otherwise the name's next address is tried
---@param forgets boolean? a new client connects, and reads the certificates
function Job:retry_afresh(at, has_answered, forgets)
  local made = self.clients[at]
  if made and forgets then
    made:close()
    self.clients[at] = nil
  elseif made and not has_answered then
    made.handle:next_address(0)
  end
end

--- Looks for the leader once, and returns the results of 'attempt'.
---@param attempt fun(job: raft.node.Job, at: string, status: table): ...
---@return true?
---@return any answer on failure: the error message
---@return string? code
function Job:with_leader(attempt)
  local queue, cluster = known_addresses(self)
  local is_kept, problems, failure = {}, {}, "unreachable"
  if not cluster and pending.has_started(self.node) then
    return nil, "this member does not answer", "busy"
  end
  local next_status = self:statuses(queue)
  local at, ok, status, code = next_status()
  while at do -- Lua 5.1 cannot yield in the iterator of a 'for'
    is_kept[at] = code ~= "denied" -- a new client reads renewed certificates
    if not ok then
      problems[#problems + 1] = status
      failure = code == "denied" and code or failure
    elseif status.role == "waiting" then
      problems[#problems + 1] = at .. " has no log yet"
    elseif cluster and status.cluster ~= cluster then
      problems[#problems + 1] = at .. " belongs to another cluster"
    elseif status.role == "leader" then
      keep_clients(self, is_kept)
      self.missing_since = nil
      return attempt(self, at, status)
    elseif status.leader_address then
      table.insert(queue, 1, status.leader_address)
    else
      problems[#problems + 1] = at .. " knows no leader"
    end
    at, ok, status, code = next_status()
  end
  keep_clients(self, is_kept)
  for _, made in pairs(self.clients) do
    made.handle:next_address(0)
  end
  self.missing_since = self.missing_since or core.now()
  return nil, "no leader answers: " .. table.concat(problems, "; "), failure
end

--- Sends the request of core/replica/members/self.c to the leader.
---@param at string
---@param ... any its params
---@return true?
---@return any answer on failure: the error message
---@return string? code
function Job:set_self(at, ...)
  return self:ask(at, "set_self", { ... })
end

local IS_FINAL = { denied = true, invalid = true }

--- Repeats Job:with_leader until it succeeds, is refused for good, or the time
--- is over.
---@param attempt function
---@param timeout_us integer
---@return true?
---@return any answer on failure: the error message
---@return string? code
function Job:persist(attempt, timeout_us)
  local ends = core.now() + timeout_us
  while true do
    local ok, answer, code = self:with_leader(attempt)
    if ok or IS_FINAL[code] or core.now() >= ends then
      return ok, answer, code
    end
    self:back_off(math.min(PERSIST_MOST_US, ends - core.now()))
  end
end

return Job
