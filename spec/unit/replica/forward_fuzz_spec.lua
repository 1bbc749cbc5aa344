-- SPDX-License-Identifier: MIT
--
-- Changes the messages FORWARD at random, while clients write through a
-- follower. The checksums stay valid, as those of a member with a bug would.

local Forwarding = require "spec.support.forwarding"
local canonical = require "spec.support.canonical"
local forwarded = require "spec.support.forwarded"
local harness = require "spec.support.harness"
local helper = require "spec.support.helper"
local probe = require "raft.probe"

local pack, split = canonical.encode, forwarded.split
local MS = 1000

-- Positions in the body of a message (core/wire/forward.h).
local TERM, FLAGS, OFFSET, RECEIVED, BYTES = 2, 3, 6, 7, 8

local function post(made, group, from, to, fields)
  made:post(from, to, forwarded.message(group, from, to, fields))
end

-- ---- changes ----------------------------------------------------------------

local function random_body(random, follower)
  local id = random:integer(0, 3)
  return random:pick {
    pack { 0, id, "propose", { "fuzzed" } },
    pack { 0, id, "propose", { "fuzzed", 5, 1, 1 } },
    pack { 0, id, "propose", {} },
    pack { 0, id, "open_session", {} },
    pack { 0, id, "close_session", { 5 } },
    pack { 0, id, "query", { "count", "linear", { wait_us = 900 * MS } } },
    pack { 0, id, "transfer", { follower } },
    pack { 0, id, "snapshot", {} },
    pack { 0, id, "drain", {} },
    pack { 2, "forward", {} },
    "\148\1" .. pack(id) .. "\192" .. pack "result",
    "\148\1" .. pack(id) .. pack { random:integer(0, 60), "error" } .. "\192",
    pack { id, random:integer(0, 3) }, -- the params of "cancel"
    "", random:bytes(1, 8),
  }
end

local function random_record(random, follower)
  return forwarded.record { kind = random:pick { 0, 0, 0, 1, 1, 2, 3, 4, 5 },
    may_pass = random:boolean(), connection = random:integer(0, 4),
    id = random:integer(0, 4), time_ms = random:pick { 0, 1, 100, 2 ^ 32 - 1 },
    name = random:pick { "", "ann", "\0", ("n"):rep(63) },
    body = random_body(random, follower) }
end

local CHANGES = {
  function (random, fields, follower)
    fields[BYTES] = fields[BYTES] .. table.concat(random:list(1, 6, function ()
      return random_record(random, follower)
    end))
  end,
  function (random, fields)
    local bytes = fields[BYTES]
    local at = random:integer(0, #bytes)
    fields[BYTES] = bytes:sub(1, at) .. random:bytes(0, 1) .. bytes:sub(at + 2)
  end,
  function (random, fields)
    fields[FLAGS] = pack(random:integer(0, 63))
  end,
  function (random, fields)
    fields[random:integer(OFFSET, RECEIVED)] = pack(random:integer(0, 400))
  end,
  function (random, fields)
    fields[random:integer(TERM, RECEIVED)] = random:pick { "\0", "\1",
      pack(2 ^ 53 - 1), "\207" .. ("\255"):rep(8) }
  end,
}

-- Delivers the held messages. Some are changed, repeated or sent elsewhere.
local function relay(made, random, follower, seen)
  for from, to, bytes in made.take_forward, made do
    local envelope = split(probe.message_params(bytes))
    local group, fields = envelope[2]:byte(), split(envelope[5])
    if random:one_in(4) then
      CHANGES[random:one_in(2) and 1 or random:integer(2, #CHANGES)](random,
        fields, follower)
    end
    post(made, group, from, to, fields)
    table.insert(seen, fields)
    if random:one_in(10) then
      local sender = random:integer(1, 3)
      local receiver = (sender + random:integer(0, 1)) % 3 + 1
      post(made, group, sender, receiver, random:pick(seen))
    end
  end
  made:settle()
end

-- ---- a run ------------------------------------------------------------------

local function count_answers(made, answered, totals)
  for _, answer in ipairs(harness.answers(made)) do
    if answer.id then
      local call = answer.connection .. ":" .. answer.id
      assert(not answered[call], "answered twice")
      answered[call] = true
      totals[answer.code or "ok"] = true
    end
  end
end

local function run(cluster, random, totals)
  local made, leader, follower = cluster.made, cluster.leader, cluster.follower
  local clients, seen, answered = {}, {}, {}
  made:hold_forwards(true)
  for _ = 1, 40 do
    local at = random:integer(1, 3)
    clients[at] = clients[at] or cluster:connect "ann"
    clients[at]:send("propose", { random:pick { "real", "big one" } })
    if random:one_in(8) then
      made:hang_up(follower, clients[at].connection)
      clients[at] = nil
    end
    made:hold_machine(leader, random:one_in(3))
    for _ = 1, random:integer(0, 3) do
      relay(made, random, follower, seen)
    end
    made:run(random:pick { 1, 1, 1, 20, 300 } * MS)
    count_answers(made, answered, totals)
  end
  made:hold_forwards(false)
  made:hold_machine(leader, false)
  made:kill(follower)
  made:start(follower)
  made:run(2000 * MS)
end

describe("replica: random messages FORWARD", function ()
  it("stop no member, reach no admin method, and leak nothing", function ()
    local totals = {}
    helper.check(40, function (random)
      local cluster = Forwarding.new()
      local made, leader = cluster.made, cluster.leader
      local term = made:status(leader).term
      run(cluster, random, totals)
      assert.equal(term, made:status(leader).term)
      assert.same({}, harness.snapshots(made, leader))
      assert.is_number(cluster:connect():apply "last".result)
      for _, command in ipairs(made:applied(leader)) do
        totals[command.command] = true
      end
      for id = 1, 3 do
        assert.equal("up", (made:state(id)))
        made:free(id)
        assert.equal(0, (select(2, made:memory(id))))
      end
    end)
    for _, outcome in ipairs { "ok", "unknown", pack "real", pack "fuzzed" } do
      assert.is_true(totals[outcome], outcome)
    end
  end)
end)
