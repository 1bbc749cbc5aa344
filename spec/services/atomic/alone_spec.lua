-- SPDX-License-Identifier: MIT
--
-- raft.services runs without rollback, which nobody can tell from its answers
-- or its state: a twin that has rollback gets the same calls.

local Rig = require "spec.services.rig"
local null = require("raft").null
local random_numbers = require "raft.internal.support.random"
local workshop = require "spec.support.workshop"

local MIB = 1024 * 1024
local CALLS = 1000

local function nested(depth)
  return depth == 0 and 1 or { nested(depth - 1) }
end

local ODD = { null, true, false, -1, 0, 0.5, 2 ^ 52, "", "x", "3", "0s", {},
  { 1, 2 }, { x = 1 }, "52000d", nested(31), nested(32), nested(40),
  ("x"):rep(3000), ("x"):rep(256 * 1024), ("x"):rep(MIB - 90) }

-- Returns a function that makes a call. 'seen' has what earlier answers said.
local function new_generator(random, seen)
  local function pick(list)
    return list[random(#list)]
  end
  -- Now and then, an odd value takes the place of any part of a call.
  local function spoil(value)
    if type(value) ~= "table" or random(8) == 1 then
      return pick(ODD)
    end
    local keys = {}
    for key in pairs(value) do
      keys[#keys + 1] = key
    end
    table.sort(keys)
    local key = keys[1] and pick(keys) or 1
    value[key] = spoil(value[key])
    return value
  end
  return function()
    local name, other = pick { "a", "b", "ab" }, pick { "c", "d", "a/dead" }
    local ttl, value = pick { "1s", "2s", "1h" }, ("v"):rep(200 * random(3))
    local job = seen.job or { receipt = 1, attempt = 1 }
    local lease, delay = seen.lease or "", pick { null, "1s", "52000d" }
    local token, place = seen.token or 1, seen.place or name
    local options = { attempts = random(2), delay = delay }
    local call = pick {
      { "set", name, value }, { "set", name, value, ttl },
      { "set", other, value, { lease = lease } },
      { "transact", { ttl = ttl, set = { [name] = value, [other] = value } } },
      { "transact", { expect = { [other] = 0 }, set = { [name] = null } } },
      { "delete", name }, { "delete_prefix", other },
      { "lease.grant", ttl }, { "lease.renew", lease, ttl },
      { "lease.revoke", lease },
      { "put", name, value, options }, { "put", name, value },
      { "put_many", name, { value, 2 }, options },
      { "take", name, ttl }, { "take_many", name, ttl, 2 },
      { "extend", job.receipt, job.attempt, ttl }, { "done", job.receipt },
      { "done_many", { job.receipt, 2 } }, { "purge", name },
      { "purge", name, { limit = 1 } }, { "revive", name },
      { "set_max_length", name, pick { null, 2, 9 } },
      { "acquire", name, value, ttl }, { "acquire_slot", other, value, ttl, 3 },
      { "renew", place, token, ttl }, { "release", place, token },
      { "campaign", name, value, ttl }, { "resign", place, token },
      { "claim_period", name, value, ttl, other }, { "forget_period", name },
      { "permit", name, pick { 2, 70 }, ttl },
      { "line.leave", seen.ticket or "" }, { "topics.drop", "changes", 5 },
    }
    if random(4) == 1 then
      call = spoil(call)
    end
    if random(4) == 1 then
      return { "line.try", call, pick { null, seen.ticket } }
    end
    return call
  end
end

local function remember(seen, call, answer)
  if type(answer) == "table" and call[1] == "line.try" then
    seen.ticket = answer.ticket or seen.ticket
    call, answer = call[2], answer.result
  end
  if not answer then
    return
  elseif call[1] == "take" then
    seen.job = answer
  elseif call[1] == "lease.grant" then
    seen.lease = answer
  elseif call[1]:find "^acquire" or call[1] == "campaign" then
    seen.place, seen.token = call[2], answer
  end
end

describe("raft.services without rollback", function()
  local function twins(options)
    return assert(Rig.new("raft.services", options)),
      Rig.of(assert(workshop.open('return (require "raft.services")',
        { options = options })))
  end

  local function compare(seed, options)
    local numbers, seen, codes = random_numbers.new(seed), {}, {}
    local function random(bound)
      return numbers:number(bound)
    end
    local generate, alone, twin = new_generator(random, seen), twins(options)
    local function apply(entry)
      local answer, code = alone:apply(entry)
      local label = "entry " .. alone.index .. ": "
        .. tostring(type(entry.command) == "table" and entry.command[1])
      local twins_answer, twins_code = twin:apply(entry)
      if code == "full" and entry.full and twins_code then
        twins_code = code -- the twin judges the room last
      end
      assert.same({ twins_answer, twins_code }, { answer, code }, label)
      assert(assert(twin.machine:view "state") == alone.machine:view "state",
        label)
      codes[code or "ok"] = true
      return answer
    end
    for i = 1, CALLS do
      local is_full = i > CALLS / 2 and random(3) == 1 or nil
      local us = random(10) == 1 and 700000 or 1
      alone.time, twin.time = alone.time + us, twin.time + us
      if random(12) == 1 then
        apply { elapsed = 700000, full = is_full }
      else
        local call = generate()
        if is_full and type(call) == "table" and call[1] == "line.try" then
          call[3] = nil -- only the twin denies it the room that a waiter frees
        end
        remember(seen, call, apply { command = call, full = is_full })
      end
    end
    return codes
  end

  it("equals its twin with the default limits #long", function()
    local codes = compare(1)
    assert(codes.ok and codes.invalid and codes.full and codes.not_ready)
  end)

  it("equals its twin at low limits", function()
    local codes = compare(2, { bytes = 12000, timers = 4, waiters = 3,
      keep = { events = 5 } })
    assert(codes.too_large and codes.too_many_timers and codes.changed)
  end)

  it("refuses a command that would read too much", function()
    local rig, set, expect = assert(Rig.new "raft.services"), {}, {}
    local value = ("x"):rep(250 * 1024)
    for i = 1, 270 do
      set["k" .. i], expect["k" .. i] = 1, rig:run("set", "k" .. i, value)
    end
    assert.same({ nil, "too_large" }, { rig:run("transact", { set = set }) })
    assert.same({ nil, "too_large" },
      { rig:run("transact", { expect = expect }) })
    assert.equal(expect.k1, rig:ask("get", "k1").revision)
  end)
end)
