-- SPDX-License-Identifier: MIT
--
-- The checks of promises agree with their definitions, accept a correct toy
-- service, find broken ones, and pass no history that shows nothing.

local helper = require "spec.support.helper"
local history = require "raft.history"
local naive = require "spec.lua.checker.promises.naive"
local promises = require "raft.internal.checker.promises"
local toy = require "spec.lua.checker.promises.toy"

local SEEDS = helper.full and 1000 or 40
local FLAWS = { ["no-lost-writes"] = "forgets", ["at-least-once"] = "forgets",
  ["monotonic-reads"] = "goes_back", ["read-your-writes"] = "lags",
  ["replicas-agree"] = "diverges" }

local function check(h, model, promise)
  return assert(promises.check(h.operations, model, { promise }))
end

local function describe_promise(model, promise)
  it(promise .. " of a " .. model, function ()
    local seen = {}
    for _, flaw in ipairs { "none", FLAWS[promise], "forgets" } do
      for seed in helper.seeds(SEEDS) do
        local h = toy.run(model, flaw, seed, 10 + seed % 40 * 5)
        local verdict = check(h, model, promise).verdict
        assert.equal(naive[promise](h.operations, model), verdict == "broken",
          ("%s, seed %d"):format(flaw, seed))
        seen[flaw .. " " .. verdict] = true
      end
    end
    assert.is_true(seen["none kept"])
    assert.is_nil(seen["none broken"])
    assert.is_true(seen[FLAWS[promise] .. " broken"])
    assert.matches("^no%-invented%-values: ",
      check(toy.run(model, "invents", 1, 200), model, promise).text)
  end)
end

describe("promises, on a toy service:", function ()
  for _, model in ipairs { "set", "append", "register", "counter" } do
    for _, promise in ipairs { "no-lost-writes", "monotonic-reads",
        "read-your-writes", "replicas-agree" } do
      describe_promise(model, promise)
    end
  end
  describe_promise("queue", "at-least-once")
end)

-- Makes a history from rows { process, f, input, output, outcome, reason }.
local function history_of(rows)
  local h = history.new()
  for _, row in ipairs(rows) do
    local number = h:invoke(row[1], row[2], "k", row[3])
    if row[5] then
      h[row[5]](h, number, nil, row[6])
    else
      h:ok(number, row[4])
    end
  end
  return h
end

local function judged(model, promise, rows)
  local result = check(history_of(rows), model, promise)
  return ("%s: %s"):format(result.verdict, result.promises[1].text),
    result.counterexample and result.counterexample.text
end

local ADD = { 1, "add", 7 }

local function final(member, output)
  return { "final-" .. member, "read", nil, output }
end

describe("promises give no verdict", function ()
  local FAILED = { "final-3", "read", nil, nil, "fail", "timeout" }
  local REFUSED = { "final-3", "read", nil, nil, "fail", "not_leader" }
  local ONE, TWO = final(1, { 7 }), final(2, { 7 })
  for _, row in ipairs {
    { "no-lost-writes", "no final read follows", ADD, { 1, "read", nil, {} } },
    { "no-lost-writes", "no final read follows", final(1, {}), ADD },
    { "no-lost-writes", "no final read of member 3", ADD, ONE, FAILED },
    { "no-lost-writes", "no write was ack", { 1, "add", 7, nil, "info" }, ONE },
    { "replicas-agree", "fewer than two", ADD, { "final", "read", nil, { 7 } },
      ONE },
    { "replicas-agree", "read of member 3", ADD, ONE, TWO, FAILED },
    { "replicas-agree", "read of member 3", ADD, ONE, TWO, REFUSED },
    { "replicas-agree", "read of member 3", final(3, {}), ADD, ONE, TWO },
    { "replicas-agree", "shows an ack", ADD, final(1, {}), final(2, {}) },
    { "monotonic-reads", "no client", { 1, "read" }, { 1, "read" }, ADD, ONE,
      ONE },
    { "read-your-writes", "no client", ADD, { 2, "read", nil, { 7 } } },
  } do
    it(row[1] .. ": " .. row[2], function ()
      local promise, text = table.remove(row, 1), table.remove(row, 1)
      assert.matches("^unknown: .*" .. text, (judged("set", promise, row)))
    end)
  end

  it("on a queue that was not emptied, or delivered nothing", function ()
    local one, two = { 1, "enqueue", 1 }, { 1, "enqueue", 2 }
    assert.matches("^unknown: no final read", (judged("queue", "at-least-once",
      { one, two, { "final", "dequeue" }, { "final-2", "dequeue", nil, 1 } })))
    assert.matches("^unknown: .* may have taken 1$", (judged("queue",
      "at-least-once", { one, { 1, "dequeue", nil, nil, "info" },
        { "final", "dequeue" } })))
  end)

  it("on a queue that may have lost most of its elements", function ()
    local silent = { 2, "dequeue", nil, nil, "info" }
    local rows = { { 1, "enqueue", 1 }, { 1, "enqueue", 2 }, silent, silent,
      { "final", "dequeue", nil, 1 }, { "final", "dequeue" } }
    assert.matches("^kept", (judged("queue", "at-least-once", rows)))
    table.insert(rows, 1, { 1, "enqueue", 3 })
    assert.matches("^unknown", (judged("queue", "at-least-once", rows)))
  end)

  it("but one on lost writes, although a follower refuses reads", function ()
    assert.equal("kept: 0 of 1 acknowledged writes are lost",
      (judged("set", "no-lost-writes", { ADD, ONE, REFUSED })))
  end)
end)

describe("promises explain", function ()
  it("a write that one member lacks", function ()
    local rows = { ADD, final(1, { 7 }), final(2, {}) }
    assert.same({ "broken: 1 of 1 acknowledged writes is lost", 'add 7 (key'
      .. ' "k", process 1) was acknowledged, but is missing at read (key "k",'
      .. ' process "final-2").\nAnother member still has 1 of them.' },
      { judged("set", "no-lost-writes", rows) })
    assert.same({ "broken: the members differ in 1 of 1 keys", 'In the end, for'
      .. ' key "k", member 1 has the element 7, which member 2 lacks.' },
      { judged("set", "replicas-agree", rows) })
    rows[4] = final(2, { 7 }) -- only a member's last read counts
    assert.matches("^kept", (judged("set", "replicas-agree", rows)))
  end)

  it("lists in different orders, which are equal as sets", function ()
    local function rows(f)
      return { { 1, f, 1 }, { 1, f, 2 }, final(1, { 1, 2 }),
        final(2, { 2, 1 }) }
    end
    assert.matches("member 1 returned [1,2], but member 2 returned [2,1].",
      select(2, judged("append", "replicas-agree", rows "append")), 1, true)
    assert.matches("^kept", (judged("set", "replicas-agree", rows "add")))
  end)

  it("a value that returns after it was replaced", function ()
    local h = history.new()
    h:invoke(2, "write", nil, "a")
    h:invoke(3, "write", nil, "b")
    for _, value in ipairs { "a", "b", "a" } do
      h:ok(h:invoke(1, "read"), value)
    end
    assert.equal("A client made read (process 1), and then read (process 1).\n"
      .. 'The second returned "a", which is older than "b".',
      check(h, "register", "monotonic-reads").counterexample.text)
  end)
end)

describe("the work to check promises", function ()
  it("grows no faster than the history #once", function ()
    local function instructions(model, steps)
      local operations = toy.run(model, "forgets", 1, steps).operations
      local count = 0
      debug.sethook(function ()
        count = count + 1
      end, "", 100)
      promises.check(operations, model, model == "queue" and { "at-least-once" }
        or { "no-lost-writes", "monotonic-reads", "read-your-writes",
             "replicas-agree" })
      debug.sethook()
      return count
    end
    for _, model in ipairs { "register", "counter", "queue" } do
      assert.is_true(instructions(model, 8000) < 12 * instructions(model, 1000))
    end
  end)
end)
