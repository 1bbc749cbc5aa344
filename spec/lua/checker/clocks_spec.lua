-- SPDX-License-Identifier: MIT
--
-- clocks_spec.lua - compares verdicts under coarse clocks with brute force, and
-- tests times that go back a little.

local check = require "raft.check"
local check_report = require "raft.check_report"
local checkers = require "raft.internal.checker.checkers"
local clocks = require "spec.support.clocks"
local command_line = require "spec.support.command_line"
local helper = require "spec.support.helper"
local history = require "raft.history"
local json = require "raft.internal.support.json"
local naive = require "spec.support.naive_check"
local ties = require "raft.internal.checker.ties"
local whole_file = require "spec.support.whole_file"

local function witnesses_of(operations, result)
  local list = {}
  for i, one in ipairs(result.counterexample.operations) do
    list[i] = operations[one.number]
  end
  return list
end

describe("a coarse clock", function ()
  for name, o in pairs {
    ["repeated values"] = { model = "register", values = 2 },
    ["unique values on two keys"] = { model = "register", keys = 2 },
    ["compare-and-set"] = { model = "cas-register", values = 2 },
    ["a counter"] = { model = "counter", values = 2 },
    ["a list"] = { model = "append", values = 2 },
    ["a queue"] = { model = "queue", values = 2 },
    ["a queue of unique values"] = { model = "queue" },
    ["a model in Lua"] = { model = "counter", values = 2, is_own = true },
  } do
    it("gives the verdicts of brute force #slow for " .. name, function ()
      local seeds, passed = helper.full and 600 or 100, 0
      for seed = 1, seeds do
        o.seed, o.clients, o.each, o.skew = seed, 3, 3, 200
        o.tick, o.has_errors = 100 * (1 + seed % 5), seed % 2 == 0
        local operations = clocks.run(o)
        local result = clocks.read(operations):check { partition = seed % 7 > 0,
          model = o.is_own and naive.as_user_model(o.model) or o.model }
        assert.equal(clocks.has_order(operations, o.model), result.linearizable,
          seed)
        assert(seed % 7 == 0 or not result.is_coarse, seed)
        if result.linearizable then
          passed = passed + 1
        elseif result.counterexample.is_unordered then
          assert.is_false(
            clocks.has_order(witnesses_of(operations, result), o.model), seed)
        end
      end
      assert(passed > seeds / 10 and passed < seeds * 0.9, passed)
    end)
  end

  -- Each process writes its own key, and then misses the other's write.
  local function crossed()
    local list = {}
    for process = 1, 2 do
      table.insert(list, { process = process, f = "write", key = process,
        input = 7, call = 1, finish = 2, outcome = "ok" })
      table.insert(list, { process = process, f = "read", key = 3 - process,
        call = 2, finish = 3, outcome = "ok" })
    end
    return list
  end

  it("hides no cycle across keys with unique values", function ()
    local text = check_report.text(clocks.read(crossed()):check())
    assert.matches("^no order of 4 operations.*key 2: write 7", text)
    local result = clocks.read(crossed()):check { counterexample = false }
    assert.same({ "not" }, { result.verdict, result.counterexample })
  end)

  it("is named if a repeated value may hide such a cycle", function ()
    local list = crossed()
    list[5] = { process = 3, f = "write", key = 1, input = 7, call = 8,
      finish = 9, outcome = "ok" }
    local result = clocks.read(list):check()
    assert.same({ true, true }, { result.linearizable, result.is_coarse })
  end)

  it("allows a write of the initial value", function ()
    local list = crossed()
    list[1].input = nil
    list[5] = { process = 3, f = "read", key = 2, call = 2, finish = 3,
      outcome = "ok" }
    list[2].output = 7
    assert.is_true(clocks.read(list):check().linearizable)
  end)

  it("keeps each process's order for sets and promises", function ()
    for process = 1, 2 do
      local list = crossed()
      list[1].f, list[3].f = "add", "add"
      list[2].key, list[2].output = 1, { 7 }
      list[4].key, list[4].output = 2, { 7 }
      list[2 * process].output = {}
      local h = clocks.read(list)
      assert.equal("not", h:check { model = "set" }.verdict)
      assert.equal("broken", checkers.promises.check(h, { model = "set",
        promises = { "no-lost-writes" }, is_foreign = true }).verdict)
    end
  end)

  it("lets a stale read miss its own process's write", function ()
    local list = crossed()
    list[2].key, list[2].age, list[4].key, list[4].age = 1, 0, 2, 0
    list[5] = { process = 3, f = "read", key = 1, call = 2, finish = 3,
      outcome = "ok" }
    assert.is_true(clocks.read(list):check().linearizable)
  end)
end)

describe("50 clients on one register", function ()
  for _, tick in ipairs { 1, 200 } do
    it("are decided with a tick of " .. tick, function ()
      local list = clocks.run { seed = 1, clients = 50, each = 12, tick = tick }
      assert.is_true(clocks.read(list):check { states = 200000 }.linearizable)
      local early = 1
      while list[early].f ~= "write" do
        early = early + 1
      end
      local last = list[#list]
      last.f, last.input, last.output = "read", nil, list[early].input
      local result = clocks.read(list):check { states = 200000 }
      assert.same({ "not", 1 }, { result.verdict, result.key })
      local made = result.counterexample
      assert.equal("read", made.blocked.f)
      assert.equal(assert(made.state), made.order[#made.order].state)
      assert.matches("no order of %d operations", check_report.text(result))
      assert.is_false(clocks.has_order(witnesses_of(list, result), "register"))
    end)
  end
end)

describe("times that go back a little", function ()
  local path
  before_each(function () path = os.tmpname() end)
  after_each(function () os.remove(path) end)

  -- The file has a read before the write of 1. By the times it comes after.
  local function write(seen, indexes, prefix)
    local lines = {}
    for i, row in ipairs { { 1, "read", 30 }, { 1, "read", 40, seen },
      { 2, "write", 10, 1 }, { 2, "write", 20, 1 },
      { 3, "read", 90000 }, { 3, "read", 90001, 1 } } do
      lines[i] = json.encode { process = row[1], f = (prefix or "") .. row[2],
        type = i % 2 == 1 and "invoke" or "ok", time = row[3], value = row[4],
        index = indexes and indexes[i] }
    end
    whole_file.write(path, table.concat(lines, "\n"))
  end

  -- Returns the exit codes without a flag, by time and by file, and stderr.
  local function codes(flag)
    local code, _, err = command_line.run { "check", path, flag }
    return code .. command_line.run { "check", path, "--order=time", flag }
      .. command_line.run { "check", path, "--order=file", flag } .. err
  end

  it("decide nothing if only the times pass", function ()
    for _, prefix in ipairs { "", "register." } do
      write(1, nil, prefix)
      assert.matches("^301.*but not by its times", codes())
    end
    write(2)
    assert.equal("111", codes())
  end)

  it("decide nothing if only the file's order passes", function ()
    write(nil)
    assert.matches("^310.*fails by its times.*%-%-order time", codes())
    local result = history.read(path):check()
    assert.same({ "unknown", "orders" },
      { result.verdict, result.reason, result.linearizable })
  end)

  it("say if the orders disagree, with or without --strict", function ()
    for seen, expected in pairs { [1] = "^301", [false] = "^310" } do
      write(seen or nil)
      assert.matches(expected, codes "--strict")
      assert.matches("^[^\n]*: inconclusive .* disagree\n$",
        (select(2, command_line.run { "check", path })))
      assert.matches('"orders_disagree":true',
        (select(2, command_line.run { "check", path, "--json" })))
    end
    write(2)
    assert.equal("111", codes "--strict")
  end)

  it("decide nothing about transactions either", function ()
    local lines, flag = {}, "--isolation=strict-serializable"
    local append, read = { "append", "x", 1 }, { "r", "x", { 1 } }
    for i, row in ipairs { { 1, 30, read }, { 1, 40, read }, { 2, 10, append },
      { 2, 20, append }, { 3, 90000, read }, { 3, 90001, read } } do
      lines[i] = json.encode { process = row[1], f = "txn", time = row[2],
        type = i % 2 == 1 and "invoke" or "ok", value = { row[3] } }
    end
    whole_file.write(path, table.concat(lines, "\n"))
    assert.matches("^301", codes(flag))
    assert.matches(": inconclusive .* disagree\n$",
      (select(2, command_line.run { "check", path, flag })))
  end)

  it("are sorted without a table for each operation", function ()
    write(2)
    local h = history.read(path)
    assert.equal("not", h:check().verdict)
    assert.is_nil(rawget(h, "operations"))
  end)

  it("give no verdict if the memory is too small to sort", function ()
    write(1)
    local result = ties.decide(history.read(path),
      function () return { verdict = "not" } end, { bytes = 100 })
    assert.equal("unknown", result.verdict)
    assert.matches("is inconclusive by its times", result.warning)
  end)

  -- On each key, 6 processes enqueue twice within one tick. That is easy in the
  -- order of the file, and hard in that of the times.
  local function crowded(keys, last)
    local h = history.new { model = "queue" }
    for key = 1, keys do
      for value = 1, 12 do
        h:ok(h:invoke(value % 6, "enqueue", key, value, 2 * key), nil, 2 * key)
      end
      for value = 1, 12 do
        h:ok(h:invoke(7, "dequeue", key, nil, 2 * key + 1),
          key * value < keys * 12 and value or last, 2 * key + 1)
      end
    end
    h.has_two_orders = true
    return h
  end

  it("are first searched where the file's order has failed", function ()
    for _, last in ipairs { 13, 1 } do
      local result = crowded(5, last):check { states = 20000 }
      assert.same({ "not", 5 }, { result.verdict, result.key })
      assert.is_true(result.states < 20000)
      assert.matches("dequeue %-> " .. last .. ": cannot come next",
        check_report.text(result))
    end
  end)

  it("refute a queue that breaks only the order of a process", function ()
    local h = crowded(1, 12)
    h:operation(13).output = 7 -- process 1 has enqueued 1 before 7
    h:operation(19).output = 1
    local result = h:check { states = 20000 }
    assert.same({ "not" }, { result.verdict, result.warning })
  end)

  it("get a short search if the file's order passes", function ()
    local progress = 0
    local result = assert(check.try(crowded(3, 12), { partition = true,
      states = 400000, bytes = 2 ^ 30, progress = function (what)
        progress = progress + (what == "states" and 1 or 0)
      end }))
    assert.same({ true }, { result.linearizable, result.orders_disagree })
    assert.matches("is inconclusive by its times", result.warning)
    assert.is_true(progress < 30, progress)
  end)

  -- Concurrent enqueues take effect in the reverse of the file's order. If
  -- 'is_lost', a dequeue without an answer takes an earlier element. The
  -- element 1 is enqueued once more, so that the queue needs a search.
  local function reversed(keys, is_lost, initial)
    local h = history.new { model = "queue", initial = initial }
    for key = 1, keys do
      if is_lost then
        h:ok(h:invoke(9, "enqueue", key, 9, 0), nil, 0)
        h:info(h:invoke(10, "dequeue", key, nil, 1), 1)
      end
      for value = 1, 8 do
        h:ok(h:invoke(value, "enqueue", key, value, 3 * key), nil, 3 * key + 1)
      end
      for value = initial and 9 or 8, 1, -1 do
        h:ok(h:invoke(9, "dequeue", key, nil, 3 * key + 2), value, 3 * key + 2)
      end
      h:ok(h:invoke(9, "enqueue", key, 1, 3 * key + 2), nil, 3 * key + 2)
    end
    h.has_two_orders = true
    return h
  end

  it("get the full limits if the file's order fails #long", function ()
    local result = reversed(4):check()
    assert.same({ "orders", true }, { result.reason, result.orders_disagree })
  end)

  it("fail no correct queue that they leave inconclusive", function ()
    for _, h in ipairs { reversed(1), reversed(1, true),
                         reversed(1, false, { 9 }) } do
      local result = h:check { states = 3000 }
      assert.same({ "unknown", "states" }, { result.verdict, result.reason })
      assert.matches("fails in the order of the file", result.warning)
    end
  end)

  it("are searched to the end for 50 clients in joined files #long", function ()
    local h = history.new { model = "register" }
    for _, one in ipairs(clocks.run { seed = 1, clients = 50, each = 60,
                                      tick = 100 }) do
      h:ok(h:invoke(one.process, one.f, one.key, one.input, one.call),
        one.output, one.finish)
    end
    h.has_two_orders = true
    assert.equal("orders", h:check().reason) -- the times have passed
  end)

  it("get one round if only a warning depends on them", function ()
    local checks = 0
    ties.decide(crowded(1, 12), function (ordered)
      assert.is_falsy(ordered.is_coarse)
      checks = checks + 1
      return { verdict = "kept" }
    end, { needs_rounds = true })
    assert.equal(2, checks)
  end)

  it("never put a completion before its call", function ()
    write(1)
    whole_file.write(path, (whole_file.read(path):gsub(":40", ":5")))
    assert.matches("^301", codes())
  end)

  it("decide what the file's order leaves unknown", function ()
    write(1)
    local h = history.read(path)
    assert.equal("valid", ties.decide(h, function (ordered)
      return { verdict = ordered == h and "unknown" or "valid" }
    end).verdict)
  end)

  it("are sorted for promises", function ()
    local h = history.new { model = "register" }
    h:ok(h:invoke(1, "write", "x", 2, 30), nil, 40)
    h:ok(h:invoke(2, "write", "x", 1, 10), nil, 20)
    h:ok(h:invoke(3, "read", "x", nil, 90000), 2, 90001)
    assert(h:write(path))
    whole_file.write(path, (whole_file.read(path):gsub('"index"', '"id"')))
    assert.matches("^301.*not by its times", codes "--promises=no-lost-writes")
  end)

  it("are sorted for transactions", function ()
    for seen, expected in pairs { [1] = "^301", [false] = "^310" } do
      write(seen or nil)
      whole_file.write(path, (whole_file.read(path):gsub("[^\n]+",
        function (line)
          local _, event = json.decode(line)
          event.value = { { event.f:sub(1, 1), "x", event.value } }
          event.f = "txn"
          return json.encode(event)
        end)))
      assert.matches(expected, codes "--isolation=strict-serializable")
    end
  end)

  it("do not count if an index gives the order", function ()
    write(1, { 0, 1, 2, 5, 6, 7 })
    assert.equal("101", codes())
    write(nil, { 0, 1, 2, 5, 6, 7 })
    assert.equal("010", codes())
    write(1, { 0, 1, 0, 1, 0, 1 })
    assert.matches("^301", codes())
  end)

  it("cannot order events without a time", function ()
    write(1)
    whole_file.write(path, (whole_file.read(path):gsub('"time":30', '"id":3')))
    assert.equal("121", codes())
    assert.equal(2, (command_line.run { "check", path, "--order=index" }))
    assert.error_matches(function () history.read(path, { order = "x" }) end,
      "expected an order, time or file")
  end)
end)
