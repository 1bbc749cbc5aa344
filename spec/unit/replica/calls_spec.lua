-- SPDX-License-Identifier: MIT

local core = require "raft.core"
local harness = require "spec.support.harness"

local unpack = table.unpack or unpack -- luacheck: ignore

local function other_than(leader)
  return leader % 3 + 1
end

describe("replica: calls", function ()
  it("are refused by a follower, which names the leader", function ()
    local cluster = harness.new { members = 3 }
    local leader = harness.leader(cluster, 3)
    local client = harness.client(cluster, other_than(leader))
    client:greet()
    for _, ask in ipairs {
      function () return client:apply "command" end,
      function () return client:query "question" end,
      function () return client:ask("open_session", {}) end,
    } do
      local answer = ask()
      assert.equal("not_leader", answer.code)
      assert.same({ leader = leader, address = "host:" .. leader },
        answer.detail)
    end
  end)

  it("get 'overloaded' during a transfer, unless the client handles 'busy'",
    function ()
      local cluster = harness.new { members = 3 }
      local leader = harness.leader(cluster, 3)
      local plain, own = harness.client(cluster, leader, 1),
        harness.client(cluster, leader, 2)
      own:greet { busy = true }
      harness.cut_off(cluster, other_than(leader), true)
      harness.client(cluster, leader, 3):administer("transfer",
        { other_than(leader) })
      for code, client in pairs { overloaded = plain, busy = own } do
        assert.equal(code, client:apply("command").code)
        assert.equal(code, client:ask("open_session", {}).code)
      end
      plain:greet()
      local answer = plain:apply "command"
      assert.matches("^leadership is being transferred", answer.message)
      assert.is_true(answer.detail.retry_ms > 0)
      assert.equal("busy", harness.client(cluster, leader, 4):order("transfer",
        {}).code)
    end)

  it("get errors of two elements from clients that did not greet", function ()
    local cluster = harness.new { members = 3 }
    local client = harness.client(cluster,
      other_than(harness.leader(cluster, 3)))
    local answer = client:apply "command"
    assert.equal("not_leader", answer.code)
    assert.is_nil(answer.detail)
  end)

  it("that are too large are refused before anything is kept", function ()
    local cluster = harness.new { limits = { entry_bytes = 180 } }
    local client = harness.client(cluster, 1)
    local last = cluster:status(1).last
    local answer = client:apply(("x"):rep(99))
    assert.equal("too_large", answer.code)
    assert.equal("expected a value of at most 100 bytes, got one of 101",
      answer.message)
    assert.equal("too_large", client:query(("x"):rep(101)).code)
    assert.equal(last, cluster:status(1).last)
    assert.equal(1, client:apply(("x"):rep(98)).result)
  end)

  it("receive the machine's error text, up to 1023 bytes",
    function ()
      local cluster = harness.new {}
      local client = harness.client(cluster, 1)
      for _, size in ipairs { 1022, 1023, 1024, 1025, 3000 } do
        local text = "fails" .. ("x"):rep(size - 5)
        for _, verb in ipairs { "apply", "query" } do
          local answer = client[verb](client, text)
          assert.equal("apply_failed", answer.code)
          assert.equal(text:sub(1, 1023), answer.message)
        end
      end
    end)

  it("that are too large do not affect others in their batch", function ()
    local cluster = harness.new { limits = { entry_bytes = 180 } }
    local client = harness.client(cluster, 1)
    client:propose "small"
    client:propose(("x"):rep(200))
    client:propose "small too"
    cluster:settle()
    assert.same({ "small", "small too" }, harness.applied(cluster, 1))
    assert.equal("too_large", harness.answers(cluster)[1].code)
  end)

  it("of one connection are bounded in number", function ()
    local cluster = harness.new { limits = { connection_requests = 3 } }
    local client, other = harness.client(cluster, 1),
      harness.client(cluster, 1, 2)
    client:greet()
    cluster:hold_machine(1, true)
    for _ = 1, 3 do
      client:propose "waits"
    end
    local refused = client:apply "one too many"
    assert.equal("overloaded", refused.code)
    assert.is_true(refused.detail.retry_ms > 0)
    other:propose "of another"
    cluster:hold_machine(1, false)
    cluster:settle()
    assert.equal(4, #harness.answers(cluster))
    assert.equal(5, client:apply("fits again").result)
  end)

  it("of one connection are bounded in bytes", function ()
    local cluster = harness.new { limits = { connection_bytes = 1000 } }
    local client = harness.client(cluster, 1)
    cluster:hold_machine(1, true)
    client:propose(("x"):rep(600))
    assert.equal("overloaded", client:apply(("x"):rep(600)).code)
    cluster:hold_machine(1, false)
    cluster:settle()
    assert.equal(1, #harness.answers(cluster))
    assert.equal(2, client:apply(("x"):rep(600)).result)
  end)

  it("are refused while too much is not applied yet", function ()
    local cluster = harness.new { limits = { unapplied_bytes = 1000 } }
    local client = harness.client(cluster, 1)
    cluster:hold_machine(1, true)
    local codes = {}
    for i = 1, 20 do
      client:propose(("x"):rep(100))
      cluster:settle()
      for _, answer in ipairs(harness.answers(cluster)) do
        codes[i] = answer.code
      end
    end
    assert.is_nil(codes[3])
    assert.equal("overloaded", codes[20])
    cluster:hold_machine(1, false)
    cluster:settle()
    assert.is_number(client:apply("x").result)
  end)

  it("of more connections than allowed end at once", function ()
    local cluster = harness.new { limits = { connections = 2 } }
    for number = 1, 2 do
      assert.is_truthy(harness.client(cluster, 1, number):apply "x")
    end
    local third = harness.client(cluster, 1, 3)
    assert.equal("overloaded", select(3, third:send("status", {})))
    cluster:hang_up(1, 1)
    assert.is_number(third:apply("x").result)
  end)

  it("of one loop iteration share a batch, a sync and an apply job", function ()
    local cluster = harness.new { traces = true, limits = { backlog_us = 1e7 } }
    local client = harness.client(cluster, 1)
    client:apply "first" -- the first batch is short
    local before = cluster:status(1)
    cluster:traces()
    for i = 1, 300 do
      client:propose("command " .. i)
    end
    cluster:settle()
    assert.equal(300, #harness.answers(cluster))
    local after = cluster:status(1)
    assert.equal(before.last + 300, after.last)
    assert.equal(before.syncs + 1, after.syncs)
    -- The commands are applied in two batches, because applying pauses at index
    -- 256 to enforce the session limits.
    assert.equal(2, select(2, cluster:traces():gsub("replica.applied ", "")))
  end)

  it("are split into several batches at the limits", function ()
    local cluster = harness.new { traces = true, limits = { append_entries = 3,
      append_bytes = 400 } }
    local client = harness.client(cluster, 1)
    for i = 1, 20 do
      client:propose(("x"):rep(i * 20))
    end
    cluster:settle()
    for i, answer in ipairs(harness.answers(cluster)) do
      assert.same({ i, i }, { answer.id, answer.result })
    end
    -- After the no-op and the agreement on features, an append reaches the
    -- limit of three entries. Later ones are limited to 400 bytes with headers.
    local counts = {}
    for count in cluster:traces():gmatch "raft.append first=%d+ count=(%d+)" do
      table.insert(counts, tonumber(count))
    end
    assert.same({ 1, 1, 3, 2, 1, 1 }, { unpack(counts, 1, 6) })
  end)

  it("of a connection that is gone are applied and not answered", function ()
    local cluster = harness.new {}
    local client = harness.client(cluster, 1)
    client:propose "left behind"
    cluster:hang_up(1, 1)
    cluster:settle()
    assert.same({}, harness.answers(cluster))
    assert.same({ "left behind" }, harness.applied(cluster, 1))
  end)

  it("whose entry was truncated are unknown, and apply once if retried",
    function ()
      local cluster = harness.new { members = 3 }
      local old = harness.leader(cluster, 3)
      local client = harness.client(cluster, old)
      local session = client:open_session()
      harness.cut_off(cluster, old, true)
      local waiting = client:propose("cut", session, 1, 1)
      cluster:settle()
      assert.same({}, harness.answers(cluster))
      cluster:run(3e6)
      local new
      for id = 1, 3 do
        if id ~= old and cluster:status(id).role == "leader" then
          new = id
        end
      end
      local other = harness.client(cluster, new, 2)
      assert.equal(1, other:apply("kept").result)
      harness.cut_off(cluster, old, false)
      cluster:run(3e6)
      local answers = harness.answers(cluster)
      assert.equal(1, #answers)
      assert.same({ waiting, "unknown" },
        { answers[1].id, answers[1].code })
      local leader = harness.client(cluster, harness.leader(cluster, 3), 3)
      assert.equal(2, leader:apply("cut", session, 1, 1).result)
      cluster:run(1e6)
      for id = 1, 3 do
        assert.same({ "kept", "cut" }, harness.applied(cluster, id))
      end
    end)

  it("survive the loss of leadership when their entry does", function ()
    local cluster = harness.new { members = 3 }
    local old = harness.leader(cluster, 3)
    local client = harness.client(cluster, old)
    cluster:hold_machine(old, true)
    local waiting = client:propose "kept"
    cluster:run(1e5)
    harness.cut_off(cluster, old, true)
    cluster:run(3e6)
    harness.cut_off(cluster, old, false)
    cluster:run(3e6)
    assert.same({}, harness.answers(cluster))
    cluster:hold_machine(old, false)
    cluster:settle()
    local answers = harness.answers(cluster)
    assert.equal(waiting, answers[1].id)
    assert.equal(1, answers[1].result)
  end)

  it("that are not RPC end the connection", function ()
    local cluster = harness.new {}
    for _, bytes in ipairs { "\192", "\1", "\147\0\1\161x",
      "\148\1\1\192\192", "" } do
      local sent, _, code = cluster:send(1, 9, bytes)
      assert.same({ nil, "malformed" }, { sent, code })
    end
  end)

  it("with wrong params are told what was expected", function ()
    local cluster = harness.new {}
    local client = harness.client(cluster, 1)
    for _, row in ipairs {
      { "propose", {}, "propose: expected" },
      { "query", { "q", "fast" }, "got \"fast\"" },
      { "query", { "q", "linear", 1, 1 }, "expected [query, \"stale\"" },
      { "close_session", { "x" }, "close_session: expected" },
      { "close_session", { 0 }, "close_session: expected" },
      { "status", { 1, 2 }, "status: expected" },
    } do
      local answer = client:ask(row[1], row[2])
      assert.equal("malformed", answer.code)
      assert.is_truthy(answer.message:find(row[3], 1, true), answer.message)
    end
    assert.equal("no_method", client:ask("destroy", {}).code)
  end)

  it("get errors as text when they ask for it", function ()
    local cluster = harness.new {}
    local function error_after(greeting, method, ...)
      local _, hello = core.encode { 2, "hello", { greeting } }
      local _, request = core.encode { 0, 7, method, { ... } }
      assert(cluster:send(1, 9, hello))
      assert(cluster:send(1, 9, request))
      cluster:run(1e6)
      return select(2, assert(core.decode(cluster:answers()[1].bytes)))
    end
    local text = { role = "client", protocol = 1, errors = "text" }
    assert.same({ 1, 7, "no_method: no such method", core.null },
      error_after(text, "destroy"))
    assert.same({ 1, 7, { 26, "no such method" }, core.null },
      error_after({ role = "client", protocol = 1 }, "destroy"))
  end)

  it("from a client of another cluster end the connection", function ()
    local cluster = harness.new {}
    local _, hello = core.encode { 2, "hello", { { role = "client",
      protocol = 1, cluster = 5 } } }
    assert.equal("wrong_cluster", select(3, cluster:send(1, 9, hello)))
    _, hello = core.encode { 2, "hello", { { role = "member",
      protocol = 1 } } }
    assert.equal("malformed", select(3, cluster:send(1, 9, hello)))
  end)

  it("get disk_full and can still read when the disk is full", function ()
    local cluster = harness.new { traces = true, limits = {
      segment_bytes = 8192, batch_bytes = 2048, entry_bytes = 1500 } }
    cluster:set_capacity(1, 20000)
    local client = harness.client(cluster, 1)
    local full
    for _ = 1, 60 do
      local answer = client:apply(("x"):rep(1000))
      cluster:run(1e5)
      full = full or (answer and answer.code)
    end
    assert.equal("disk_full", full)
    assert.equal(1, select(2, cluster:traces():gsub("wal%.disk", "")))
    assert.equal("up", (cluster:state(1)))
    local count = client:query("question").result
    assert.is_true(count > 0)
    cluster:set_capacity(1, 0)
    cluster:run(5e6)
    assert.equal(count + 1, client:apply("x").result)
  end)

  it("get disk_full when a majority is short of disk", function ()
    local cluster = harness.new { members = 3, limits = { segment_bytes = 8192,
      batch_bytes = 2048, entry_bytes = 1500 } }
    local leader = harness.leader(cluster, 3)
    local client = harness.client(cluster, leader)
    for id = 1, 3 do
      cluster:set_capacity(id, id ~= leader and 20000 or 0)
    end
    local full
    for _ = 1, 60 do
      local answer = client:apply(("x"):rep(1000))
      cluster:run(1e5)
      full = full or (answer and answer.code)
    end
    assert.equal("disk_full", full)
    assert.equal("leader", cluster:status(leader).role)
    local last = cluster:status(leader).last
    for _ = 1, 20 do
      assert.equal("disk_full", client:apply("x").code)
    end
    assert.equal(last, cluster:status(leader).last)
    cluster:set_capacity(leader % 3 + 1, 0)
    cluster:run(5e6)
    assert.is_number(client:apply("x").result)
  end)
end)
