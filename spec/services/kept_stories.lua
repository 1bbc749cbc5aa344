-- SPDX-License-Identifier: MIT
--
-- kept_stories.lua - what must happen to the states that
-- spec/fixture/services/make.lua has left, whichever library runs them.
--
-- A story gets a rig with the state, and what the clients were told. Waiters
-- act as clients of that commit do.

local assert = require "luassert"

local stories = {}

local MINUTE = 60 * 1000 * 1000
local DECADES = 25001 * 24 * 60 * MINUTE

-- Lets 'minutes' pass, while each waiter tries again when it is its turn. A
-- waiter has its command as [1] and a 'ticket', and at last a 'result'.
local function pass(rig, minutes, waiters)
  for _ = 1, minutes / 5 do
    rig:pass(5 * MINUTE)
    for _, waiter in ipairs(waiters) do
      if waiter.ticket and rig:ask("line.turn", waiter.ticket) then
        local answer = assert(rig:run("line.try", waiter[1], waiter.ticket))
        waiter.ticket, waiter.result = answer.ticket, answer.result
      end
    end
  end
end

local function events(rig, topic)
  local list = {}
  for i, event in ipairs(assert(rig:ask("events", topic, "0-0")).events) do
    list[i] = event.value
  end
  return list
end

-- Replaces or cancels one timer of each kind.
local function change_timers(rig, known)
  assert.is_true(rig:run("renew", "renewed", known.renewed, "5h"))
  assert.is_true(rig:run("release", "released", known.released))
  assert.is_true(rig:run("acquire", "released", "eve", "5h") > known.boss)
  assert.is_true(rig:run("done", known.finished))
  assert.is_true(rig:run("extend", known.extended, 1, "5h"))
  assert(rig:run("set", "rewritten", 4))
end

local function refusal_of(rig, ...)
  return (select(2, rig:run(...)))
end

local function check_store(rig)
  assert.equal(2, rig:ask("get", "passing").value)
  rig:pass(DECADES)
  local changes = {}
  for i, event in ipairs(events(rig, "changes")) do
    changes[i] = event.key .. "=" .. tostring(event.value)
  end
  assert.same({ "lasting=1", "passing=2", "rewritten=3", "rewritten=4",
    "passing=nil" }, changes)
  assert.equal(2, #rig:ask("list").items)
end

function stories.services(rig, known)
  local bob = { { "acquire", "held", "bob", "9h" }, ticket = known.bob }
  local cat = { { "acquire", "held", "cat", "9h" }, ticket = known.cat }
  local dan = { { "acquire", "claimed", "dan", "9h" }, ticket = known.dan }
  local worker = { { "take", "taken", "9h" }, ticket = known.worker }
  local caller = { { "permit", "api", 2, "2h" }, ticket = known.caller }
  local waiters = { cat, bob, dan, worker, caller }
  change_timers(rig, known)
  assert.equal("free job", rig:run("take", "free", "9h").value)
  assert.equal("not_ready", refusal_of(rig, "acquire", "claimed", "eve", "1h"))

  pass(rig, 115, waiters)
  assert.equal("dan", rig:ask("holder", "claimed").owner)
  assert.equal(known.held, rig:ask("holder", "held").token)
  assert.equal(known.boss, rig:ask("leader", "boss").token)
  assert.equal("not_ready", refusal_of(rig, "take", "delayed", "9h"))
  assert.same({}, { worker.result, caller.result })

  pass(rig, 10, waiters)
  assert.equal("bob", rig:ask("holder", "held").owner)
  assert.equal(0, rig:ask("leader", "boss").token)
  assert.equal(known.delayed, rig:run("take", "delayed", "9h").id)
  assert.same({ known.taken, 2 }, { worker.result.id, worker.result.attempt })
  assert.equal(1, caller.result)
  assert.equal(known.renewed, rig:ask("holder", "renewed").token)
  assert.equal("eve", rig:ask("holder", "released").owner)
  assert.equal("not_ready", refusal_of(rig, "take", "finished", "9h"))
  assert.equal("not_ready", refusal_of(rig, "take", "extended", "9h"))

  assert.is_true(rig:run("release", "held", bob.result))
  pass(rig, 180, waiters)
  assert.equal("cat", rig:ask("holder", "held").owner)
  assert.equal(0, rig:ask("holder", "renewed").token)
  assert.equal(known.extended, rig:run("take", "extended", "9h").id)
  check_store(rig)
end

function stories.mail(rig, known)
  local worker = { { "take", "mail", "9h" }, ticket = known.worker }
  assert.same({ plan = "small", bytes = 11, sent = 2 }, rig:run "usage")
  assert.equal("first", rig:ask("receipt", known.taken))
  pass(rig, 115, { worker })
  assert.is_nil(worker.result)
  pass(rig, 10, { worker })
  assert.equal("first", worker.result.value)
  assert.is_true(rig:run("done", known.taken))
  local third = rig:run("send", "third")
  assert.equal(third, rig:run("take", "mail", "9h").id)
  assert.equal("not_ready", refusal_of(rig, "take", "mail", "9h"))
  pass(rig, 120, {})
  assert.equal(known.delayed, rig:run("take", "mail", "9h").id)
  assert.same({ plan = "small", bytes = 16, sent = 3 }, rig:ask "usage")
end

function stories.seats(rig, known)
  local dan = { { "sit", 1, "dan", "9h" }, ticket = known.dan }
  assert.is_true(rig:run("stay", 2))
  pass(rig, 115, { dan })
  assert.is_nil(dan.result)
  pass(rig, 10, { dan })
  rig:pass(DECADES)
  assert.same({ "ann sits", "bob sits", "cat sits", "ann leaves", "cat leaves",
    "dan sits", "dan leaves", "closed" }, events(rig, "door"))
end

return stories
