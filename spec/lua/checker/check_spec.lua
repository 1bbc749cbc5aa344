-- SPDX-License-Identifier: MIT
--
-- check_spec.lua - tests history:check, which decides whether a history of
-- client operations is linearizable. If it is not, the check returns a
-- counterexample: a small part of the history that shows the violation.

local check_report = require "raft.check_report"
local history = require "raft.history"

-- Builds a history of sequential operations. Each row lists an operation's
-- name, argument and result.
local function one_by_one(model, rows)
  local h = history.new { model = model }
  for _, row in ipairs(rows) do
    h:ok(h:invoke(1, row[1], row.key, row[2]), row[3])
  end
  return h
end

local BANK = {
  init = function ()
    return { a = 10, b = 0 }
  end,
  step = function (state, input, output)
    if input.f == "read" then
      return output.value.a == state.a and output.value.b == state.b, state
    end
    local move = input.value
    state[move.from] = state[move.from] - move.amount
    state[move.to] = state[move.to] + move.amount
    return true, state
  end,
  looks = { read = true },
}

describe("history:check", function ()
  it("searches a queue with many timed-out enqueues", function ()
    local function verdict(last)
      local h = history.new { model = "queue" }
      for i = 1, 12 do
        h:invoke(100 + i, "enqueue", nil, 100 + i)
        h:invoke(200 + i, "dequeue")
      end
      h:invoke(300, "enqueue", nil, 101) -- a repeated element needs a search
      for i = 1, 11, 2 do
        local a, b = h:invoke(1, "enqueue", nil, i),
          h:invoke(2, "enqueue", nil, i + 1)
        h:ok(a)
        h:ok(b)
      end
      for _, value in ipairs { 2, 1, 4, 3, 6, 5, 8, 7, 10, 9, 12, 11, last } do
        h:ok(h:invoke(1, "dequeue"), value)
      end
      return h:check { states = 200000, counterexample = false }.verdict
    end
    assert.equal("linearizable", verdict(105))
    assert.not_equal("linearizable", verdict(11))
  end)

  it("uses a custom model", function ()
    local move = { from = "a", to = "b", amount = 3 }
    assert.equal("linearizable", one_by_one(BANK, { { "transfer", move },
      { "read", nil, { a = 7, b = 3 } } }):check().verdict)
    local result = one_by_one(BANK, { { "transfer", move },
      { "read", nil, { a = 7, b = 0 } } }):check()
    assert.equal("not", result.verdict)
    assert.same({ { f = "read", number = 2 } }, {
      { f = result.counterexample.blocked.f,
        number = result.counterexample.blocked.number } })
  end)

  it("lets a transfer of unknown outcome have happened, or not", function ()
    for _, seen in ipairs { { a = 7, b = 3 }, { a = 10, b = 0 } } do
      local h = history.new { model = BANK }
      h:info(h:invoke(1, "transfer", nil, { from = "a", to = "b",
        amount = 3 }))
      h:ok(h:invoke(2, "read"), seen)
      assert.equal("linearizable", h:check().verdict)
    end
  end)

  it("judges each key alone, and one bad key is enough", function ()
    local h = one_by_one("register", { { "write", 1, key = "x" },
      { "read", nil, nil, key = "y" }, { "read", nil, 1, key = "x" } })
    assert.equal("linearizable", h:check().verdict)
    h:ok(h:invoke(1, "read", "y"), 1)
    local result = h:check()
    assert.same({ "not", "y" }, { result.verdict, result.key })
  end)

  it("treats two equal lists as the same key", function ()
    assert.equal("linearizable", one_by_one("register", {
      { "write", 1, key = { "a", 1 } }, { "read", nil, nil, key = { "a", 2 } },
      { "read", nil, 1, key = { "a", 1 } } }):check().verdict)
  end)

  -- The write of 1 ends at 20 ms, the write of 2 lasts from 30 to 40 ms, and
  -- the read begins at 100 ms.
  it("lets a read return an old value within its allowed age", function ()
    local h = history.new { model = "register" }
    h:ok(h:invoke(1, "write", nil, 1, 10000), nil, 20000)
    h:ok(h:invoke(1, "write", nil, 2, 30000), nil, 40000)
    local read = h:invoke(2, "read", nil, nil, 100000)
    h:ok(read, 1, 110000)
    for age, verdict in pairs { [0] = "not", [59999] = "not",
      [60000] = "linearizable", [90001] = "linearizable" } do
      h:allow_age(read, age)
      assert.equal(verdict, h:check().verdict, age)
      assert.equal(verdict, h:check { partition = false }.verdict, age)
    end
    local at_its_end = history.new { model = "register" }
    local write = at_its_end:invoke(1, "write", nil, 1, 105000)
    read = at_its_end:invoke(2, "read", nil, nil, 110000)
    at_its_end:ok(write, nil, 120000)
    at_its_end:ok(read, 1, 130000)
    at_its_end:allow_age(read, 50000)
    assert.equal("linearizable", at_its_end:check().verdict)
  end)

  it("requires event times if a read has an allowed age", function ()
    local h = history.new { model = "register" }
    h:ok(h:invoke(1, "write", nil, 1, 10000), nil)
    h:allow_age(h:invoke(2, "read", nil, nil, 20000), 5)
    local ok, message = pcall(h.check, h)
    assert.is_false(ok)
    assert.matches("operation 1 (process 1, write): expected a time of each"
      .. " event, where reads have an age, got none", message, 1, true)
  end)

  it("begins with the state that is given", function ()
    local h = history.new { model = "register", initial = 5 }
    h:ok(h:invoke(1, "read"), 5)
    assert.equal("linearizable", h:check().verdict)
    h.initial = 6
    assert.equal("not", h:check().verdict)
  end)

  it("refuses operations and values that the model does not know", function ()
    for _, row in ipairs {
      { "register", { "add", 1 }, "expected one of get, put, read, write of"
        .. ' model register, got the string "add"' },
      { "kv", { "put", 7 }, "expected a string, got the number 7" },
      { "counter", { "add", 0.5 }, "expected an integer, got the number"
        .. " 0.5" },
      { "cas-register", { "cas", 1 }, "expected { old, new }, got the number"
        .. " 1" },
      { "register", { "read", key = print }, "operation 1 (process 1, read):"
        .. " key: a function cannot be encoded" },
      { "set", { "read", nil, 1 }, "expected a list, got the number 1" },
      { "set", { "read", nil, { a = 1 } }, "expected a list, got a map, or a"
        .. " list with holes" },
    } do
      local ok, message = pcall(function ()
        one_by_one(row[1], { row[2] }):check()
      end)
      assert.is_false(ok)
      assert.truthy(message:find(row[3], 1, true), message)
    end
  end)
end)

describe("history:check", function ()
  it("takes the names of workloads for models", function ()
    local rows = { { "write", 1 }, { "cas", { 1, 2 }, false } }
    assert.equal("not", one_by_one("cas_register", rows):check().verdict)
    assert.equal("not", one_by_one("cas-register", rows):check().verdict)
  end)

  it("answers true, false, or nil for unknown", function ()
    local h = one_by_one("register", { { "write", 1 }, { "read", nil, 1 } })
    assert.is_true(h:check().linearizable)
    assert.is_nil(h:check { states = 1 }.linearizable)
    h:ok(h:invoke(1, "read"), 2)
    assert.is_false(h:check().linearizable)
  end)

  it("accepts false as the state of a model", function ()
    local lock = {
      init = function () return false end, -- whether the lock is held
      step = function (held, input)
        return input.f == "release" or not held, input.f == "acquire"
      end,
    }
    local rows = { { "release" }, { "acquire" } }
    assert.equal("linearizable", one_by_one(lock, rows):check().verdict)
    rows[3] = { "acquire" }
    local result = one_by_one(lock, rows):check()
    assert.equal("not", result.verdict)
    assert.is_false(result.counterexample.order[1].state)
  end)
end)

describe("a counterexample", function ()
  -- Checks a history with one stale read among many irrelevant operations.
  local function stale()
    local h = history.new { model = "register" }
    for i = 1, 20 do
      h:ok(h:invoke(1, "write", nil, i))
      h:ok(h:invoke(2, "read"), i)
    end
    h:ok(h:invoke(2, "read"), 7)
    for i = 21, 40 do
      h:ok(h:invoke(1, "write", nil, i))
    end
    return h:check()
  end

  it("has only the relevant operations of the shortest failing prefix",
      function ()
    local found = stale().counterexample
    -- The stale read of 7 needs at most two other operations to show that 7 had
    -- been overwritten.
    assert.is_true(#found.operations <= 3)
    assert.equal(41, found.blocked.number)
    assert.equal(41 - #found.operations, found.others)
    assert.equal(41, found.operations[#found.operations].number)
  end)

  it("is still not linearizable on its own", function ()
    local found = stale().counterexample
    local h = history.new { model = "register" }
    for _, one in ipairs(found.operations) do
      h:ok(h:invoke(1, one.f, nil, one.input), one.output)
    end
    assert.equal("not", h:check().verdict)
  end)

  it("keeps a write that could explain a read", function ()
    -- The counterexample keeps the write of 1, to show that the value read is
    -- stale and not invented.
    local found = one_by_one("register", { { "write", 1 }, { "write", 2 },
      { "read", nil, 1 } }):check().counterexample
    local kept = {}
    for i, one in ipairs(found.operations) do
      kept[i] = one.f .. tostring(one.input or one.output)
    end
    assert.same({ "write1", "write2", "read1" }, kept)
    -- found.order, the longest partial linearization, has both writes.
    assert.same({ 2, 2 }, { #found.order, found.state })
  end)

  it("omits reads when every write matters, and prints its last part",
    function ()
      local h = history.new { model = {
        init = function () return 0 end,
        step = function (state, input, output)
          if input.f == "read" then
            return output.value == state, state
          end
          return true, state + input.value
        end,
        looks = { read = true },
      } }
      for i = 1, 40 do
        h:ok(h:invoke(1, "add", nil, 2 ^ i))
        h:ok(h:invoke(1, "read"), 2 ^ (i + 1) - 2)
      end
      h:ok(h:invoke(1, "read"), 2 ^ 41 - 4)
      local result = h:check { states = 200 }
      local looks = 0
      for _, one in ipairs(result.counterexample.operations) do
        looks = looks + (one.f == "read" and 1 or 0)
      end
      assert.equal(1, looks)
      local text = check_report.text(result)
      local before = text:match "time %->\n  … (%d+) before\n"
      assert.equal(#result.counterexample.operations - 24, tonumber(before))
      assert.equal(24, select(2, text:gsub("|[%-=]*|", "")))
    end)

  it("is printed as a time line", function ()
    local h = history.new { model = "register" }
    local write = h:invoke(1, "write", "x", 1)
    h:ok(h:invoke(2, "read", "x"), 1)
    h:ok(h:invoke(2, "read", "x"), nil)
    h:ok(write)
    assert.equal([[
key "x": no order of 2 operations explains what was seen:

  process  operation    time ->
  2        read -> 1    |--|
  2        read -> nil        |==|

1 other operation is left out: whether and when it took effect does not matter.

The longest order that explains what was seen:
  process 1: write 1, then the state is 1
  process 2: read -> 1, then the state is 1
  process 2: read -> nil: cannot come next, nor after any other order]],
      check_report.text(h:check()))
  end)

  it("shows a write's result if it differs from the argument", function ()
    local h = history.new { model = {
      init = function ()
        return 0
      end,
      step = function (owner, input, output)
        local can = owner == 0 or owner == input.value
        return output.value == can, can and input.value or owner
      end,
    } }
    for process = 1, 2 do
      h:ok(h:invoke(process, "lock", nil, process), true)
    end
    assert.matches("2 +lock 2 %-> true +|=", check_report.text(h:check()))
  end)
end)

describe("the counter model", function()
  it("shows negative and large states exactly", function()
    local counter = require("raft.internal.checker.models").counter
    for _, value in ipairs { 0, 200, -5, -256, 2 ^ 53 - 1, 1 - 2 ^ 53 } do
      assert.equal(value, counter.shown(counter.initial(value)))
    end
  end)
end)
