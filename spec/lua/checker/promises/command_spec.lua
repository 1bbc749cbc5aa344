-- SPDX-License-Identifier: MIT
--
-- luaraft check --promises.

local command_line = require "spec.support.command_line"
local json = require "raft.internal.support.json"
local toy = require "spec.lua.checker.promises.toy"

local ALL = "no-lost-writes,monotonic-reads,read-your-writes,replicas-agree"

describe("luaraft check --promises", function ()
  local path

  before_each(function ()
    path = os.tmpname()
  end)

  after_each(function ()
    os.remove(path)
  end)

  local function run(promises, ...)
    local code, out, err = command_line.run { "check", path, "--promises",
      promises, ... }
    return code, out .. err
  end

  -- Writes rows { f, input, type, output } in the form of Jepsen.
  local function write(rows)
    local file = assert(io.open(path, "w"))
    for _, row in ipairs(rows) do
      file:write(("{:process 0, :type :invoke, :f :%s, :value %s}\n"
        .. "{:process 0, :type :%s, :f :%s, :value %s}\n"):format(row[1],
        row[2], row[3], row[1], row[4] or row[2]))
    end
    file:close()
  end

  it("judges the files of a run, in both forms", function ()
    for _, form in ipairs { "jsonl", "edn" } do
      assert(toy.run("set", "none", 1, 300):write(path, form))
      assert.equal(1, (command_line.run { "check", path }))
      local code, out = run(ALL)
      assert.equal(0, code, out)
      assert.matches(": kept %(set, %d+ operations%)\n  no%-lost%-writes: kept:"
        .. " 0 of %d+ .*replicas%-agree: kept: the members differ in 0", out)
      assert(toy.run("set", "goes_back", 1, 300):write(path, form))
      code, out = run(ALL, "--json")
      local _, line = json.decode(out)
      assert.same({ 1, "broken", "kept", "broken" }, { code, line.verdict,
        line.promises[1].verdict, line.promises[2].verdict })
    end
  end)

  it("takes the last read of a foreign history as the final one", function ()
    write { { "add", "1", "ok" }, { "add", "2", "ok" }, { "add", "3", "info" },
      { "read", "nil", "ok", "#{}" }, { "read", "nil", "ok", "#{2}" } }
    local code, out = run "no-lost-writes"
    assert.equal(1, code)
    assert.matches("1 of 2 acknowledged writes is lost\n\n  add 1 (process 0,"
      .. " line 1) was acknowledged, but is missing at read (process 0, line"
      .. " 9).", out, 1, true)
    assert.equal(3, (run "replicas-agree"))
  end)

  it("accepts duplicates from a queue, and Jepsen's drain", function ()
    local rows = { { "enqueue", "1", "ok" }, { "enqueue", "2", "ok" },
      { "dequeue", "nil", "ok", "1" }, { "drain", "nil", "ok", "[2 1]" } }
    write(rows)
    assert.equal(0, (run "at-least-once"))
    rows[4][4] = "[1]"
    write(rows)
    assert.equal(1, (run "at-least-once"))
    rows[4] = nil
    write(rows)
    assert.equal(3, (run "at-least-once"))
  end)

  it("asks each of several workloads what it can promise", function ()
    local rows = { { "set.add", "1", "ok" }, { "set.read", "nil", "ok", "[]" },
      { "set.read", "nil", "ok", "[1]" }, { "queue.enqueue", "1", "ok" },
      { "queue.dequeue", "nil", "ok", "1" }, { "queue.dequeue", "nil", "ok" },
      { "cas_register.write", "1", "ok" },
      { "cas_register.read", "nil", "ok", "1" } }
    write(rows)
    local code, out = run "no-lost-writes,at-least-once"
    assert.matches("set: kept.*queue: kept.*cas_register: linearizable", out)
    assert.equal(0, code)
    assert.equal(2, (run "no-lost-writes,at-most-once"))
  end)

  it("prints no control characters of a file", function ()
    write { { "add", "1", "ok" } }
    local file = assert(io.open(path, "a"))
    file:write '{:process 0, :type :invoke, :f "\27[2J", :value 1}\n'
    file:close()
    assert.matches(': "\\u001b[2J" 1 (process 0, line 3): expected add or read,'
      .. " in the model counter", select(2, run "no-lost-writes"), 1, true)
  end)

  it("refuses what it cannot judge", function ()
    write { { "write", "1", "ok" }, { "write", "1", "ok" } }
    for _, row in ipairs {
      { "monotonic-reads", "expected each value to be written once" },
      { "durable", "promises that a register can make %(no%-lost%-writes, " },
      { ",", "%-%-promises: expected" },
      { "no-lost-writes", "line 1%): expected add or read", "--model", "set" },
      { "no-lost-writes", "counter or queue, got mutex", "--model", "mutex" },
      { "no-lost-writes", "neither %-%-initial", "--initial", "1" },
    } do
      local code, out = run(row[1], row[3], row[4])
      assert.equal(2, code)
      assert.matches(row[2], out)
    end
  end)
end)
