-- SPDX-License-Identifier: MIT
--
-- command_spec.lua - tests the output and exit codes of luaraft check.

local command_line = require "spec.support.command_line"
local json = require "raft.internal.support.json"
local whole_file = require "spec.support.whole_file"

local unpack = rawget(table, "unpack") or rawget(_G, "unpack")

describe("luaraft check", function ()
  local FIXTURES = "spec/fixture/histories/"

  local function run(...)
    return command_line.run { "check", ... }
  end

  it("says linearizable, and ends with 0", function ()
    local code, out, err = run(FIXTURES .. "etcd_002.log")
    assert.same({ 0, "" }, { code, err })
    assert.truthy(out:find("etcd_002.log: linearizable (cas-register, ", 1,
      true), out)
  end)

  it("shows a counterexample and exits with 1", function ()
    local code, out = run(FIXTURES .. "etcd_002.log",
      FIXTURES .. "etcd_000.log")
    assert.equal(1, code)
    assert.truthy(out:find("etcd_000.log: not linearizable", 1, true))
    assert.truthy(out:find("The longest order that explains", 1, true))
  end)

  it("ends with 2 for what it cannot read or does not know", function ()
    for _, words in ipairs {
      { "/nowhere" }, { FIXTURES .. "c10-ok.txt", "--model", "register" },
      { FIXTURES .. "c10-ok.txt", "--model", "kx" },
      { FIXTURES .. "c10-ok.txt", "--limit-states", "0" }, {},
    } do
      local code, out, err = run(unpack(words))
      assert.same({ 2, "" }, { code, out })
      assert.equal(1, select(2, err:gsub("\n", "\n")), err)
    end
  end)

  it("names file and line of what does not fit the model", function ()
    local _, _, err = run(FIXTURES .. "c10-ok.txt", "--model", "set")
    assert.truthy(err:find("c10-ok.txt:1: ", 1, true), err)
  end)

  it("says that the model was guessed when operations do not fit it",
      function ()
    local path = os.tmpname()
    local file = assert(io.open(path, "w"))
    file:write '{"process":1,"type":"invoke","f":"lock"}\n'
    file:close()
    local code, _, err = run(path)
    os.remove(path)
    assert.equal(2, code)
    assert.truthy(err:find('got the string "lock"; no --model was given\n', 1,
      true), err)
  end)

  it("ends with 3 when a limit comes first", function ()
    local code, out = run(FIXTURES .. "etcd_002.log", "--limit-states", "3")
    assert.equal(3, code)
    assert.truthy(out:find("see --limit-states", 1, true), out)
  end)

  it("takes its limit of time as --limit-time", function ()
    assert.equal(0, (run(FIXTURES .. "etcd_002.log", "--limit-time", "1min")))
    local code, _, err = run(FIXTURES .. "etcd_002.log", "--limit-time", "1")
    assert.equal(2, code)
    assert.truthy(err:find('expected a duration such as "150ms"', 1, true),
      err)
  end)

  it("takes a model from a file, also with a byte-order mark", function ()
    local path = os.tmpname()
    local file = assert(io.open(path .. ".lua", "wb"))
    file:write("\239\187\191return { init = function () return 0 end,\n"
      .. "step = function (state) return true, state end }\n")
    file:close()
    local code, out = run(FIXTURES .. "etcd_000.log", "--model",
      path .. ".lua")
    os.remove(path .. ".lua")
    os.remove(path)
    assert.equal(0, code, out)
  end)

  it("keeps its limit of time also with many keys", function ()
    local lines = {}
    for i = 1, 2000 do
      for _, type in ipairs { "invoke", "ok" } do
        lines[#lines + 1] = ('{"process":1,"type":"%s","f":"put","key":%d,'
          .. '"value":5}\n'):format(type, i)
      end
    end
    local path = os.tmpname()
    whole_file.write(path, table.concat(lines))
    local code, out = run(path, "--limit-time", "1us")
    local _, usual = run(path)
    os.remove(path)
    assert.equal(3, code)
    assert.matches("its time limit", out)
    assert.not_matches("its time limit", usual)
    assert.truthy(out:find("inconclusive (register, 2000 ", 1, true), out)
  end)

  it("keeps to its limit of time with a model in Lua", function ()
    local h = require("raft.history").new()
    for process = 1, 7 do
      h:invoke(process, "append", nil, process)
    end
    h:ok(h:invoke(8, "read"), "none")
    local model = { init = function ()
      return ""
    end, step = function (state, input)
      return input.f == "append", state .. tostring(input.value)
    end }
    assert.equal("time", h:check { model = model, time = "2ms" }.reason)
  end)

  it("prints one line of JSON for each file", function ()
    local code, out = run("--json", FIXTURES .. "c10-bad.txt",
      FIXTURES .. "c10-ok.txt")
    assert.equal(1, code)
    local verdicts = {}
    for line in out:gmatch("[^\n]+") do
      local ok, row = json.decode(line)
      assert.is_true(ok)
      verdicts[#verdicts + 1] = row.model .. " " .. row.verdict
      assert.equal(row.verdict == "not", row.counterexample ~= nil)
      assert.equal(row.verdict == "linearizable", row.linearizable)
    end
    assert.same({ "kv not", "kv linearizable" }, verdicts)
  end)

  it("checks each workload of a combined history", function ()
    local path = os.tmpname()
    local file = assert(io.open(path, "w"))
    for _, row in ipairs {
      { "register2.write", 1, 7, 7 }, { "register2.read", 1, nil, 8 },
      { "bank.read", 1, nil, { 10, 10, 10, 10, 10 } },
      { "bank.transfer", 1, { 1, 2, 3 }, true },
      { "bank.read", 1, nil, { 7, 13, 10, 10, 10 } },
    } do
      for i, type in ipairs { "invoke", "ok" } do
        file:write(json.encode { process = 1, type = type, f = row[1],
          key = row[2], value = row[2 + i] }, "\n")
      end
    end
    file:close()
    local code, out, err = run(path)
    os.remove(path)
    assert.same({ 1, "" }, { code, err })
    assert.truthy(out:find(": register2: not linearizable (reg", 1, true), out)
    assert.truthy(out:find("  line 3", 1, true), out)
    assert.truthy(out:find(": bank: linearizable (bank, 3 op", 1, true), out)
  end)
end)
