-- SPDX-License-Identifier: MIT
--
-- steps.lua - calls that consist of several requests: a command with the option
-- wait or index, a watch, and a followed query. raft.client and raft.plain
-- share them, so this file must not need the C module.

local key_ages = require("raft.internal.client.common.key_ages")
local keys = require("raft.internal.client.common.keys")
local line = require("raft.internal.client.common.wait_queue")
local messages = require("raft.internal.support.messages")
local options = require("raft.internal.support.options")
local printable = require("raft.internal.support.printable")

local steps = {}

--- What the steps need of a client. The functions block.
---@class raft.client.Steps
---@field client table has 'addresses', 'deadline' and 'failed_watches'
---@field is_cancelled boolean?
---@field send fun(self, method: string, ...): any, any, any, any makes a
--- request; the methods and their arguments are those of raft.core.Client
---@field join function? with 'share' and 'private_copy', lets equal watches
--- share their requests; see task.lua
---@field share function?
---@field private_copy function?
---@field sleep fun(self, us: number)
---@field now fun(self): number monotonic time, in microseconds
---@field copy fun(self, value: any): any
---@field is_over fun(self): boolean the call is cancelled, or the client closed
---@field note_ticket fun(self, ticket: string?)? learns the place in a line

-- ---- commands -------------------------------------------------------------

local LEAVE_US = 1000 * 1000

-- A member that is ready for a linearizable read has applied every command that
-- was answered before, unless it has restarted since. Then it would have known
-- its leader for a shorter time.
local function applied_at(task, endpoint, timeout)
  local began = task:now()
  if task:send("ask", endpoint, "check_read", { true, "follower" }, timeout)
  then
    local ok, got = task:send("ask", endpoint, "status", {}, timeout)
    return ok and (got.leader_age_us or 0) > task:now() - began and got.applied
  end
end

-- Returns a committed log index at or after all commands that were answered, or
-- nil if no member has told one in time.
local function committed_index(task, timeout)
  local ends, count = task:now() + timeout, #task.client.addresses
  repeat
    for endpoint = 0, count - 1 do
      local index = applied_at(task, endpoint, math.ceil(timeout / count))
      if index then
        return index
      end
    end
    task:sleep(line.PAUSE_US)
  until task:now() >= ends or task:is_over()
end

local function note_ticket(task, ticket)
  if task.note_ticket then
    task:note_ticket(ticket)
  end
end

-- A cancelled call still leaves the line, but does not wait long for that.
local function leave(task, command, timeout)
  if task.is_cancelled then
    task.is_cancelled = false
    timeout = math.min(timeout or task.client.timeout_us, LEAVE_US)
  end
  task:send("propose", command, timeout, nil, "urgent")
  note_ticket(task, nil)
end

-- All clients of a process share their doubts, if they have the same clock and
-- the same addresses.
local function name_doubt(task, o)
  if o.process then
    return o.process, o.key
  end
  local client = task.client or {}
  return client.now or task.now,
    table.concat(client.addresses or {}, ",") .. " " .. o.key
end

-- Makes one request for the command. 'how' has its 'key', and for a command
-- that waits also its 'attempt', 'ticket', 'lane' and 'patience'.
local function send_command(task, o, command, how)
  if not how.key then
    return task:send("propose", command, o.timeout, nil, how.lane, how.patience)
  end
  local process, name = name_doubt(task, o)
  local request = key_ages.begin(process, name, task:now(), how.attempt,
    how.ticket)
  return key_ages.finish(request, task:send("propose", command, o.timeout,
    how.key, how.lane, how.patience, nil, request.age))
end

-- A lock outlasts an outage in the middle of an attempt. Its request goes on in
-- its session, to learn the outcome. If that fails too it tries again: at worst
-- it then waits for a lease of its own that it does not know of. Other commands
-- fail instead, since they must not run twice and their results may be old.
local function link_of(task, o)
  -- A waiter that has a ticket is urgent: it must answer within its claim.
  local function try(command, key, left_us, attempt)
    local ticket = command[3] or nil
    note_ticket(task, ticket)
    local ok, answer, code, detail = send_command(task, o, command,
      { key = key, attempt = attempt, lane = ticket and "urgent" or "paced",
        ticket = key and ticket or nil,
        patience = o.is_lock and left_us or nil })
    if ok then
      note_ticket(task, type(answer) == "table" and answer.ticket or nil)
    end
    return ok, answer, code, detail
  end
  local try_with_key = keys.of_attempts(o.key, try)
  return {
    now = function() return task:now() end,
    sleep = function(us) task:sleep(us) end,
    query = function(query, wait_us)
      return task:send("query", query, "linear", o.timeout, nil, nil, wait_us)
    end,
    resume = o.key
      and function() return key_ages.resume(name_doubt(task, o)) end,
    may_repeat = function() return o.is_lock and not task:is_over() end,
    propose = function(command, attempt, left_us)
      if not attempt then
        return leave(task, command, o.timeout)
      end
      return try_with_key(command, attempt, left_us, attempt)
    end,
  }
end

-- What these codes say of a call also holds for earlier calls with its key.
local COVERS_EARLIER = { apply_failed = true, cancelled = true, conflict = true,
  invalid = true, result_lost = true, timeout = true, unknown = true }

-- A code describes one request, so the message adds what else may have
-- happened to the command.
local function explain(o, message, code, detail)
  if detail and detail.refused then
    return message
  elseif o.wait and code == "result_lost" then -- it may have been a ticket
    return message .. "; the command may have run, or only begun to wait"
  elseif o.key and not COVERS_EARLIER[code] then
    return message .. "; an earlier call with this key may have been applied"
  end
  return message
end

-- A service gives it no place. But an attempt with a ticket can be resumed.
local NO_PLACE = "0"

--- Lets a command that a closed index has refused wait for it, as a command
-- with the option wait does after its first attempt.
---@param task raft.client.Steps
---@param command any
---@param o table as for steps.propose
---@param ends number when its timeout ends
---@return true? ok, any result, string? code, table? detail
function steps.outlast_index(task, command, o, ends)
  local link = link_of(task, o)
  local resume = link.resume
  function link.resume()
    if resume and select(2, resume()) then
      return resume()
    end
    return 2, NO_PLACE
  end
  local ok, result, code, detail = line.propose(link, command,
    ends - task:now())
  if ok then
    return true, result
  elseif code == "not_ready" and task:now() >= ends then
    return nil, "an index was still closed at the end of the timeout; luaraft"
      .. " timers --tasks shows its rebuild", "indexing", detail
  end
  return nil, result, code, detail
end

local function propose_without_wait(task, command, o)
  local ends = task:now() + (o.timeout or task.client.timeout_us)
  if not (o.key and select(2, key_ages.resume(name_doubt(task, o)))) then
    local ok, result, code, detail = send_command(task, o, command,
      { key = o.key })
    if not line.has_met_index(code, detail)
       or o.key and keys.problem(o.key, true) then
      return ok, result, code, detail
    end
  end
  return steps.outlast_index(task, command, o, ends)
end

--- Proposes a command, and returns the results of client:propose.
---@param task raft.client.Steps
---@param command any
---@param o table the checked options; 'is_lock' if the command acquires a lock,
--- and 'process' for a simulated one
---@return true? ok, any result, any more, table? detail
function steps.propose(task, command, o)
  local ok, result, more, detail
  if o.wait then
    -- The caller may change its table while the command waits.
    ok, result, more, detail = line.propose(link_of(task, o),
      task:copy(command), o.wait)
  else
    ok, result, more, detail = propose_without_wait(task, command, o)
  end
  if not ok then
    return nil, explain(o, result, more, detail), more, detail
  elseif o.index then
    local began = task:now()
    local index = committed_index(task, o.timeout or task.client.timeout_us)
    return true, result, { index = index,
      age_us = more and more.age_us + task:now() - began }
  elseif o.wait then
    return true, result, more
  end
  return true, result
end

-- ---- queries --------------------------------------------------------------

--- Sends a query, and repeats it while an index is closed.
---@param task raft.client.Steps
---@param query any
---@param o table the checked options
---@return true? ok, any result, string? code, table? detail
function steps.query(task, query, o)
  local timeout, wait = o.timeout or task.client.timeout_us, o.wait or 0
  local wait_ends = task:now() + wait
  local ends = wait_ends + timeout
  while true do
    local ok, answer, code, detail = task:send("query", query, o.read,
      timeout, o.max_age, o.index, wait > 0 and wait or nil)
    if ok then
      return true, answer
    elseif not line.has_met_index(code, detail)
       or task:now() + 2 * line.PAUSE_US >= ends then
      return nil, answer, code, detail
    end
    task:sleep(line.PAUSE_US)
    wait = math.max(0, math.ceil(wait_ends - task:now()))
    timeout = math.max(1, math.ceil(ends - task:now()) - wait)
  end
end

-- ---- watches --------------------------------------------------------------

local WAIT_US, WAIT_MIN_US = 30 * 1000 * 1000, 1000 * 1000

---@class raft.client.WatchOptions
---@field after string? the watch begins after this position. "0-0" is before
--- the first event; default: the topic's last event
---@field prefix string? delivers only events whose value has a 'key' with this
--- prefix
---@field timeout string? the timeout of each request, on top of its wait;
--- default: the client's
---@field on_contact fun(has_contact: boolean, message: string?, code: string?)?
--- is called when the watch loses the cluster, and when it finds it again.
--- See docs/reference/reads.md#outages

local WATCH = {
  after = { "string" },
  on_contact = { "function" },
  prefix = { "string" },
  timeout = { "duration", min = 1 },
}

-- A request fails only after its wait. So a user who wants to hear of an outage
-- gets shorter waits.
local function wait_of(task, o)
  if o.refresh then
    return math.min(o.refresh, WAIT_US)
  elseif not o.on_contact then
    return WAIT_US
  end
  local timeout = o.timeout or task.client.timeout_us
  return math.max(WAIT_MIN_US, math.min(timeout, WAIT_US))
end

local FAILED_MAX = 1000 -- failed calls that a client remembers

---@class raft.client.Contact the options of a watch, followed query or mirror
---@field timeout integer?
---@field on_contact function?
---@field read string?
---@field refresh integer?
---@field subject any its topic, query's name, prefix or collection
---@field failed raft.client.Contact[]? the client's calls that have ended with
--- on_contact(false), and that no call has replaced yet

-- Returns the position of the failed call that a new call replaces.
local function find_replaced(o)
  for at, old in ipairs(o.failed) do
    if old.subject == o.subject or old.on_contact == o.on_contact then
      return at
    end
  end
end

--- Returns a function that repeats a query of a watch or a mirror until it is
-- answered, or fails with an error that no retry cures.
--
-- One failure may be one member's fault. The cluster counts as lost if the next
-- request fails too; that one does not wait, so it tells at once.
--
-- query_of(is_in_doubt) returns the query for each request. A watch also
-- returns its position.
---@param task raft.client.Steps
---@param o table a raft.client.Contact
---@return fun(query_of: function, may_wait: boolean, cursor: string?): ...
function steps.new_asker(task, o)
  local is_in_doubt, is_lost = o.on_contact ~= nil, false
  local is_replacement = false
  if o.on_contact then
    o.failed = task.client.failed_watches or {}
    task.client.failed_watches = o.failed
    is_replacement = find_replaced(o) ~= nil
  end
  return function(query_of, may_wait, cursor)
    while true do
      local query, position = query_of(is_in_doubt)
      local send, first = task.send, "query"
      if position and task.share and not is_in_doubt then
        send, first = assert(task.share), position
      end
      local ok, answer, code, detail = send(task, first, query,
        o.read or "follower", o.timeout, nil, nil,
        may_wait and not is_in_doubt and wait_of(task, o) or 1, cursor)
      if ok then
        if (is_lost or is_replacement) and not task:is_over() then
          local at = is_replacement and find_replaced(o)
          if at then
            table.remove(o.failed, at)
          end
          o.on_contact(true)
        end
        is_in_doubt, is_lost, is_replacement = false, false, false
        return true, answer
      elseif not (line.may_ask_again(code, detail)
                  or o.read == "stale" and code == "too_stale") then
        return nil, answer, code, detail
      elseif o.on_contact and is_in_doubt and not (is_lost or task:is_over()
         or line.has_met_index(code, detail)) then
        is_lost = true
        o.on_contact(false, answer, code)
      end
      is_in_doubt = true
      task:sleep(line.PAUSE_US)
    end
  end
end

---@alias raft.client.Report fun(ok: nil, message: string, code: string)

--- Returns the function that tells a program that a watch, a followed query or
--- a mirror has failed, if nobody waits for that call.
---@param where string
---@param o table a raft.client.Contact
---@return raft.client.Report
function steps.new_report(where, o)
  return function(_, message, code)
    if o.on_contact then
      table.insert(o.failed, 1, o)
      o.failed[FAILED_MAX + 1] = nil
      o.on_contact(false, message, code)
    else
      io.stderr:write(("luaraft: %s has ended: %s (%s)\n"):format(where,
        printable.line(tostring(message)), code))
    end
  end
end

--- Returns the results of a call that an error has ended.
---@param problem any what was raised
---@return nil, string, string
function steps.results_of_error(problem)
  return nil, "an error has ended the call: " .. tostring(problem), "cancelled"
end

local function watch(task, topic, o, fn)
  local position, ask = o.after, steps.new_asker(task, o)
  if task.join then
    task:join(("%q %s %s %s"):format(topic,
      o.prefix and ("%q"):format(o.prefix) or "all", tostring(o.timeout),
      wait_of(task, o)))
  end
  local function query()
    return { "events", topic, position, position and o.prefix }, position
  end
  while true do
    local ok, answer, code, detail = ask(query, true)
    if not ok then
      return nil, answer, code, detail
    elseif not (type(answer) == "table" and answer.events) then
      return nil, "watch needs a machine made with raft.service", "unsupported"
    end
    for i = 1, #answer.events do
      local event = answer.events[i]
      if not task:is_over() then
        fn(task.private_copy and task:private_copy(event) or event)
      end
    end
    position = answer.position
  end
end

--- Checks the arguments of client:watch, and returns the steps of that call.
---@param topic string
---@param opts raft.client.WatchOptions|function|nil
---@param fn function?
---@return fun(task: raft.client.Steps): nil, string, string, table?
---@return raft.client.Report
function steps.of_watch(topic, opts, fn)
  if fn == nil and type(opts) == "function" then
    opts, fn = nil, opts
  end
  if type(topic) ~= "string" then
    error("client:watch: " .. select(2, messages.expected("a topic", topic)), 3)
  elseif type(fn) ~= "function" then
    error("client:watch: " .. select(2, messages.expected("a function", fn)), 3)
  end
  local o = options.check("client:watch", opts --[[@as table?]], WATCH, 2)
  o.subject = topic
  return function(task)
    return watch(task, topic, o, fn)
  end, steps.new_report("client:watch", o)
end

-- ---- followed queries -----------------------------------------------------

---@class raft.client.FollowOptions
---@field timeout string? the timeout of each request, on top of its wait;
--- default: the client's
---@field on_contact fun(has_contact: boolean, message: string?, code: string?)?
--- is called when the client loses the cluster, and when it finds it again.
--- See docs/reference/reads.md#outages

local FOLLOW = { on_contact = WATCH.on_contact, timeout = WATCH.timeout }

-- Inside the result's map, nil has become raft.null, or ngx.null.
local function answer_of(result)
  local answer = result.answer
  if type(answer) == "userdata" or getmetatable(answer) == "raft.null" then
    return nil
  end
  return answer
end

local function follow(task, query, o, fn)
  local cursor, ask = "", steps.new_asker(task, o)
  while true do
    local ok, result, code, detail = ask(function() return query end,
      cursor ~= "", cursor)
    if not ok then
      return nil, result, code, detail
    end
    cursor = result.cursor
    if result.changed and not task:is_over() then
      fn(answer_of(result))
    end
  end
end

--- Checks the arguments of client:follow, and returns the steps of that call.
---@param query any
---@param opts raft.client.FollowOptions|function|nil
---@param fn function?
---@return fun(task: raft.client.Steps): nil, string, string, table?
---@return raft.client.Report
function steps.of_follow(query, opts, fn)
  if fn == nil and type(opts) == "function" then
    opts, fn = nil, opts
  end
  if type(fn) ~= "function" then
    error("client:follow: " .. select(2, messages.expected("a function", fn)),
      3)
  end
  local o = options.check("client:follow", opts --[[@as table?]], FOLLOW, 2)
  o.subject = type(query) == "table" and query[1]
  return function(task)
    return follow(task, task:copy(query), o, fn)
  end, steps.new_report("client:follow", o)
end

return steps
