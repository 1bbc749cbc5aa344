-- SPDX-License-Identifier: MIT
--
-- Tests luaraft check on histories of transactions.

local command_line = require "spec.support.command_line"
local json = require "raft.internal.support.json"
local toy_database = require "spec.lua.checker.transactions.toy_database"

local unpack = rawget(table, "unpack") or rawget(_G, "unpack")

describe("luaraft check, for transactions", function()
  local path

  before_each(function()
    path = os.tmpname()
  end)

  after_each(function()
    os.remove(path)
  end)

  -- Writes transactions that succeed, one after another, as Jepsen does.
  local function write(...)
    local file = assert(io.open(path, "w"))
    for _, steps in ipairs { ... } do
      for _, kind in ipairs { "invoke", "ok" } do
        file:write(("{:process 0, :type :%s, :f :txn, :value %s}\n")
          :format(kind, steps))
      end
    end
    file:close()
  end

  local function expect(code, text, ...)
    local got, out, err = command_line.run { "check", path, ... }
    assert.matches(text, (out .. err):gsub(path:gsub("%p", "%%%0"), "FILE"), 1,
      true)
    assert.equal(code, got)
    return out
  end

  it("judges by the level, and else names the strongest", function()
    write("[[:append :x 1]]", "[[:r :x nil] [:r :y nil]]")
    expect(0, "FILE: serializable (list-append, 2 transactions, ",
      "--model", "list-append", "--isolation", "serializable")
    expect(0, "the last read of their key lacks: 1.", "--isolation",
      "serializable")
    local out = expect(1, "FILE: not strict-serializable: G-single-realtime (",
      "--isolation", "strict-serializable")
    assert.matches('T2 (process 0, committed, line 3): read key "x": []', out,
      1, true)
    expect(3, "the strongest level that held is serializable; the next one"
      .. " forbids G-single-realtime")
    local _, line = json.decode(expect(1, "{", "--json", "--isolation",
      "strict-serializable"))
    assert.same({ "not", false, { "G-single-realtime" }, 2 }, { line.verdict,
      line.valid, line.anomalies, #line.counterexample.examples[1].cycle })
  end)

  it("has snapshot isolation in real time", function()
    write("[[:append :x 1]]", "[[:r :y nil]]", "[[:r :x nil]]")
    expect(0, "FILE: snapshot-iso", "--isolation", "snapshot-isolation")
    expect(1, "G-single-realtime", "--isolation", "strong-snapshot-isolation")
    expect(2, "expected one of", "--isolation", "strong-read-uncommitted")
    local h = require("raft.history").new() -- write skew
    local one = { { "r", "x", {} }, { "append", "y", 1 } }
    local two = { { "r", "y", {} }, { "append", "x", 2 } }
    local first = h:invoke(1, "txn", nil, one)
    h:ok(h:invoke(2, "txn", nil, two), two)
    h:ok(first, one)
    assert(h:write(path))
    expect(0, "FILE: strong-", "--isolation", "strong-snapshot-isolation")
    expect(1, "G2-item", "--isolation", "strong-serializable")
  end)

  it("takes completions alone, unless the level needs time", function()
    local function add(kind, step)
      local file = assert(io.open(path, "a"))
      file:write(("{:process 0 :type :%s :value [%s]}\n"):format(kind, step))
      file:close()
    end
    add("ok", "[:append :a 5]")
    add("ok", "[:r :a [5]]")
    expect(0, "2 transactions", "--isolation", "serializable")
    expect(2, "expected an invoke", "--isolation", "strict-serializable")
    add("fail", "[:append :a 6]")
    add("ok", "[:r :a [5 6]]")
    expect(1, "G1a", "--isolation", "serializable")
    add("invoke", "[:r :a nil]")
    expect(2, "FILE:5: expected a completion", "--isolation", "serializable")
    write "[[:append :a 5]]"
    add("ok", "[:r :a [5]]")
    expect(2, "FILE:3: expected an invoke", "--isolation", "serializable")
  end)

  it("reads both forms of our own files", function()
    local history = toy_database.run { level = "snapshot-isolation", seed = 1,
      count = 200, has_final = true }
    for _, form in ipairs { "edn", "jsonl" } do
      assert(history:write(path, form))
      expect(0, "FILE: snapshot-iso", "--isolation", "snapshot-isolation")
      expect(1, "FILE: not serializable: G2", "--isolation", "serializable")
    end
  end)

  it("finds a lost append in both forms", function()
    local h = require("raft.history").new()
    local append, read = { { "append", 1, 1 } }, { { "r", 1, {} } }
    h:ok(h:invoke(1, "txn", nil, append), append)
    h:ok(h:invoke("final-2", "txn", nil, read), read)
    for _, form in ipairs { "edn", "jsonl" } do
      assert(h:write(path, form))
      expect(1, "not serializable: lost-append", "--isolation", "serializable")
    end
  end)

  it("does not pass a history that has tested nothing", function()
    write "[[:r 1 nil]]"
    expect(3, "nothing was tested", "--isolation", "serializable")
  end)

  it("refuses wrong options", function()
    write "[[:append 1 1]]"
    for text, words in pairs {
      ['did you mean "serializable"?'] = { "--isolation", "serialisable" },
      ["expected one of read-uncommitted, "] = { "--isolation", "high" },
      ["expected --model list-append"] = { "--isolation", "serializable",
        "--model", "set" },
      ["always begin empty"] = { "--model", "list_append", "--initial", "1" },
      ['did you mean "list-append"?'] = { "--model", "listappend" },
    } do
      expect(2, text, unpack(words))
    end
  end)

  it("names the line of what is no transaction on lists", function()
    for steps, text in pairs {
      ["[[:w 1 2]]"] = "expected a step", ["[[:r 1 2]]"] = "expected a step",
      ["[[:append 1 nil]]"] = "expected a step", ["[1 2 3]"] = "expected a",
      ["[[:r 1 [[2]]]]"] = "expected a step",
      ["[[:r nil [2]]]"] = "expected a step",
      ["[[:r 1 {:a 2}]]"] = "expected a step",
      ["{:a 1}"] = "expected a transaction", ["nil"] = "expected a transaction",
      ["[[:append 1 1]]"] = "expected each element to be appended",
    } do
      write("[[:append 1 1]]", steps)
      expect(2, "FILE:3: " .. text, "--isolation", "serializable")
    end
  end)
end)
