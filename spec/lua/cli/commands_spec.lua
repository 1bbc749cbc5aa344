-- SPDX-License-Identifier: MIT
--
-- Tests the luaraft commands that contact members: their calls to the raft
-- module, and their output.

local core = require("raft.core")
local fake = require("spec.support.fake_raft")

local run = fake.run
local unpack = rawget(table, "unpack") or rawget(_G, "unpack")

describe("luaraft", function()
  before_each(fake.forget)

  it("init passes on what was given", function()
    assert.same({ 0, '{"dir":"d","id":2}\n', "" }, { run("init", "--id", "2",
      "--dir", "d", "--members", "1=a:1,2=b:2", "--name", "shop") })
    assert.same({ { "init", {
      id = 2, dir = "d", name = "shop", members = { "a:1", "b:2" },
    } } }, fake.asked)
  end)

  it("init says why it was refused, code 1", function()
    fake.answers.init = { nil, "the directory d is not empty", "not_empty" }
    local code, out, err = run("init", "--id", "1", "--dir", "d",
      "--members", "1=a:1")
    assert.same({ 1, "",
      "luaraft init: the directory d is not empty (not_empty)\n" },
      { code, out, err })
  end)

  it("serve makes a node and runs it", function()
    assert.same({ 0, "", "luaraft serve: listening at h:1\n" },
      { run("serve", "raft.kv", "--dir", "d", "--listen", "h:1",
        "--insecure", "--memory", "1MiB",
        "--limits", '{"snapshot_bytes":"1GiB","retained_entries":9}') })
    assert.is_function(fake.asked[1][2].on_log)
    fake.asked[1][2].on_log = nil
    assert.same({ "node", {
      dir = "d", machine = "raft.kv", listen = "h:1", insecure = true,
      memory = 1048576, sandbox = true,
      limits = { snapshot_bytes = "1GiB", retained_entries = 9 },
    } }, fake.asked[1])
    assert.equal("run", fake.asked[2][1])
    run("serve", "raft.kv", "--dir", "d", "--timings",
      '{"heartbeat":"99ms","check_quorum":"2s"}')
    local options = fake.asked[1][2]
    assert.same({ "99ms", "2s" }, { options.heartbeat, options.check_quorum })
    assert.same({ 2, "", "luaraft: --timings: option heartbeat: expected less"
      .. " than election_timeout (250ms), got 300ms\n" }, { run("serve",
        "raft.kv", "--dir", "d", "--timings", '{"heartbeat":"300ms"}') })
    fake.answers.node = { nil, "machine: kv.lua:3: boom", "machine" }
    assert.same({ 2, "", "luaraft serve: machine: kv.lua:3: boom (machine)\n" },
      { run("serve", "kv.lua", "--dir", "d", "--no-sandbox") })
    assert.is_false(fake.asked[1][2].sandbox)
    fake.answers.node = { nil, "no space left", "disk_full" }
    assert.equal(1, (run("serve", "kv.lua", "--dir", "d")))
  end)

  it("serve passes on the flags of --peers", function()
    fake.answers.node = { nil, "no space left", "disk_full" }
    run("serve", "raft.kv", "--dir", "d", "--peers", "a:1,b:1,c:1",
      "--no-bootstrap", "--drop-after", "1min")
    local given = fake.asked[1][2]
    assert.same({ { "a:1", "b:1", "c:1" }, false, "1min" },
      { given.peers, given.bootstrap, given.drop_after })
    assert.equal(2, (run("serve", "raft.kv", "--dir", "d", "--no-bootstrap")))
  end)

  it("serve bootstraps by itself only with --bootstrap", function()
    fake.answers.node = { nil, "no space left", "disk_full" }
    local function serve(...)
      return (run("serve", "raft.kv", "--dir", "d", ...))
    end
    serve("--peers", "a:1,b:1,c:1")
    assert.is_nil(fake.asked[1][2].bootstrap)
    serve("--peers", "a:1,b:1,c:1", "--bootstrap")
    assert.is_true(fake.asked[1][2].bootstrap)
    assert.equal(2, serve "--bootstrap")
    assert.equal(2,
      serve("--peers", "a:1,b:1,c:1", "--bootstrap", "--no-bootstrap"))
    assert.equal(2, serve("--create", "--listen", "a:1", "--hold-features"))
  end)

  it("serve advises --peers only without --peers and --join", function()
    fake.answers.node = { nil, "d has a stray file", "not_initialised" }
    assert.matches("give %-%-peers", (select(3, run("serve", "--dir", "d"))))
    for _, flag in ipairs { "--peers", "--join" } do
      local _, _, err = run("serve", "--dir", "d", flag, "a:1,b:1,c:1",
        "--listen", "a:1")
      assert.matches("d has a stray file", err)
    end
  end)

  it("serve --help begins with an example, and groups the flags", function()
    local _, help = run("serve", "--help")
    assert.matches("^Example: .- %-%-peers .-\nUsage: ", help)
    assert.matches("\nSecurity:\n +%-%-tls DIR", help)
    assert.matches("\nOther options:\n +%-h, %-%-help[^\n]*\n\n", help)
    assert.equal(1, select(2, help:gsub("\n   %-%-peers ADDRESSES", "")))
  end)

  it("upgrade prints the remarks of its trial", function()
    fake.answers.upgrade = { true,
      { changed = true, trial_warnings = { "no copy" } } }
    local code, _, err = run("upgrade", "raft.kv", "--dir", "d")
    assert.same({ 0, "luaraft upgrade: remark: no copy\n" }, { code, err })
    fake.answers.upgrade = { true, { changed = true } }
    assert.equal("", select(3, run("upgrade", "raft.kv", "--dir", "d")))
  end)

  for _, name in ipairs { "propose", "query" } do
    it(name .. " takes words, a name alone, or JSON", function()
      local function sent(...)
        assert.equal(0, (run(name, "--to", "a:1", ...)))
        return fake.asked[2][2]
      end
      fake.answers[name] = { true, true }
      assert.same({ "book", "A3", "Ann Lee" }, sent("book", "A3", "Ann Lee"))
      assert.same({ "f", 3, -1.5, false, core.null, "007", "3", { a = { 1 } },
        "-", "" }, sent("f", "3", "-1.5", "false", "--timeout", "1s", "null",
        "007", '"3"', '{"a": [1]}', "-", ""))
      assert.same({ "f", "10min", "1.2.3" }, sent("f", "10min", "1.2.3"))
      assert.same({ "f", "--to" }, sent("--", "f", "--to"))
      assert.same({ "f", 1 }, sent ' ["f", 1]')
      assert.same({ "flushdb" }, sent "flushdb")
      assert.same({ "kv.flush-all" }, sent "kv.flush-all")
      assert.equal(-5, sent "-5")
      assert.equal("f", sent '"f"')
      assert.is_false(sent "false")
      assert.same({ "f", 1736105389.123456 }, sent("f", "1736105389.123456"))
    end)

    it(name .. " refuses a number that would be printed otherwise", function()
      for word, number in pairs { ["1.10"] = "1.1", ["2.0"] = "2",
          ["1e3"] = "1000", ["-0"] = "0", ["5."] = "5" } do
        local code, _, err = run(name, "--to", "a:1", "--", "f", word)
        assert.equal(2, code)
        assert.matches(('write %s for the number, or "%s" for the string')
          :format(number, word), err, 1, true)
      end
      assert.same({}, fake.asked)
    end)
  end

  it("serve passes on the log level", function()
    assert.equal(0, (run("serve", "raft.kv", "--dir", "d", "--level", "debug")))
    assert.equal("debug", fake.asked[1][2].level)
    assert.equal(2, (run("serve", "raft.kv", "--dir", "d", "--level", "all")))
  end)

  it("serve can report its address in JSON", function()
    assert.same({ 0, "", '{"address":"h:1","kind":"serve.listening"}\n' },
      { run("serve", "raft.kv", "--dir", "d", "--log", "json") })
  end)

  it("serve exits with 1 and a reason, or 4 for an internal error",
    function()
      fake.answers.run = { nil, "the disk failed", "io" }
      assert.same({ 1, "", "luaraft serve: listening at h:1\n"
        .. "luaraft serve: the disk failed (io)\n" },
        { run("serve", "raft.kv", "--dir", "d") })
      fake.answers.run = { nil, "assert: x > 0", "panic" }
      assert.equal(4, (run("serve", "raft.kv", "--dir", "d")))
    end)

  it("serve logs lines of text, or of JSON when told", function()
    local record = { wall = 0, level = "info", member = 1, term = 2,
      text = "raft.role", json = '{"kind":"raft.role"}' }
    for form, line in pairs {
      text = "1970-01-01T00:00:00.000000Z info  member 1 term 2  raft.role\n",
      json = '{"wall":"1970-01-01T00:00:00.000000Z","kind":"raft.role"}\n',
    } do
      fake.answers.node = function(options)
        options.on_log(record)
        return nil, "no", "io"
      end
      assert.same({ 1, "", line .. "luaraft serve: no (io)\n" },
        { run("serve", "raft.kv", "--dir", "d", "--log", form) })
    end
  end)

  it("propose and query print the result as JSON", function()
    fake.answers.propose = { true, { 1, core.null, "x" } }
    assert.same({ 0, '[1,null,"x"]\n', "" }, { run("propose", "--to",
      "a:1,b:2", "--timeout", "2s", '["set","x",{"n":1}]') })
    assert.same({
      { "client", { "a:1", "b:2" } },
      { "propose", { "set", "x", { n = 1 } }, { timeout = "2s" } },
    }, fake.asked)
    assert.equal(1, fake.closed)
    assert.same({ 0, "null\n", "" }, { run("query", "--to", "a:1",
      "--read", "stale", "null") })
    assert.same({ "query", nil, { read = "stale" } }, fake.asked[2])
  end)

  describe("join --admin", function()
    local words = { "join", "--id", "7", "--dir", "d", "--to", "a:1",
      "--admin", "e", "--listen", "g:7" }
    local index

    before_each(function()
      index = 0
      fake.answers.members = function()
        index = index + 1
        return true, { index = index, members = {
          { id = 1, voter = true }, { id = 2, learner = true } } }
      end
    end)

    it("waits while other changes are under way, and asks anew", function()
      local refusals = { "busy", "conflict", "busy" }
      fake.answers.set = function(given)
        local code = refusals[index]
        if code then
          return nil, "not now", code
        end
        assert.is_string(given.timeout)
        given.timeout = nil
        assert.same({ voters = { 1, { 7, "g:7" } }, learners = { 2 },
          expected = 4 }, given)
        return true, { index = 5 }
      end
      assert.same({ 0, '{"index":5}\n', "" }, { run(unpack(words)) })
      fake.answers.set = { nil, "no", "invalid" }
      assert.same({ 1, "", "luaraft join: no (invalid)\n" },
        { run(unpack(words)) })
    end)

    it("gives up at its timeout", function()
      fake.answers.set = { nil, "not now", "busy" }
      local told = { run("join", "--timeout", "120ms", unpack(words, 2)) }
      assert.same({ 1, "", "luaraft join: not now (busy)\n" }, told)
      assert.is_true(index <= 4, index) -- one attempt per 50 ms
    end)
  end)

  it("status prints the versions of the machine below the table", function()
    local function lines_below(versions)
      local out, id = {}, 0
      local client = { status = function()
        id = id + 1
        return true, { id = id, machine_name = "m.lua",
          machine_version = versions[id], machine_version_hash = "ab12",
          machine_version_index = 7, troubles = {} }
      end }
      require "raft.internal.cli.inspect.status.report".status(
        { out = function(text) out[#out + 1] = text end }, client,
        { to = { "a:1", "b:2", "c:3" } }, error)
      return table.concat(out):match "\nc:3.-\n(.*)"
    end
    assert.equal("machine: m.lua, version 2 (ab12) since entry 7\n",
      lines_below { 2, 2, 2 })
    assert.matches("^machine of members 1, 3: m.lua, version 2 .*\n"
      .. "machine of member 2: m.lua, version 1 ", lines_below { 2, 1, 2 })
    assert.equal("", lines_below {})
  end)

  it("status prints a line per member, and what did not answer", function()
    fake.answers.status = { true, {
      id = 1, role = "leader", term = 3, leader = 1, commit = 7,
      applied = 7, last = 8, troubles = {},
    } }
    local code, out = run("status", "--to", "a:1,b:2")
    assert.equal(0, code)
    assert.truthy(out:find("^address +id +role +term +leader +commit"))
    assert.truthy(out:find("\na:1 +1 +leader +3 +1 +7 +7 +8\nb:2 "))
    code, out = run("status", "--to", "a:1", "--json", "--timeout", "3s")
    assert.same({ "status", "a:1", { timeout = "3s" } }, fake.asked[2])
    assert.equal(0, code)
    assert.equal('{"address":"a:1","applied":7,"commit":7,"id":1,"last":8,'
      .. '"leader":1,"role":"leader","term":3,"troubles":[]}\n', out)
    fake.answers.status = { nil, "no answer", "unreachable" }
    assert.same({ 1, "luaraft status: a:1: no answer (unreachable)\n" },
      { code == 0 and (run("status", "--to", "a:1", "--json")),
        (select(3, run("status", "--to", "a:1", "--json"))) })
    assert.equal('{"address":"a:1","error":{"code":"unreachable","text":"no'
      .. ' answer"}}\n', (select(2, run("status", "--to", "a:1", "--json"))))
  end)
end)
