-- SPDX-License-Identifier: MIT
--
-- jepsen_spec.lua - runs luaraft check on histories in Jepsen's format,
-- EDN. Tests which model (such as a register) the command chooses for a
-- history, and which verdict it gives.

local command_line = require "spec.support.command_line"
local history = require "raft.history"
local whole_file = require "spec.support.whole_file"

-- Runs luaraft check on a history given as text. Returns the exit code and the
-- first line of the output.
local function check(text, ...)
  local path = os.tmpname()
  whole_file.write(path, text)
  local code, out, err = command_line.run { "check", path, ... }
  os.remove(path)
  local line = (out == "" and err or out):match("^[^\n]*")
  return code, (line:gsub(path:gsub("%p", "%%%0"), "FILE"))
end

-- Builds an EDN history of sequential operations. Each row lists an operation's
-- name, argument and result. The row's field 'type' sets an outcome other than
-- "ok", such as "info".
local function edn_of(rows)
  local lines = {}
  for i, row in ipairs(rows) do
    local key = row.key and ", :key " .. row.key or ""
    lines[#lines + 1] = ("{:type :invoke, :f :%s, :value %s, :process %d%s}")
      :format(row[1], row[2], i, key)
    lines[#lines + 1] = ("{:type :%s, :f :%s, :value %s, :process %d}")
      :format(row.type or "ok", row[1], row[3] or row[2], i)
  end
  return table.concat(lines, "\n")
end

local function move(from, to, amount)
  return ("{:from %d, :to %d, :amount %d}"):format(from, to, amount)
end

local function expect(code, start, text, ...)
  local got, line = check(text, ...)
  assert.same({ code, start }, { got, line:sub(1, #start) }, text)
end

describe("a bank of Jepsen", function ()
  local GOOD, BAD = "FILE: linearizable (bank,", "FILE: not linearizable (bank,"

  it("has the accounts and balances that the first read shows", function ()
    for seen, start in pairs { ["{0 45, 1 5}"] = GOOD, ["{0 50, 1 5}"] = BAD,
      ["{0 45, 1 4}"] = BAD, ["{0 45}"] = BAD, ["{0 45, 1 5, 2 0}"] = GOOD } do
      expect(start == GOOD and 0 or 1, start, edn_of {
        { "read", "nil", "{0 50, 1 0}" }, { "transfer", move(0, 1, 5) },
        { "read", "nil", seen } })
    end
  end)

  it("may begin with transfers, also of unknown outcome", function ()
    for seen, start in pairs { ["{1 13, 2 7}"] = GOOD, ["{1 8, 2 12}"] = GOOD,
      ["{1 9, 2 11}"] = BAD } do
      expect(start == GOOD and 0 or 1, start, edn_of {
        { "transfer", move(2, 1, 3) }, { "transfer", move(2, 1, 5),
          type = "info" }, { "read", "nil", "{1 13, 2 7}" },
        { "read", "nil", seen == "{1 13, 2 7}" and seen
          or seen == "{1 8, 2 12}" and "{1 18, 2 2}" or seen } })
    end
  end)

  it("has balances in a map or a list, from account 0 or 1", function ()
    for _, row in ipairs { { "[10 10]", "[7 13]", 0, 1 },
      { "[10 10]", "[7 13]", 1, 2 }, { "{1 10, 2 10}", "{1 7, 2 13}", 1, 2 }
    } do
      expect(0, GOOD, edn_of { { "read", "nil", row[1] },
        { "transfer", move(row[3], row[4], 3) }, { "read", "nil", row[2] } })
    end
    local json = '{"process":1,"type":"invoke","f":"read","value":null}\n'
      .. '{"process":1,"type":"ok","f":"read","value":{"0":9,"1":1}}\n'
    expect(0, GOOD, json .. json)
    expect(1, BAD, json .. json:gsub("9", "8"))
  end)

  it("fails only if neither numbering of a list fits", function ()
    for seen, start in pairs { ["[7 13 10]"] = GOOD, ["[10 7 13]"] = GOOD,
                               ["[7 10 13]"] = BAD } do
      expect(start == GOOD and 0 or 1, start, edn_of {
        { "read", "nil", "[10 10 10]" }, { "transfer", move(1, 2, 3) },
        { "read", "nil", seen } })
    end
  end)

  it("numbers a list from 0 if a transfer names that account", function ()
    expect(1, BAD, edn_of { { "read", "nil", "[10 10 10]" },
      { "transfer", move(0, 1, 20), "false" }, { "transfer", move(1, 2, 3) },
      { "read", "nil", "[7 13 10]" } })
  end)

  it("numbers a list in --initial as it does those of reads", function ()
    local text = edn_of { { "transfer", move(1, 2, 3) },
      { "read", "nil", "{1 2, 2 8}" } }
    assert.equal(0, (check(text, "--initial", "[5,5]")))
    assert.equal(1, (check(text, "--initial", "[6,4]")))
  end)

  it("has any balances, also with keys and transfers as lists", function ()
    expect(0, GOOD, edn_of { { "transfer", "[1 2 30]", key = 1 },
      { "read", "nil", "[70 130]", key = 1 } })
  end)

  it("begins with the balances of --initial", function ()
    local text = edn_of { { "transfer", move(0, 1, 3) },
      { "read", "nil", "{0 7, 1 3}" } }
    assert.equal(0, (check(text, "--initial", '{"0":10}')))
    assert.equal(1, (check(text, "--initial", '{"0":11}')))
    assert.equal(2, (check(text, "--initial", "7")))
  end)

  it("refuses only for lack of money, also before its first read", function ()
    local refusal = { "transfer", move(0, 1, 5), "false" }
    expect(1, BAD, edn_of { refusal, { "read", "nil", "{0 5, 1 0}" } })
    expect(0, GOOD, edn_of { refusal, { "read", "nil", "{0 4, 1 0}" } })
    expect(0, GOOD, edn_of { refusal, { "transfer", move(1, 0, 3) },
      { "read", "nil", "{0 7, 1 0}" } })
    expect(1, BAD, edn_of { refusal, { "transfer", move(0, 1, 5) } })
    expect(1, BAD, edn_of { refusal, { "transfer", move(0, 1, 9), "false" },
      { "read", "nil", "{0 7, 1 0}" } })
    expect(1, BAD, edn_of { { "transfer", move(1, 0, 5) }, refusal })
  end)

  it("may get its balances from a stale read", function ()
    local h = history.new { model = "bank" }
    h:ok(h:invoke(1, "read", nil, nil, 10), { a = 5 }, 20)
    local stale = h:invoke(2, "read", nil, nil, 30)
    h:allow_age(stale, 30)
    h:ok(stale, { a = 6 }, 40)
    assert.equal("not", h:check().verdict)
  end)

  it("lets no account go below zero", function ()
    expect(1, BAD, edn_of { { "read", "nil", "{0 2, 1 0}" },
      { "transfer", move(0, 1, 3) } })
    expect(1, BAD, edn_of { { "transfer", move(0, 1, 3) },
      { "transfer", move(1, 0, 3) }, { "read", "nil", "{0 2, 1 0}" } })
    expect(1, BAD, edn_of { { "read", "nil", "{0 -2, 1 4}" } })
  end)

  it("is refused by line if it has other values", function ()
    expect(2, "luaraft check: FILE:1: operation 1 (process 1, transfer, line"
      .. " 1): expected a transfer { from, to, amount }, got",
      edn_of { { "transfer", "7" } })
    expect(2, "luaraft check: FILE:1: operation 1 (process 1, read, line 1):"
      .. " expected the balances of all accounts, got",
      edn_of { { "read", "nil", "7" }, { "transfer", move(0, 1, 1) } })
  end)
end)

describe("a register of Jepsen", function ()
  it("begins with 0 if 0 is seen before it is written", function ()
    expect(0, "FILE: linearizable (register from 0,", edn_of {
      { "read", "nil", "0" }, { "write", "3" }, { "read", "nil", "3" } })
    expect(0, "FILE: linearizable (cas-register from 0,", edn_of {
      { "cas", "[0 3]" }, { "read", "nil", "3" } })
    -- Without --initial, the checker may assume that a register starts at 0,
    -- but at no other number. Once the 0 is overwritten, a read must not return
    -- it.
    expect(1, "FILE: not linearizable (register from 0,", edn_of {
      { "read", "nil", "0" }, { "write", "3" }, { "read", "nil", "0" } })
    expect(1, "FILE: not linearizable (register,", edn_of {
      { "read", "nil", "nil" }, { "read", "nil", "0" } })
    expect(1, "FILE: not linearizable (register,", edn_of {
      { "read", "nil", "7" } })
    expect(0, "FILE: linearizable (register from 7,", edn_of {
      { "read", "nil", "7" } }, "--initial", "7")
  end)

  it("may count its versions without a key", function ()
    for seen, code in pairs { ["[1 3]"] = 0, ["[2 3]"] = 1 } do
      assert.equal(code, (check(edn_of { { "write", "[nil 3]", "[1 3]" },
        { "read", "[nil nil]", seen } })), seen)
    end
  end)

  it("may count its versions", function ()
    for _, row in ipairs {
      { 0, "[2 4]" }, { 1, "[1 3]" }, { 1, "[3 4]" }, { 1, "[2 3]" } } do
      expect(row[1], row[1] == 0
        and "FILE: linearizable (versioned-register,"
        or "FILE: not linearizable (versioned-register,", edn_of {
          { "write", "[0 [nil 3]]", "[0 [1 3]]" },
          { "cas", "[0 [nil [3 4]]]", "[0 [2 [3 4]]]" },
          { "cas", "[0 [nil [3 5]]]", "[0 [nil [3 5]]], :error"
            .. " :did-not-succeed", type = "fail" },
          { "read", "[0 [nil nil]]", "[0 " .. row[2] .. "]" } })
    end
  end)
end)

describe("a lock of Jepsen", function ()
  it("is held by one process at a time", function ()
    expect(0, "FILE: linearizable (mutex,", edn_of { { "acquire", "nil" },
      { "release", "nil" }, { "acquire", "nil" } })
    expect(1, "FILE: not linearizable (mutex,", edn_of { { "acquire", "nil" },
      { "acquire", "nil" } })
    expect(0, "FILE: linearizable (mutex,", edn_of { { "acquire", "nil" },
      { "acquire", "nil", "false" } })
  end)
end)

describe("transactions over several objects", function ()
  it("are refused unless they work on lists or registers", function ()
    expect(2, "luaraft check: FILE:1: expected operations on one object each,"
      .. ' got transactions ("read"): give --model list-append or',
      edn_of { { "read", "[[:r 0 nil] [:r 1 nil]]" } })
    expect(2, 'luaraft check: FILE:1: expected a step ["w", KEY, ',
      (edn_of { { "txn", "[[:w :x [2]]]" } }:gsub(":f :txn,", "")))
  end)
end)

describe("a model in Lua", function ()
  it("tells the answers false and nil apart", function ()
    local lock = {
      init = function () return false end,
      step = function (held, _, output)
        return output == nil or output.value == (not held or nil), true
      end,
    }
    for _, rows in ipairs { { true, nil }, { false, nil } } do
      local h = history.new { model = lock }
      h:ok(h:invoke(1, "lock"), rows[1])
      h:ok(h:invoke(2, "lock"), rows[2])
      assert.equal(rows[1] and "linearizable" or "not", h:check().verdict)
    end
  end)
end)
