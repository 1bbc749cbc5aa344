-- SPDX-License-Identifier: MIT
--
-- Tests that luaraft check gives a verdict only on a history that it has
-- understood and that has tested something, and that it names lost elements.

local command_line = require "spec.support.command_line"
local helper = require "spec.support.helper"
local history = require "raft.history"
local whole_file = require "spec.support.whole_file"

local function check(text, ...)
  local path = os.tmpname()
  whole_file.write(path, text)
  local code, out, err = command_line.run { "check", path, ... }
  os.remove(path)
  return code, ((out .. err):gsub(path:gsub("%p", "%%%0"), "FILE"))
end

-- Each row has an operation's name, the further fields of its call and of its
-- end, and the type of its end.
local function lines(rows)
  local text, form = {}, '{"process":1,"type":"%s","f":"%s"%s}\n'
  for i, row in ipairs(rows) do
    text[i] = form:format("invoke", row[1], row[2] and "," .. row[2] or "")
      .. form:format(row[4] or "ok", row[1], row[3] and "," .. row[3] or "")
  end
  return table.concat(text)
end

local function expect(code, part, text)
  local got, out = check(text)
  assert.matches(part, out, 1, true)
  assert.equal(code, got, out)
end

describe("luaraft check: a faulty recorder", function()
  local APPEND, READ = '["append",1,5]', '["r",1,[5]]'

  local function txn(invoked, completed)
    return check(lines { { "txn", '"value":[' .. invoked .. "]",
      '"value":[' .. completed .. "]" } }, "--isolation", "serializable")
  end

  it("may not drop a step from a completion", function()
    local both = APPEND .. "," .. READ
    for _, rest in ipairs { APPEND, READ, '["append",1,6],["r",1,[6]]' } do
      local code, out = txn(both, rest)
      assert.equal(2, code)
      assert.matches("FILE:%d: expected the completion to repeat the step", out)
    end
    assert.equal(0, (txn(both, both)))
    assert.equal(0, (txn("", both)))
  end)

  it("is noticed if it reads only other keys", function()
    local steps = APPEND .. ',["r","1",[]]'
    assert.equal(3, (txn(steps, steps)))
    expect(3, "no key was both written and read", lines {
      { "write", '"key":1,"value":1' }, { "read", '"key":2' } })
  end)

  it("is noticed if one kind always fails, but not in an outage", function()
    local good = lines { { "write", '"value":1' },
      { "read", nil, '"value":1' } }
    local lost = lines { { "cas", '"value":[2,3]', nil, "info" } }
    local unequal = lines { { "cas", '"value":[2,3]', nil, "fail" } }
    expect(3, "no cas succeeded (20 tried)", (good .. lost):rep(20))
    for _, text in ipairs { good .. lost:rep(30), (good .. unequal):rep(30) } do
      assert.matches("^FILE: linearizable[^\n]*\n$", (select(2, check(text))))
    end
  end)
end)

describe("luaraft check: unknown fields", function()
  it("are refused in place of the value", function()
    for _, name in ipairs { "val", "Value", "wert" } do
      local field = '"' .. name .. '":'
      expect(2, 'FILE:1: expected the field "value", got "' .. name, lines {
        { "write", field .. 1 }, { "write", field .. 2 },
        { "read", field .. "null", field .. 1 } })
    end
  end)

  it("are refused in a part of the history", function()
    expect(2, 'FILE:5: expected the field "value", got "wert"', lines {
      { "write", '"value":1' }, { "read", nil, '"value":1' },
      { "write", '"wert":2' }, { "read", nil, '"value":1' } })
    expect(2, 'FILE:4: expected the field "value", got "result"', lines {
      { "write", '"value":1', '"value":1,"result":"done"' },
      { "read", nil, '"value":null,"result":1' } })
  end)

  it("are refused in place of the key", function()
    expect(2, 'FILE:1: expected the field "key", got "k"', lines {
      { "write", '"k":"a","value":1' }, { "read", '"k":"b"' } })
  end)

  it("do no harm elsewhere", function()
    local more = '"node":"n1","register":"x","site":3'
    expect(0, "FILE: linearizable", lines { { "read", more, '"took":5' },
      { "write", more .. ',"value":1', '"took":6' },
      { "read", more, '"value":1,"took":7' } })
  end)

  it("are listed beside a counterexample", function()
    expect(1, "these fields were ignored: shard\n", lines {
      { "write", '"shard":1,"value":1' }, { "read", '"shard":2' } })
  end)
end)

describe("luaraft check: fields at the end of an operation", function()
  it("give it its key and its value", function()
    expect(0, "FILE: linearizable", lines {
      { "write", nil, '"key":"a","value":1' }, { "read", nil, '"key":"b"' },
      { "read", nil, '"key":"a","value":1' } })
  end)

  it("must not name another key", function()
    expect(2, "FILE:2: expected the key of the call in line 1",
      lines { { "read", '"key":"a"', '"key":"b"' } })
  end)
end)

describe("luaraft check: lines", function()
  it("names the one that is cut short", function()
    local whole = lines { { "read" } }
    for _, cut in ipairs { '{"process":1,', '{"process":1,"value":', "{",
                           '{"process":1,"value":[1,', '{"process":1,"ty' } do
      expect(2, "FILE:3: ", whole .. cut .. "\n" .. whole)
      expect(2, "FILE:3: ", whole .. cut .. "\r\n")
    end
    expect(2, "FILE:1: ", "{:process 1 :value [1\n{:process 1}\n{:process 1}\n")
    expect(2, "FILE:3: ", '{\n "process":1,\n "type" "ok"\n}\n')
  end)

  it("skips none of a log because its process has a name", function()
    expect(1, "not linearizable", table.concat({ "",
      "1\t:invoke\t:write\t1", "1\t:ok\t:write\t1", "c2\t:invoke\t:read\tnil",
      "c2\t:ok\t:read\t5" }, "\nINFO jepsen.util - "))
  end)
end)

describe("luaraft check: a history that tests nothing", function()
  it("is refused in one line if it has no operations", function()
    for _, text in ipairs { "{:process :nemesis :type :info :f :start}", "[]" }
    do
      assert.same({ 2, "luaraft check: FILE: expected operations of clients,"
        .. " got none\n" }, { check(text) })
    end
  end)

  it("has no verdict", function()
    expect(3, "no operation succeeded",
      lines { { "write", '"value":1', nil, "fail" } })
    expect(3, "no read succeeded",
      lines { { "write", '"value":1' }, { "read", nil, nil, "info" } })
    expect(3, 'no operation has a "value"', lines { { "write" }, { "read" } })
  end)

  it("has no verdict without a write and a read that could see it", function()
    expect(3, "there are no reads", lines { { "write", '"value":1' } })
    expect(3, "no write was acknowledged",
      lines { { "write", '"value":1', nil, "fail" }, { "read" } })
  end)
end)

describe("luaraft check: a set", function()
  it("names the lost element without a search", function()
    local rows, seen = {}, { "5000" }
    for i = 1, 2000 do
      rows[i] = { "add", '"value":' .. i }
      seen[#seen + 1] = i ~= 1000 and i or nil
    end
    rows[2001] = { "read", nil, '"value":[' .. table.concat(seen, ",") .. "]" }
    expect(1, "lost: 1000\n  unexpected: 5000\n", lines(rows))
    rows[2001][3] = rows[2001][3]:gsub("5000,", "")
    local code, out = check(lines(rows), "--limit-states", "1")
    assert.equal(1, code)
    assert.matches("lost: 1000\n.*add 1000 .*line 1999\n.*line 4001\n", out)
  end)

  it("gets the verdict of the search on random histories", function()
    local seen = { linearizable = 0, ["not"] = 0 }
    helper.check(1500, function(random)
      local h = history.new { model = "set",
        initial = random:one_in(5) and { 1 } or nil }
      local running, called = {}, h.initial and 1 or 0
      for process = 1, 8 do
        local adds = random:boolean()
        called = called + (adds and not random:one_in(4) and 1 or 0)
        running[#running + 1] = h:invoke(process, adds and "add" or "read",
          nil, adds and called or nil)
        while #running > 0 and random:one_in(2) do
          local list = {}
          for i = 1, called - random:integer(0, 1) do
            list[#list + 1] = not random:one_in(12) and i or nil
          end
          h:ok(table.remove(running, random:integer(1, #running)), list)
        end
      end
      local verdict = h:check { counterexample = false }.verdict
      assert.equal(h:check { partition = false, counterexample = false }
        .verdict, verdict)
      seen[verdict] = seen[verdict] + 1
    end)
    assert.is_true(seen.linearizable > 100 and seen["not"] > 100)
  end)
end)
