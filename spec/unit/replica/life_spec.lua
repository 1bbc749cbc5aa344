-- SPDX-License-Identifier: MIT

local harness = require "spec.support.harness"

describe("replica: life cycle", function ()
  it("finds after a restart everything that it acknowledged", function ()
    local cluster = harness.new {}
    local client = harness.client(cluster, 1)
    for i = 1, 40 do
      assert.equal(i, client:apply("command " .. i).result)
    end
    local before = cluster:status(1)
    cluster:crash(1)
    cluster:start(1)
    cluster:run(2e6)
    assert.equal("up", (cluster:state(1)))
    local commands = harness.applied(cluster, 1)
    assert.equal(40, #commands)
    for i = 1, 40 do
      assert.equal("command " .. i, commands[i])
    end
    local after = cluster:status(1)
    assert.equal(before.result_hash, after.result_hash)
    assert.is_true(after.term > before.term)
    assert.equal(41, client:apply("more").result)
  end)

  it("answers nothing before the entry is durable", function ()
    local cluster = harness.new {}
    local client = harness.client(cluster, 1)
    cluster:hold_disk(1, true)
    assert.is_nil(client:apply "command")
    cluster:crash(1)
    cluster:hold_disk(1, false)
    cluster:start(1)
    cluster:run(2e6)
    assert.same({}, harness.applied(cluster, 1))
  end)

  it("refuses to start in a directory without a log", function ()
    local cluster = harness.new {}
    cluster:wipe(1)
    cluster:start(1)
    local state, code = cluster:state(1)
    assert.same({ "refused", "not_initialised" }, { state, code })
  end)

  it("refuses to initialise over an existing log", function ()
    local cluster = harness.new {}
    cluster:kill(1)
    local done, _, code = cluster:init(1)
    assert.same({ nil, "not_empty" }, { done, code })
  end)

  it("stops with an error when the disk fails, and gives no false answer",
      function ()
    for _, kind in ipairs { "write", "sync" } do
      local cluster = harness.new {}
      local client = harness.client(cluster, 1)
      assert.equal(1, client:apply("kept").result)
      cluster:fail_disk(1, kind, 0)
      local answer = client:apply "at the failure"
      assert.equal("unknown", answer.code)
      local state, code = cluster:state(1)
      assert.same({ "stopped", "io" }, { state, code })
      cluster:crash(1)
      cluster:start(1)
      cluster:run(2e6)
      assert.equal("kept", harness.applied(cluster, 1)[1])
    end
  end)

  it("stops when the machine's memory is out", function ()
    local cluster = harness.new {}
    cluster:fail_machine(1)
    local answer = harness.client(cluster, 1):apply "command"
    assert.equal("unknown", answer.code)
    local state, code = cluster:state(1)
    assert.same({ "stopped", "no_memory" }, { state, code })
  end)

  it("stops at an entry whose payload rotted in memory or on disk",
    function ()
      local cluster = harness.new { limits = { segment_bytes = 65536 } }
      assert.equal(1, harness.client(cluster, 1):apply(("x"):rep(600)).result)
      cluster:close(1)
      cluster:kill(1)
      assert(cluster:flip(1, "log-0000000001", 600))
      cluster:start(1)
      cluster:run(2e6)
      local state, code, text = cluster:state(1)
      assert.is_true(state == "refused" or state == "stopped")
      assert.equal("corrupt", code)
      assert.matches("%d", text)
    end)

  it("stops before it applies an entry that rotted in memory", function ()
    local cluster = harness.new {}
    local client = harness.client(cluster, 1)
    cluster:hold_machine(1, true)
    client:propose "in flight"
    cluster:settle()
    client:propose "rots"
    cluster:settle()
    cluster:rot(1, cluster:status(1).last)
    cluster:hold_machine(1, false)
    cluster:settle()
    local state, code = cluster:state(1)
    assert.same({ "stopped", "corrupt" }, { state, code })
    assert.same({ "in flight" }, harness.applied(cluster, 1))
  end)

  it("holds exactly the cached range of entries", function ()
    local cluster = harness.new {}
    local client = harness.client(cluster, 1)
    for _ = 1, 40 do -- makes the cache's ring buffer fill up and grow
      client:apply "command"
      assert.has_error(function ()
        cluster:rot(1, cluster:status(1).last + 1)
      end)
    end
    local first = cluster:status(1).first_cached
    assert.has_error(function () cluster:rot(1, first - 1) end)
    for index = first, cluster:status(1).last do
      cluster:rot(1, index)
    end
  end)

  it("answers each waiting call once when it closes", function ()
    local cluster = harness.new {}
    local client = harness.client(cluster, 1)
    cluster:hold_machine(1, true)
    local waiting = client:propose "applied later"
    cluster:settle()
    local stale = client:send("query", { "question", "stale" })
    local linear = client:send("query", { "question", "linear" })
    cluster:settle()
    local late = client:propose "never proposed"
    cluster:hold_machine(1, false)
    cluster:close(1)
    local codes = {}
    for _, answer in ipairs(harness.answers(cluster)) do
      assert.is_nil(codes[answer.id])
      codes[answer.id] = answer.code
    end
    assert.equal("unknown", codes[waiting])
    assert.equal("closed", codes[stale])
    assert.equal("closed", codes[linear])
    assert.equal("closed", codes[late])
    assert.equal("closed", (cluster:state(1)))
  end)

  it("waits for its disk when it closes", function ()
    local cluster = harness.new {}
    harness.client(cluster, 1):apply "written"
    cluster:hold_disk(1, true)
    harness.client(cluster, 1):propose "under way"
    cluster:settle()
    cluster:close(1)
    assert.equal("up", (cluster:state(1)))
    cluster:hold_disk(1, false)
    cluster:settle()
    assert.equal("closed", (cluster:state(1)))
  end)

  it("can be closed after it stopped, whatever is under way", function ()
    for _, kind in ipairs { "write", "sync" } do
      local cluster = harness.new {}
      local client = harness.client(cluster, 1)
      cluster:hold_machine(1, true)
      client:propose "with the machine"
      cluster:settle()
      client:send("query", { "question", "stale" })
      cluster:fail_disk(1, kind, 0)
      client:propose "fails"
      cluster:settle()
      assert.equal("stopped", (cluster:state(1)))
      cluster:close(1)
      assert.equal("stopped", (cluster:state(1)))
      cluster:hold_machine(1, false)
      cluster:settle()
      assert.equal("closed", (cluster:state(1)))
      assert.equal(3, #harness.answers(cluster))
      cluster:free(1)
      assert.equal(0, select(2, cluster:memory(1)))
    end
  end)

  it("gives all its memory back", function ()
    local cluster = harness.new { members = 3,
      limits = { cached_bytes = 1000 } }
    local leader = harness.leader(cluster, 3)
    local client = harness.client(cluster, leader)
    local session = client:open_session()
    for i = 1, 20 do
      client:apply("big" .. i, session, i, 1)
      client:query "question"
    end
    for id = 1, 3 do
      cluster:close(id)
      assert.equal("closed", (cluster:state(id)))
      cluster:free(id)
      assert.equal(0, select(2, cluster:memory(id)))
    end
  end)

  it("refuses a machine that holds more than the log", function ()
    local cluster = harness.new {}
    assert.equal(1, harness.client(cluster, 1):apply("command").result)
    cluster:keep_machine(1, true)
    cluster:wipe(1)
    assert(cluster:init(1))
    cluster:start(1)
    local state, code, text = cluster:state(1)
    assert.same({ "refused", "machine" }, { state, code })
    assert.matches("holds index 4, the log ends at 1", text)
  end)

  it("gives a machine that kept its state only what it lacks", function ()
    local cluster = harness.new {}
    cluster:keep_machine(1, true)
    local client = harness.client(cluster, 1)
    for i = 1, 5 do
      assert.equal(i, client:apply("command " .. i).result)
    end
    cluster:crash(1)
    cluster:start(1)
    cluster:run(2e6)
    assert.equal(5, #harness.applied(cluster, 1))
    assert.equal(6, client:apply("command 6").result)
    assert.equal("command 6", harness.applied(cluster, 1)[6])
  end)

  it("recovers the same when entries are read back in small pieces",
    function ()
      local cluster = harness.new { limits = { cached_bytes = 500,
        apply_entries = 3, apply_bytes = 700 } }
      local client = harness.client(cluster, 1)
      for i = 1, 60 do
        assert.equal(i, client:apply("command " .. i).result)
      end
      local before = cluster:status(1)
      cluster:crash(1)
      cluster:start(1)
      cluster:run(2e6)
      assert.equal(60, #harness.applied(cluster, 1))
      assert.equal(before.result_hash, cluster:status(1).result_hash)
    end)
end)
