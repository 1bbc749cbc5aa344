-- SPDX-License-Identifier: MIT
--
-- calls.lua - sends the requests of clients to a cluster of real processes.
--
-- The interface is the same as the simulator's. Clients and calls are
-- identified by numbers, and finished calls are collected with take(). Every
-- accepted call finishes by its deadline.

local chaos_process = require "raft.internal.chaos.process"
local core = require "raft.core"
local tables = require "raft.internal.support.tables"

---@class Calls
---@field addresses string[]
---@field now fun(): integer
---@field keep integer only the first 'keep' operations are kept for reports
---@field certificates ChaosCertificates?
---@field new_handle function core.client, or its like for raft.plain
---@field audit Audit? receives the queries
---@field kept table[]
---@field clients table[]
---@field fds integer[]
---@field ready table the readable descriptors, as core.poll reports them
---@field counts table<string, integer>
local Calls = {}
Calls.__index = Calls

local chaos_calls = {}

local DEADLINE_US = 3 * 1000 * 1000 -- the default of the simulator
local RETRY_US = 10 * 1000
-- A scenario that cuts clients off from the leader expects their calls to fail.
local NO_FORWARD = true

--- Creates the object that manages all clients of a run. It has no clients yet.
---@param options { addresses: string[], now: function, keep: integer,
--- certificates: ChaosCertificates?, is_plain: boolean?, audit: Audit? } 'keep'
--- is the number of operations to keep for reports
---@return Calls
function chaos_calls.new(options)
  return setmetatable({
    addresses = options.addresses, now = options.now, keep = options.keep,
    clients = {}, fds = {}, ready = {}, kept = {}, last = 0,
    outstanding = 0, counts = {}, certificates = options.certificates,
    audit = options.audit,
    new_handle = options.is_plain and require("raft.internal.chaos.plain").new
      or core.client,
  }, Calls)
end

-- Returns the addresses in the order in which a client tries them.
local function addresses_for(self, home, only)
  if only then
    return { self.addresses[home] }
  elseif not home then
    return self.addresses
  end
  local list = { self.addresses[home] }
  for id, at in ipairs(self.addresses) do
    if id ~= home then
      list[#list + 1] = at
    end
  end
  return list
end

--- Creates a client.
---@param has_session boolean
---@param home integer? the member that it tries first
---@param only boolean? true: the client tries no member other than 'home'
---@param caller string? the name in its certificate
---@return integer number
function Calls:client(has_session, home, only, caller)
  local tls = self.certificates and self.certificates:client(caller)
  if caller and not tls then
    chaos_process.not_applicable("real members know callers only with --tls")
  end
  local handle, message = self.new_handle(addresses_for(self, home, only),
    DEADLINE_US, RETRY_US, has_session, home ~= nil, tls, false, nil,
    NO_FORWARD)
  if not handle then
    error("a client cannot be made: " .. tostring(message), 0)
  end
  local number = #self.clients + 1
  self.clients[number] = { handle = handle, calls = {}, done = {},
    first = 1, name = caller or tls and self.certificates.CLIENT }
  self.fds[number] = handle:fd()
  return number
end

-- ---- calls ----------------------------------------------------------------

-- Maps the simulator's kinds of reads to the names that raft.client uses.
-- "bounded" is a stale read with a maximum age.
local READS = { read = "linear", stale = "stale", bounded = "stale",
                lease = "lease", follower = "follower" }

local function begin(client, kind, value, deadline, ...)
  local max_age_us, wait_us, index, sending = ...
  if kind == "write" then
    sending = sending or {}
    return client.handle:propose(value, deadline, sending.key, sending.lane,
      sending.patience, nil, sending.age)
  end
  return client.handle:query(value, READS[kind], deadline, max_age_us, index,
    wait_us)
end

--- Starts a client's write or read, without waiting for the answer.
---@param number integer number of the client
---@param kind string "write", "read", "stale", "bounded", "lease" or "follower"
---@param bytes string the encoded command or query
---@param deadline_us integer?
---@param ... any of a read: the max_age_us of "bounded"; how long it may wait;
--- the index that a stale one needs applied. Then, of a write: its Sending
---@return integer? number of the call
---@return string? message
---@return string? code
function Calls:invoke(number, kind, bytes, deadline_us, ...)
  local wait_us = ({ ... })[2]
  local client = self.clients[number]
  local _, value = assert(core.decode(bytes))
  local call, message, code = begin(client, kind, value,
    deadline_us or DEADLINE_US, ...)
  if not call then
    return nil, message, code
  end
  self.last = self.last + 1
  local kept = { number = self.last, client = number, kind = kind,
    from = self.now(), value = value }
  if self.last <= self.keep then
    self.kept[self.last] = kept
  end
  client.calls[call] = kept
  -- The cluster can settle while a query waits.
  kept.waits = kind ~= "write" and (wait_us or 0) > 0 or nil
  self.outstanding = self.outstanding + (kept.waits and 0 or 1)
  return kept.number
end

local function finish(self, client, call, ok, ...)
  local kept = client.calls[call]
  client.calls[call] = nil
  self.outstanding = self.outstanding - (kept.waits and 0 or 1)
  local done = { number = kept.number, ok = ok == true, bytes = "" }
  kept.to = self.now()
  if ok then
    kept.code, kept.result = "ok", (...)
    done.code = "ok"
    done.bytes = kept.result ~= nil
      and select(2, assert(core.encode(kept.result))) or ""
  else
    done.message, done.code, done.leader = ...
    kept.code = done.code
    if done.code == "apply_failed" then
      done.bytes = select(2, assert(core.encode(done.message)))
    end
  end
  if self.audit and kept.kind ~= "write" and (ok or done.code == "apply_failed")
  then
    self.audit:add_query { value = kept.value, client = client.name,
      time = core.wall(), failure = done.message }
  end
  -- Each lock and watch ends with a cancelled wait, which is no failure.
  if not (kept.waits and done.code == "cancelled") then
    self.counts[done.code] = (self.counts[done.code] or 0) + 1
  end
  client.done[#client.done + 1] = done
end

local function collect(self, client)
  local function take(call, ...)
    if call then
      finish(self, client, call, ...)
      return true
    end
  end
  local any = false
  while take(client.handle:take()) do
    any = true
  end
  return any
end

--- Ends a pending call early.
---@param number integer number of the client
---@param call_number integer
function Calls:cancel(number, call_number)
  local client = self.clients[number]
  for call, kept in pairs(client.calls) do
    if kept.number == call_number then
      client.handle:cancel(call)
    end
  end
  collect(self, client)
end

--- Removes the oldest finished call of a client and returns it.
---@param number integer number of the client
---@return table? done nil: no call has finished
function Calls:take(number)
  local client = self.clients[number]
  local done = client.done[client.first]
  if not done then
    client.done, client.first = {}, 1
    return nil
  end
  client.done[client.first] = false
  client.first = client.first + 1
  return done
end

-- ---- loop -----------------------------------------------------------------

local function wait_of(self, wait_us)
  for _, client in ipairs(self.clients) do
    wait_us = math.min(wait_us, client.handle:wait() or wait_us)
  end
  return math.max(wait_us, 0)
end

--- Runs one iteration of the loop: waits for the sockets and collects finished
--- calls.
---@param wait_us integer longest time to wait
---@return boolean any whether calls have ended
function Calls:run_once(wait_us)
  local count = core.poll(self.fds, self.ready, wait_of(self, wait_us))
  local is_ready, any = {}, false
  for i = 1, count do
    is_ready[self.ready[i]] = true
  end
  for number, client in ipairs(self.clients) do
    if is_ready[number] or client.handle:wait() == 0 then
      client.handle:turn(0)
    end
    any = collect(self, client) or any
  end
  return any
end

--- Returns the operations that were kept for reports, oldest first, in the same
--- format as the simulator.
---@return table[]
function Calls:operations()
  return tables.append({}, self.kept)
end

function Calls:close()
  for _, client in ipairs(self.clients) do
    client.handle:close()
  end
  self.clients, self.fds = {}, {}
end

return chaos_calls
