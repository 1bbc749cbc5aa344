-- SPDX-License-Identifier: MIT
--
-- The built-in services answer as those of 1.10 do, and the queue as that of
-- 2.0. Three machines get the same random calls and ticks: one with the stored
-- library of that release, one with this library, and one that is upgraded from
-- the first to the second midway.
--
-- No call has what 2.0 refuses or changes: a malformed command, a duration
-- without a unit, or two periods for one name of permits. Both clocks run
-- alike, since the delay of a job has moved from one to the other.

local Rig = require "spec.services.rig"
local core = require "raft.core"
local first_library = require "spec.services.first_library"
local helper = require "spec.support.helper"
local null = require("raft").null
local version = require "raft.internal.member.upgrade.version"

local unpack = rawget(table, "unpack") or rawget(_G, "unpack")

local MS = 1000
local STEPS = 700
local WAITERS_MAX = 12
local OPTIONS = { claim = "200ms", keep = { events = 20 } }

local NAMES = { "a", "b", "ab", "a/dead" }
local TTLS = { "100ms", "300ms", "1s", "1h" }
local VALUES = { 1, 0.5, false, "größe", ("v"):rep(300), { 1, { x = "é" } } }
local WAITS = { acquire = true, acquire_slot = true, campaign = true,
  put = true, put_many = true, take = true, take_many = true, permit = true,
  revive = true }

-- ---- calls ------------------------------------------------------------------

local function random_command(random, recall)
  local name, ttl = random:pick(NAMES), random:pick(TTLS)
  local value, count = random:pick(VALUES), random:integer(1, 3)
  local job, other = recall("job", { receipt = 1 }), recall("job", { id = 2 })
  local held = recall("held", { name, 1 })
  local lease, expect = recall("lease", ""), recall("expect", { [name] = 0 })
  local options = { attempts = random:pick { null, 1, 2 },
    delay = random:pick { null, null, "250ms" } }
  return random:pick(random:pick {
    { { "set", name, value }, { "set", name, value, ttl },
      { "set", name, value, { lease = lease } }, { "delete", name },
      { "transact", { ttl = ttl, set = { [name] = value, c = count } } },
      { "transact", { expect = expect, set = { b = value, c = null } } },
      { "delete_prefix", name }, { "lease.grant", ttl },
      { "lease.renew", lease, ttl }, { "lease.revoke", lease } },
    { { "put", name, value }, { "put", name, value, options },
      { "put_many", name, { value, count }, options }, { "take", name, ttl },
      { "take", name, ttl }, { "take_many", name, ttl, count } },
    { { "extend", job.receipt, job.attempt or 1, random:pick { ttl, 0 } },
      { "done", job.receipt }, { "done_many", { job.receipt, other.id } },
      { "revive", name }, { "revive", name, { job = job.receipt } },
      { "purge", name, random:pick { {}, { limit = 1 }, { state = "free" } } },
      { "set_max_length", name, random:pick { null, 2, 9 } } },
    { { "acquire", name, value, ttl }, { "campaign", name, value, ttl },
      { "acquire_slot", name, value, ttl, count },
      { "renew", held[1], held[2], ttl }, { "release", held[1], held[2] },
      { "reaffirm", held[1], held[2], ttl }, { "resign", held[1], held[2] },
      { "claim_period", name, value, "1s", "id" .. count },
      { "forget_period", name },
      { "permit", name .. ttl, random:pick { 1, 2, 70 }, ttl } },
  })
end

local function random_query(random, recall)
  local name, lease = random:pick(NAMES), recall("lease", "")
  return random:pick { { "get", name }, { "list", "" }, { "list", name },
    { "events", "changes", recall("position", "0-0") },
    { "mirror", "a", recall("cursor", null) }, { "lease.lives", lease },
    { "lease.get", lease }, { "lease.list" }, { "counts", name }, { "queues" },
    { "jobs", name }, { "job", recall("job", { id = 1 }).id },
    { "holder", name }, { "leader", name }, { "locks" } }
end

-- Most jobs are taken in bursts with one ttl, so that they share timers.
local function queue_command(random, recall)
  local name = random:pick { "a", "a", "a", "b", "a/dead" }
  local ttl = random:pick { "100ms", "100ms", "100ms", "300ms", 0 }
  local job, other = recall("job", { receipt = 1 }), recall("job", { id = 2 })
  local options = { attempts = random:pick { null, 1, 2 },
    delay = random:pick { null, null, null, "250ms" } }
  if random:one_in(12) then
    return random:pick { { "revive", name }, { "take", 1, ttl },
      { "take", name, "soon" }, { "put", name, 1, { attempts = "many" } },
      { "purge", name, random:pick { {}, { limit = 2 }, { state = "taken" } } },
      { "set_max_length", name, random:pick { null, 5, 40 } } }
  end
  return random:pick { { "put", name, 1, options },
    { "put_many", name, { 1, 2, 3, 4, 5 }, options },
    { "take", name, ttl }, { "take", name, ttl },
    { "take_many", name, ttl, random:pick { 2, 5, 70 } },
    { "extend", job.receipt, job.attempt or 1, ttl }, { "done", job.receipt },
    { "done_many", { job.receipt, other.id } } }
end

local function queue_query(random)
  return random:pick { { "queues" }, { "jobs", "a" }, { "jobs", "a/dead" } }
end

-- Returns what later calls can use of an answer: its kind, and a value.
local function lesson_of(call, answer)
  local verb = call[1]
  if verb == "take" or verb == "take_many" then
    return "job", answer[1] or answer
  elseif verb == "acquire" or verb == "acquire_slot" or verb == "campaign" then
    return "held", { call[2], answer }
  elseif verb == "lease.grant" then
    return "lease", answer
  elseif verb == "set" then
    return "expect", { [call[2]] = answer }
  elseif verb == "list" or verb == "events" then
    return "position", answer.position
  elseif verb == "mirror" then
    return "cursor", answer.cursor
  end
end

-- ---- three machines ---------------------------------------------------------

local Run = {}
Run.__index = Run

function Run.new(seed, succeeded, old_code)
  old_code.options = OPTIONS
  local function old_rig()
    return Rig.of(assert(core.machine_open({ machine = "raft.services" },
      version.encode(old_code), 1)))
  end
  local random = helper.random(seed)
  local self = setmetatable({ seed = seed, random = random,
    succeeded = succeeded, known = {}, waiters = {}, old = old_rig(),
    upgraded = old_rig(),
    new = assert(Rig.new("raft.services", OPTIONS)) }, Run)
  function self.recall(kind, default)
    local list = self.known[kind]
    return list and list[math.max(1, #list - random:integer(0, 3))] or default
  end
  return self
end

-- Returns the answer on which all three agree.
function Run:agree(call, act)
  local wanted = { act(self.old) }
  for _, name in ipairs { "new", "upgraded" } do
    local got = { act(self[name]) }
    if version.encode(got[1]) ~= version.encode(wanted[1])
       or got[2] ~= wanted[2] then
      assert.same({ call, wanted }, { call, got },
        ("seed %d, entry %d, the %s one"):format(self.seed, self.old.index,
          name))
    end
  end
  return wanted[1]
end

function Run:learn(call, answer)
  if answer then
    local kind, value = lesson_of(call, answer)
    if value then
      self.known[kind] = self.known[kind] or {}
      table.insert(self.known[kind], value)
    end
    self.succeeded[call[1]] = true
  end
end

function Run:propose(command)
  return self:agree(command, function(rig)
    return rig:apply { command = command }
  end)
end

function Run:query(query)
  return self:agree(query, function(rig) return rig:ask(unpack(query)) end)
end

function Run:try(waiter)
  local answer = self:propose { "line.try", waiter.command, waiter.ticket }
  if answer and waiter.ticket and not answer.ticket then
    self.succeeded["a wait"] = true
  end
  waiter.ticket = answer and answer.ticket
  self:learn(waiter.command, answer and answer.result)
end

-- Some waiters leave, and some are too slow for their turn.
function Run:serve_waiters()
  local left = {}
  for _, waiter in ipairs(self.waiters) do
    if self.random:one_in(20) then
      self:propose { "line.leave", waiter.ticket }
      waiter.ticket = nil
    elseif self:query { "line.turn", waiter.ticket }
       and not self.random:one_in(3) then
      self:try(waiter)
    end
    if waiter.ticket then
      table.insert(left, waiter)
    end
  end
  self.waiters = left
end

function Run:pass(us)
  self:agree({ "tick", us }, function(rig)
    local _, failure = rig:pass(us)
    return rig.next_tick, failure
  end)
end

-- The lines for permits have other names in 2.0, so their waiters would get one
-- needless turn after the upgrade.
function Run:upgrade()
  for _, waiter in ipairs(self.waiters) do
    if waiter.command[1] == "permit" then
      self:propose { "line.leave", waiter.ticket }
    end
  end
  for _, rig in ipairs { self.old, self.new, self.upgraded } do
    rig.index = rig.index + 1
  end
  local rig = self.upgraded
  assert(rig.machine:prepare { code = self.new.machine:code(), number = 2,
    index = rig.index, time = rig.time })
  assert(rig.machine:switch())
end

function Run:step(make_command, make_query)
  local random = self.random
  local kind = random:integer(1, 12)
  if kind == 1 then
    self:pass(random:integer(0, 30) * 10 * MS)
  elseif kind == 2 then
    self:serve_waiters()
  elseif kind <= 5 then
    local query = make_query(random, self.recall)
    self:learn(query, self:query(query))
  else
    local waiter = { command = make_command(random, self.recall) }
    if WAITS[waiter.command[1]] and #self.waiters < WAITERS_MAX
       and random:boolean() then
      self:try(waiter)
      if waiter.ticket then
        table.insert(self.waiters, waiter)
      end
    else
      self:learn(waiter.command, self:propose(waiter.command))
    end
  end
end

-- Unlike Run:pass, it starts the new timers only at its end.
function Run:tick(us)
  self:agree({ "tick", us }, function(rig)
    rig.time = rig.time + us
    local _, failure = rig:apply { elapsed = us }
    return { rig.next_tick or false, rig:ask "queues" }, failure
  end)
end

function Run:restart()
  local rig = assert(Rig.new("raft.services", OPTIONS))
  assert(rig:restore(self.new))
  self.new.machine:close()
  self.new = rig
end

-- Returns the set of calls that have succeeded.
local function compare(release, take_step)
  local succeeded = {}
  local old_code = first_library.read_code(release, "services")
  for seed in helper.seeds(helper.full and 40 or 5) do
    local run = Run.new(seed, succeeded, old_code)
    local upgrade_at = run.random:integer(STEPS / 4, STEPS * 3 / 4)
    for step = 1, STEPS do
      take_step(run)
      if step == upgrade_at then
        run:upgrade()
      end
    end
    for _, rig in ipairs { run.old, run.new, run.upgraded } do
      rig.machine:close()
    end
  end
  return succeeded
end

describe("the queue", function()
  it("answers as that of 2.0, also after an upgrade #slow", function()
    local succeeded = compare("2.0.0", function(run)
      if run.random:one_in(200) then
        run:restart()
      elseif run.random:one_in(10) then
        run:tick(run.random:pick { 0, 1, 50 * MS, 100 * MS - 1 })
      end
      run:step(queue_command, queue_query)
    end)
    for verb in ("take take_many extend done purge revive"):gmatch "%S+" do
      assert(succeeded[verb], verb .. " has never succeeded")
    end
    assert(succeeded["a wait"])
  end)
end)

describe("the built-in services", function()
  it("answer as those of 1.10, also after an upgrade #slow", function()
    local succeeded = compare("1.10.0", function(run)
      run:step(random_command, random_query)
    end)
    for verb in ([[set transact delete delete_prefix lease.renew lease.revoke
      put_many take_many extend done purge revive renew release reaffirm resign
      acquire_slot claim_period forget_period permit events mirror job
      lease.get]]):gmatch "%S+" do
      assert(succeeded[verb], verb .. " has never succeeded")
    end
    assert(succeeded["a wait"])
  end)
end)
