-- SPDX-License-Identifier: MIT
--
-- linear_spec.lua - the checks of queues and sets, which need no search. Their
-- verdicts are compared with the search, which 'partition = false' selects.

local check_report = require "raft.check_report"
local helper = require "spec.support.helper"
local history = require "raft.history"
local naive = require "spec.support.naive_check"

local WORDS = { queue = { "enqueue", "dequeue" }, set = { "add", "read" } }

-- Changes the state as a faulty service might: loses, swaps, repeats or invents
-- an element.
local function spoiled(random, state, written)
  local copy = {}
  for i, element in ipairs(state) do
    copy[i] = element
  end
  local at, fault = random:integer(1, math.max(1, #copy)), random:integer(1, 4)
  if fault == 1 then
    table.insert(copy, 1, random:integer(1, written + 1))
  elseif fault == 2 and copy[1] then
    copy[at], copy[1] = copy[1], copy[at]
  elseif copy[1] then
    table.remove(copy, at)
  end
  return copy
end

-- Records o.count operations of o.clients clients. One in o.unknown has no
-- answer, and after one in o.faults the state is spoiled.
local function draw(random, o)
  local h = history.new { model = o.model, initial = o.initial }
  local step, state = naive.models[o.model].step, o.initial or {}
  local running, written, open = {}, 0, 0
  while h:count() < o.count or open > 0 do
    local client = random:integer(1, o.clients)
    while h:count() >= o.count and not running[client] do
      client = client % o.clients + 1 -- shrinking repeats a choice for ever
    end
    local one = running[client]
    if not one and h:count() < o.count then
      one = { f = random:pick(WORDS[o.model]) }
      if one.f == WORDS[o.model][1] then
        written = written + 1
        one.value = written
      end
      one.number = h:invoke(h:count(), one.f, nil, one.value)
      running[client], open = one, open + 1
    elseif one and not one.has_run then
      local _, after, seen = step(state, one.f, one.value)
      one.has_run, one.seen = true, seen
      one.is_unknown = random:one_in(o.unknown)
      if not (one.is_unknown and random:boolean()) then
        state = after
      end
      if o.faults and random:one_in(o.faults) then
        state = spoiled(random, state, written)
      end
    elseif one then
      if one.is_unknown then
        h:info(one.number)
      else
        h:ok(one.number, one.seen)
      end
      running[client], open = nil, open - 1
    end
  end
  return h
end

-- Returns the operations of a queue's counterexample as a history. All dequeues
-- with an unknown outcome stay, since they could excuse it.
local function part_of(h, counterexample)
  local part = history.new { model = h.model,
    initial = counterexample.first_state }
  local is_shown, numbers = {}, {}
  for _, operation in ipairs(counterexample.operations) do
    is_shown[operation.number] = true
  end
  for _, event in ipairs(h:events()) do
    local number = event.operation
    if event.type == "invoke" and (is_shown[number]
       or event.f == "dequeue" and h:operation(number).outcome == "info") then
      numbers[number] = part:invoke(number, event.f, nil, event.value)
    elseif event.type == "ok" and numbers[number] then
      part:ok(numbers[number], event.value)
    end
  end
  return part
end

describe("a check without a search", function ()
  for _, model in ipairs { "queue", "set" } do
    it("agrees with the search on a " .. model, function ()
      local seen = { linearizable = 0, ["not"] = 0 }
      helper.check(1500, function (random)
        local h = draw(random, { model = model, count = random:integer(2, 14),
          clients = random:integer(1, 5), unknown = random:pick { 3, 6, 100 },
          faults = 5, initial = random:one_in(4) and { 101, 102 } or nil })
        local result = h:check { counterexample = model == "queue" }
        assert(result.states == 0)
        assert.equal(result.verdict,
          h:check { partition = false, counterexample = false }.verdict)
        if result.counterexample then
          assert(not result.counterexample.is_unordered)
          assert.equal("not", part_of(h, result.counterexample)
            :check { partition = false, counterexample = false }.verdict)
        end
        seen[result.verdict] = seen[result.verdict] + 1
      end)
      assert.is_true(math.min(seen.linearizable, seen["not"]) > 40)
    end)
  end

  it("leaves a queue with repeated elements to the search", function ()
    local h = history.new { model = "queue" }
    h:ok(h:invoke(1, "enqueue", nil, 7))
    h:ok(h:invoke(1, "enqueue", nil, 7))
    h:ok(h:invoke(1, "dequeue"), 7)
    h:ok(h:invoke(1, "dequeue"), 7)
    assert.equal("linearizable", h:check().verdict)
  end)

  it("decides a queue with many clients and unknown outcomes", function ()
    local o = { model = "queue", count = 3000, clients = 100, unknown = 5 }
    local result = draw(helper.random(1), o):check { states = 1 }
    assert.equal("linearizable", result.verdict)
    o.faults = 100
    result = draw(helper.random(1), o):check { states = 1 }
    assert.equal("not", result.verdict)
  end)
end)

describe("the counterexample of a queue", function ()
  -- "+1" enqueues 1, "-1" dequeues it, "-" finds nothing, "?" has no answer.
  local function text_of(words)
    local h = history.new { model = "queue" }
    for sign, value in words:gmatch "([-+?])(%d*)" do
      if sign == "+" then
        h:ok(h:invoke(1, "enqueue", nil, tonumber(value)))
      elseif sign == "-" then
        h:ok(h:invoke(1, "dequeue"), tonumber(value))
      else
        h:info(h:invoke(1, "dequeue"))
      end
    end
    return check_report.text(h:check())
  end

  it("says what went wrong, and shows only what matters", function ()
    for words, start in pairs {
      ["+1 -1 -2 +2"] = "2 was dequeued, but had not been enqueued\n"
        .. "no order of 2 ",
      ["+1 +2 -1 -2 -1"] = "1 was dequeued twice\nno order of 3 ",
      ["+1 +2 +3 -1 -3 -2"] = "3 was dequeued while the older 2 was in the"
        .. " queue\nno order of 4 ",
      ["+1 -1 +2 - ?"] = "a dequeue found nothing while 2 was in the queue\n"
        .. "no order of 2 ",
      ["+1 +2 +3 ? -3"] = "3 was dequeued while the older 2 was in the queue,"
        .. " unless a dequeue with an unknown outcome took it. But those"
        .. " dequeues (1) are too few or too late for the elements that were"
        .. " never delivered (2)\nno order of 5 ",
    } do
      assert.equal(start, text_of(words):sub(1, #start))
    end
  end)

  it("blames the right dequeue among many operations", function ()
    local words = {}
    for i = 1, 30 do
      words[i] = "+" .. i
    end
    assert.matches("dequeue %-> 30 +|=*|",
      text_of(table.concat(words) .. ("?"):rep(28) .. "-30 -29"))
  end)

  it("has each element that keeps the queue from being empty", function ()
    local h = history.new { model = "queue" }
    h:ok(h:invoke(1, "enqueue", nil, 1))
    local empty = h:invoke(2, "dequeue")
    h:ok(h:invoke(1, "enqueue", nil, 2))
    h:ok(h:invoke(1, "dequeue"), 1)
    h:ok(empty)
    assert.matches("^a dequeue found nothing while 1 or another was in the"
      .. " queue\nno order of 4 ", check_report.text(h:check()))
  end)
end)
