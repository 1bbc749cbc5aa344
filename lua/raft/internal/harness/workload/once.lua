-- SPDX-License-Identifier: MIT
--
-- once.lua - the clients of workload.exactly_once.
--
-- A worker may repeat an effect long after the acknowledgement. So a run passes
-- only when the application has no unfinished jobs, and its effects have
-- stopped changing. All state is in the history, since seeds share a workload.

local check_once = require "raft.internal.checker.once"
local history = require "raft.history"
local messages = require "raft.internal.support.messages"
local printable = require "raft.internal.support.printable"
local recovery = require "raft.internal.harness.workload.recovery"
local refusal = require "raft.internal.support.refusal"
local user_line = require "raft.internal.support.user_code.user_line"

---@class OnceOptions
---@field call fun(client: Client, id: integer, cluster: Cluster): any, any, any
--- sends one operation, and returns as client:try does
---@field effects fun(client: Client, cluster: Cluster): table?, any returns a
--- list with an id for each effect, and the number of unfinished jobs
---@field setup fun(client: Client, cluster: Cluster)? runs once, before the
--- first operation and the first fault
---@field pause string? average pause between two operations; default: "200ms"
---@field timeout string? timeout of each call; default: "3s"
---@field quiet string? for how long the effects must stay the same, with no
--- unfinished job; default: "2s"
---@field converge string? how long the application may take to acknowledge an
--- operation after the faults, and then to finish its jobs; default: "30s"

---@class FinishOptions
---@field reads_all_effects boolean? even if one is too many
---@field is_stuck boolean? no operation takes effect, which is known already

---@class OnceWorkload: Workload
---@field options table
local Once = { name = "exactly_once" }
Once.__index = Once

Once.SCHEMA = {
  call = { "function", required = true },
  converge = { "duration", min = 1, default = "30s" },
  effects = { "function", required = true },
  pause = { "duration", min = 1, default = "200ms" },
  quiet = { "duration", min = 1, default = "2s" },
  setup = { "function" },
  timeout = { "duration", min = 1, default = "3s" },
}

-- Ids stand out among the small numbers of a log, and row numbers do not pass
-- for ids.
local FIRST_ID = 1001

local function text_of(us)
  return ("%.0fus"):format(us)
end

local function reject(self, name, expected, got)
  error(user_line.function_place(self.options[name]) .. name .. ": "
    .. select(2, messages.expected(expected, got)), 0)
end

---@param cluster Cluster
---@return Client
function Once:new_client(cluster)
  return cluster:client { timeout = text_of(self.options.timeout) }
end

local function pause(self, cluster)
  cluster:sleep { "1us", text_of(2 * self.options.pause) }
end

--- Sends one operation, and records it. The first result is false if the
--- operation has failed, and nil if its outcome is unknown.
function Once:send(cluster, client, process)
  local record = cluster:history()
  local id = FIRST_ID + record:count()
  local number = record:invoke(process, "call", nil, id, cluster:now())
  local ok, message, code = self.options.call(client, id, cluster)
  code = type(code) == "string" and code or nil
  if ok == true then
    record:ok(number, nil, cluster:now())
    return true
  elseif ok then -- such as the status 503
    reject(self, "call", "true, false or nil as the first result", ok)
  elseif code == "failed" or refusal.is_certain(code) then
    record:fail(number, cluster:now(), code)
    return false, message, code
  end
  record:info(number, cluster:now(), code)
  return nil, message, code
end

---@param cluster Cluster
function Once:setup(cluster)
  if self.options.setup then
    cluster:wait_until(function() return cluster.handle:leader() ~= nil end,
      cluster.handle.startup_timeout)
    self.options.setup(self:new_client(cluster), cluster)
  end
end

---@param cluster Cluster
---@param process integer
function Once:client(cluster, process)
  local client = self:new_client(cluster)
  while cluster:is_running() do
    if self:send(cluster, client, process) == nil then
      process = history.next_process(process)
    end
    pause(self, cluster)
  end
end

---@return EffectsRead
---@return number? pending unfinished jobs; nil: the effects cannot be read
function Once:read_effects(client, cluster)
  local list, pending = self.options.effects(client, cluster)
  local effects = { ids = {} }
  if not list then
    effects.unsettled = "they cannot be read: "
      .. printable.line(tostring(pending or "no answer"))
    return effects
  elseif type(list) ~= "table" then
    reject(self, "effects", "a list of ids", list)
  elseif type(pending) ~= "number" then
    reject(self, "effects",
      "the number of unfinished jobs as the second result", pending)
  end
  for _ in pairs(list) do -- a table with other keys leads to a nil
    local id = list[#effects.ids + 1]
    if type(id) ~= "number" and type(id) ~= "string" then
      reject(self, "effects", "a list of ids, each a number or a string", id)
    end
    table.insert(effects.ids, check_once.id_text(id))
  end
  table.sort(effects.ids)
  if pending ~= 0 then
    effects.unsettled = ("the number of unfinished jobs is %.0f")
      :format(pending)
  end
  return effects, pending
end

-- Reads until the effects are final, one is too many, or the time is over.
local function await_effects(self, cluster, reads_all)
  local o, client = self.options, self:new_client(cluster)
  local ends, previous, since = cluster:now() + o.converge, nil, 0
  while true do
    local began = cluster:now()
    local effects, pending = self:read_effects(client, cluster)
    local state = not effects.unsettled and table.concat(effects.ids, " ")
    if not state or state ~= previous then
      previous, since = state, cluster:now()
    elseif began - since >= o.quiet then
      return effects
    end
    effects.unsettled =
      ("the effects are not final after %g s (option converge):"
      .. " %s"):format(o.converge / 1e6,
      effects.unsettled or "they still change")
    if since > ends
       or not reads_all and check_once.first_wrong(cluster:history(), effects)
    then
      if pending then
        effects.unsettled = effects.unsettled
          .. check_once.waiting_text(cluster:history(), effects)
      end
      return effects
    end
    cluster:sleep "200ms"
  end
end

local function test_recovery(self, cluster)
  local client = self:new_client(cluster)
  recovery.test(cluster, { limit_us = self.options.converge,
    place = user_line.function_place(self.options.call),
    send = function(process) return self:send(cluster, client, process) end,
    pause = function() pause(self, cluster) end })
end

--- A run without an acknowledgement has tested no fault. It stays inconclusive,
--- because it gets no further operation.
---@param cluster Cluster
---@param opts FinishOptions?
function Once:finish(cluster, opts)
  local record, options = cluster:history(), opts or {}
  if cluster.recovery and check_once.has_acknowledgement(record)
     and not options.is_stuck then
    test_recovery(self, cluster)
  end
  local effects = await_effects(self, cluster, options.reads_all_effects)
  local now = cluster:now()
  record:ok(record:invoke("final", "read", nil, nil, now), effects, now)
end

---@param record History
function Once.judge(_, record)
  return check_once.judge(record)
end

return Once
