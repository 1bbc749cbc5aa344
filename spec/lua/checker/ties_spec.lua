-- SPDX-License-Identifier: MIT
--
-- ties_spec.lua - tests merged histories of clients with coarse clocks.

local check = require "raft.check"
local command_line = require "spec.support.command_line"
local helper = require "spec.support.helper"
local history = require "raft.history"
local json = require "raft.internal.support.json"
local random = require "raft.internal.support.random"
local ties = require "raft.internal.checker.ties"
local whole_file = require "spec.support.whole_file"

local STRICT = "strict-serializable"

-- The store holds the count of its writes. A kind spells a write of 'n', or a
-- read that has seen 'n', as its name, input and output.
local function register(prefix)
  return function (is_write, n)
    return prefix .. (is_write and "write" or "read"), is_write and n or nil,
      n > 0 and n or nil
  end
end

local function transaction(is_write, n)
  local list = {}
  for i = 1, n do
    list[i] = i
  end
  local steps = { is_write and { "append", 1, n } or { "r", 1, list } }
  return "txn", steps, steps
end

-- A row is { process, is_write, n, time of the call, time of the completion }.
local function correct_rows(generator)
  local files, running, n = { {}, {}, {} }, {}, 0
  local tick = 1 + generator:number(9)
  for step = 1, 90 do
    local process, time = generator:number(3), math.floor(step / tick)
    local row = running[process]
    if not row then
      running[process] = { process, generator:number(2) == 1, false, time, 99 }
    elseif not row[3] then
      n = n + (row[2] and 1 or 0)
      row[3] = n
      table.insert(files[process], row)
    else
      row[5], running[process] = time, nil
    end
  end
  local rows = {}
  while files[1] do
    for _, row in ipairs(table.remove(files, generator:number(#files))) do
      table.insert(rows, row)
    end
  end
  return rows, n
end

describe("equal times", function ()
  local path
  before_each(function () path = os.tmpname() end)
  after_each(function () os.remove(path) end)

  local function run(kind, rows)
    local lines = {}
    for _, row in ipairs(rows) do
      local f, input, output = kind[1](row[2], row[3])
      table.insert(lines, json.encode { process = row[1], type = "invoke",
        f = f, value = input, time = row[4] })
      table.insert(lines, json.encode { process = row[1], type = "ok", f = f,
        value = output, time = row[5] })
    end
    whole_file.write(path, table.concat(lines, "\n"))
    local code, out, err = command_line.run { "check", path, kind[2],
      kind[3] }
    return code, out .. err
  end

  for name, kind in pairs {
    registers = { register "" },
    workloads = { register "register." },
    promises = { register "", "--promises=read-your-writes,monotonic-reads" },
    transactions = { transaction, "--isolation=" .. STRICT },
  } do
    it("fail only wrong merged histories of " .. name, function ()
      for seed = 1, helper.full and 50 or 8 do
        local rows, n = correct_rows(random.new(seed))
        local code, text = run(kind, rows)
        assert.equal(0, code, seed .. text)
        -- All complete and call at one instant. One misses its own write.
        local writer = seed % 3 + 1
        for process = 1, 3 do
          local is_write = process == writer
          table.insert(rows,
            { process, is_write, is_write and n + 1 or n, 100, 101 })
          table.insert(rows, { process, false, n, 101, 102 })
        end
        code, text = run(kind, rows)
        assert.equal(1, code, seed .. text)
        assert.not_matches("equal times", text)
      end
    end)
  end

  it("need little memory", function ()
    local rows = { { 1, true, 1, 2, 3 } }
    for time = 3, 1000 do
      table.insert(rows, { 2, false, time == 3 and 0 or 1, time, time })
    end
    table.insert(rows, { 3, false, 0, 0, 1 })
    assert.equal(0, (run({ register "", "--limit-memory=1MiB" }, rows)))
    rows[3][3] = 0
    assert.equal(1, (run({ register "", "--limit-memory=1MiB" }, rows)))
  end)

  it("are named if the search reaches a limit", function ()
    local code, text = run({ register "", "--limit-states=1" },
      (correct_rows(random.new(1))))
    assert.equal(3, code, text)
    assert.matches("use a finer clock", text)
  end)

  -- Each process writes, and then reads the other's value.
  local CROSSED = { { 1, true, 1, 1, 2 }, { 1, false, 2, 2, 3 },
    { 2, true, 2, 1, 2 }, { 2, false, 1, 2, 3 } }

  it("keep the order of all processes at once", function ()
    local code, text = run({ register "" }, CROSSED)
    assert.equal(1, code, text)
    assert.matches("no order of 4 operations.*keep their order", text)
  end)

  it("are named if they may have hidden a violation", function ()
    local function set(is_write, n)
      return is_write and "add" or "read", is_write and n or nil,
        n > 0 and { 1, 2 } or {}
    end
    local rows = { CROSSED[1], CROSSED[2], CROSSED[3], CROSSED[4],
      { 3, false, 0, 2, 3 } }
    local code, text = run({ set, "--model=set" }, rows)
    assert.equal(0, code, text)
    assert.matches("can hide a violation", text)
    assert.equal(3, (run({ set, "--model=set", "--strict" }, rows)))
  end)

  it("give no verdict if an early round has none", function ()
    run({ register "" }, CROSSED)
    local verdicts = { "not", "unknown", "linearizable" }
    local result = ties.decide(assert(history.read(path)), function ()
      return { verdict = table.remove(verdicts, 1) }
    end, { needs_rounds = true })
    assert.same({ "unknown", 0 }, { result.verdict, #verdicts })
  end)

  it("keep the initial value and the ages of reads", function ()
    assert.equal(0, (run({ register "", "--initial=7" },
      { { 1, true, 1, 2, 3 }, { 2, false, 7, 3, 4 }, { 3, false, 7, 0, 1 } })))
    whole_file.write(path, whole_file.read(path) .. [[
      {"process":4,"type":"invoke","f":"read","time":8,"age":8}
      {"process":4,"type":"ok","f":"read","value":7,"time":9}]])
    assert.equal(0, (command_line.run { "check", path, "--initial=7" }))
  end)

  it("keep the order of transactions in all processes at once", function ()
    local function own_key(is_write, key)
      local steps = { is_write and { "append", key, 1 } or { "r", key, {} } }
      return "txn", steps, steps
    end
    -- Each process appends, and then misses the other's append.
    local code, text = run({ own_key, "--isolation=" .. STRICT }, {
      { 1, true, 1, 1, 2 }, { 1, false, 2, 2, 3 },
      { 2, true, 2, 1, 2 }, { 2, false, 1, 2, 3 } })
    assert.equal(1, code, text)
    assert.matches("G%-nonadjacent%-realtime", text)
  end)

  it("are concurrent only if the file must be sorted", function ()
    local rows = { { 1, true, 1, 2, 3 }, { 2, false, 0, 3, 4 },
      { 1, false, 1, 5, 6 } }
    local code, text = run({ register "" }, rows)
    assert.equal(1, code)
    assert.matches("have equal times", text)
    rows[2][1] = 1
    assert.not_matches("equal times", (select(2, run({ register "" }, rows))))
    rows[2][1], rows[4] = 2, { 3, false, 0, 1, 2 }
    assert.equal(0, (run({ register "" }, rows)))
    assert.not_matches("realtime", (select(2, run({ transaction }, rows))))
    assert.equal("valid",
      check.transactions(history.read(path), { isolation = STRICT }).verdict)
    rows[2][4] = 4
    assert.equal(1, (run({ register "" }, rows)))
    assert.equal(1, (run({ transaction, "--isolation=" .. STRICT }, rows)))
  end)
end)
