-- SPDX-License-Identifier: MIT
--
-- Tests argument parsing, termination and exit codes of the luaraft command.

local cli = require("raft.cli")
local fake = require("spec.support.fake_raft")

local run = fake.run
local unpack = rawget(table, "unpack") or rawget(_G, "unpack")

describe("luaraft", function()
  before_each(fake.forget)

  -- Asserts that luaraft refuses each case without taking any action. A case
  -- lists the command's arguments and the expected error text.
  local function check_refused(cases)
    for _, case in ipairs(cases) do
      local line = table.concat(case[1], " ")
      local code, out, err = run(unpack(case[1]))
      assert.equal(2, code, line)
      assert.equal("", out, line)
      assert.truthy(err:find("^luaraft: [^\n]+\n$"), line .. ": " .. err)
      assert.truthy(err:find(case[2], 1, true), line .. ": " .. err)
      assert.same({}, fake.asked, line)
    end
  end

  it("uses exit code 2 and one line for every wrong use", function()
    local init = { "init", "--id", "1", "--dir", "d", "--members" }
    local cases = {
      { {}, "a command is required; see luaraft --help" },
      { { "propse" }, "unknown command 'propse', did you mean 'propose'?" },
      { { "init" }, "missing option" },
      { { "init", "--id", "0" }, "--id: expected a member id" },
      { { "init", "--id", "1", "--dir", "", "--members", "1=a:1" },
        "--dir: expected a directory, got none" },
      { { "init", "--id", "1", "--id", "2", "--dir", "d", "--members",
          "1=a:1" }, "option '--id' must be used" },
      { { "query", "--to", "a:1", "--timeout", "0s", "1" },
        "--timeout: expected a duration above 0, got 0s" },
      { { "init", "--id", "x" }, '--id: expected a member id, an integer'
        .. ' from 1, got the string "x"' },
      { { "init", "--id", "-1" }, 'from 1, got the string "-1"' },
      { { "init", "--id", "1", "--di", "d" }, ", did you mean" },
      { { "init", "--id", "1", "--dir", "d" }, "missing option '--members'" },
      { { init[1], init[2], init[3], init[4], init[5], init[6], "1=a" },
        '--members: member 1: expected an address "host:port"' },
      { { init[1], init[2], init[3], init[4], init[5], init[6], "" },
        "--members: expected members such as" },
      { { init[1], init[2], init[3], init[4], init[5], init[6], "1=a:1",
          "--name", ("n"):rep(64) },
        "--name: expected at most 63 bytes, got 64" },
      { { "serve", "--dir", "d", "--upgrade" },
        "--upgrade needs the machine's file" },
      { { "upgrade", "--dir", "d" },
        "missing argument 'machine'; see luaraft upgrade --help" },
      { { "serve", "kv" }, "missing option '--dir'" },
      { { "serve", "kv", "--dir", "" },
        "--dir: expected a directory, got none" },
      { { "serve", "kv", "--dir", "d", "--listen", "here" },
        '--listen: expected an address "host:port"' },
      { { "serve", "kv", "--dir", "d", "--memory", "64MB" },
        '--memory: expected a size such as "512KiB"' },
      { { "serve", "kv", "--dir", "d", "--log", "xml" },
        "--log: expected one of text, json, got xml" },
      { { "propose", "1" },
        "expected --dir DIR or --to ADDRESSES, got neither" },
      { { "propose", "--to", "a:1" }, "missing argument 'json'" },
      { { "propose", "--to", "a:1", "{" }, "json: invalid JSON: " },
      { { "propose", "--to", "a:1", "set", "[1,", "2]" },
        "words: invalid JSON: " },
      { { "propose", "--to", "a:1", '["reset"]', "5s" },
        'too many arguments: expected a name before the word 5s, got ["re' },
      { { "propose", "--to", "a:1", "-", "x" }, "too many arguments: " },
      { { "propose", "--to", "a:1,", "1" }, "--to: expected an address" },
      { { "propose", "--to", "a:1", "--timeout", "5", "1" },
        '--timeout: expected a duration such as "150ms"' },
      { { "query", "--to", "a:1", "--read", "dirty", "1" },
        "--read: expected one of linear, lease, follower, stale, got dirty" },
      { { "query", "--to", "a:1", "[1" }, "json: invalid JSON: " },
      { { "propose", "--to", "a:1", "set apples" },
        "put JSON between single quotes: '[\"apples\", 3]'" },
      { { "status" }, "expected --dir DIR or --to ADDRESSES, got neither" },
      { { "members", "--listen", "a:1" },
        "unknown option '--listen'; see luaraft members --help" },
      { { "status", "--to", "a" }, "--to: expected an address" },
    }
    check_refused(cases)
  end)

  it("uses exit code 2 for invalid limits and members", function()
    check_refused {
      { { "serve", "kv", "--dir", "d", "--limits", "7" },
        "--limits: expected limits such as" },
      { { "serve", "kv", "--dir", "d", "--limits", "{" },
        "--limits: invalid JSON: " },
      { { "serve", "kv", "--dir", "d", "--limits", '{"snapshot_byte":1}' },
        '--limits: unknown option "snapshot_byte", did you mean' },
      { { "serve", "kv", "--dir", "d", "--limits", '{"sessions":0}' },
        "--limits: option sessions: expected an integer from 1" },
      { { "serve", "kv", "--dir", "d", "--limits", '{"sessions":null}' },
        "--limits: option sessions: expected a value, got null" },
      { { "serve", "kv", "--dir", "d", "--limits", '{"key_expire":600}' },
        '--limits: option key_expire: expected a duration such as "150ms"' },
      { { "members", "--dir", "d", "--learners", "1" },
        "members: --learners needs --voters" },
      { { "members", "--dir", "d", "--lease", "off", "--learners", "1" },
        "members: --learners needs --voters" },
      { { "members", "--dir", "d", "--expected", "1" },
        "members: --expected needs a change" },
    }
  end)

  it("answers 1 with a line when stdout cannot be written", function()
    local err = {}
    assert.equal(1, cli.run({ "--version" }, { _VERSION = "9" }, {
      out = function()
        return nil, "No space left on device"
      end,
      err = function(text)
        err[#err + 1] = text
      end,
    }))
    assert.same({ "luaraft: cannot write to stdout: No space left on device"
      .. "\n" }, err)
  end)

  it("shows help and version on stdout, code 0", function()
    local code, out, err = run "--help"
    assert.same({ 0, "" }, { code, err })
    for _, word in ipairs { "init", "serve", "propose", "query", "status" } do
      assert.truthy(out:find("\n   " .. word .. " ", 1, true))
      code, out = run(word, "--help"), out
      assert.equal(0, code)
    end
    assert.same({ 0, "luaraft 9\n", "" }, { run "--version" })
  end)

  it("groups its help by use, and leaves no command out", function()
    local out = select(2, run "--help")
    assert.matches("\nRun members:\n   init .*\n   recover .*"
      .. "\nTest machines and clusters:\n   test .*\nLearn:\n   lab ", out)
    assert.is_nil(out:find "[cC]ommands:")
  end)

  it("a negative number is a command, wherever it stands", function()
    fake.answers.propose = { true, 1 }
    for _, words in ipairs {
      { "propose", "-5", "--to", "a:1" },
      { "propose", "--to", "a:1", "-5" },
      { "propose", "--to", "a:1", "--", "-5" },
      { "propose", "--to", "a:1", "-5", "--timeout", "5s" },
    } do
      assert.same({ 0, "1\n", "" }, { run(unpack(words)) })
      assert.equal(-5, fake.asked[2][2])
    end
    fake.answers.query = { true, 2 }
    assert.same({ 0, "2\n", "" }, { run("query", "--to", "a:1", "-0.5") })
    assert.equal(-0.5, fake.asked[2][2])
    assert.equal(0, (run("propose", "--to", "a:1", "-5", "-6")))
    assert.same({ -5, -6 }, fake.asked[2][2])
  end)

  it("never treats a negative-looking argument as an option", function()
    fake.answers.propose = { true, 1 }
    assert.equal(0, (run("propose", "-.5", "--to", "a:1")))
    assert.equal(-0.5, fake.asked[2][2])
    local number = "expected an integer from 1, got "
    for _, row in ipairs {
      { { "query", "1", "--to", "a:1", "--index", "-5" },
        "--index: " .. number .. "-5" },
      { { "wal", "--dir", "-5", "--from", "0" }, "--from: " .. number .. "0" },
      { { "members", "--dir", "-5", "--drift", "-5" },
        "--drift: " .. number .. "-5" },
      { { "wal", "--dir", "here", "-5" },
        "wal: VERB: expected one of list, verify, dump, got -5" },
      { { "wal", "list" }, "wal: expected a directory, got none: --dir DIR" },
      { { "sim", "x.lua", "--members", "40" },
        "--members: expected an integer from 1 to 30, got 40" },
      { { "-5" }, "unknown command '-5'; see luaraft --help" },
    } do
      assert.same({ 2, "", "luaraft: " .. row[2] .. "\n" },
        { run(unpack(row[1])) })
    end
    assert.same({ 2, "", "luaraft chaos: -5: No such file or directory\n" },
      { run("chaos", "-5") })
  end)

  it("answers 1 for a refusal and 3 for an unknown outcome", function()
    fake.answers.propose = { nil, "this member is not the leader",
      "not_leader" }
    assert.same({ 1, "",
      "luaraft propose: this member is not the leader (not_leader)\n" },
      { run("propose", "--to", "a:1", "1") })
    for _, code in ipairs { "unknown", "timeout", "cancelled", "no_memory",
                            "session_expired" } do
      fake.answers.propose = { nil, "who knows", code }
      assert.same({ 3, "", "luaraft propose: who knows (" .. code .. ")\n" },
        { run("propose", "--to", "a:1", "1") })
      fake.answers.query = { nil, "no answer", code }
      assert.same({ 1, "", "luaraft query: no answer (" .. code .. ")\n" },
        { run("query", "--to", "a:1", "1") })
    end
    assert.equal(1, fake.closed)
  end)

  it("says what drop-events has done before it failed", function()
    fake.answers.query = { true, { can_drop = true, last = "1-9" } }
    fake.answers.propose = function()
      fake.answers.propose = { nil, "nothing was sent", "unreachable" }
      return true, { count = 3 }
    end
    assert.same({ 1, "", "luaraft drop-events: nothing was sent; earlier"
      .. " commands have dropped 3 events (unreachable)\n" },
      { run("drop-events", "--to", "a:1", "changes") })
  end)

  it("ends by Ctrl-C with one line, and 130", function()
    local function stop()
      error "interrupted!" -- the error that Lua raises on Ctrl-C
    end
    fake.answers.query, fake.answers.propose = stop, stop
    assert.same({ 130, "", "luaraft query: interrupted\n" },
      { run("query", "--to", "a:1", "1") })
    assert.same({ 130, "", "luaraft propose: interrupted; the command may"
      .. " still be applied\n" }, { run("propose", "--to", "a:1", "1") })
    local path = os.tmpname()
    local file = assert(io.open(path, "w"))
    assert(file:write "error 'interrupted!'" and file:close())
    local ended = { run("chaos", path) }
    os.remove(path)
    assert.same({ 130, "", "luaraft chaos: interrupted\n" }, ended)
  end)

  it("answers 4 with a trace for an error of its own", function()
    fake.answers.propose = { true, print }
    local code, out, err = run("propose", "--to", "a:1", "1")
    assert.same({ 4, "" }, { code, out })
    assert.truthy(err:find("luaraft: internal error: a function cannot be"
      .. " written as JSON", 1, true))
    assert.equal(1, fake.closed)
  end)
end)
