-- SPDX-License-Identifier: MIT
--
-- Tests raft.client with three real members: its three calling styles
-- (blocking, callback and coroutine), exactly-once commands while leaders are
-- killed, status, and error codes.

local Cluster = require("spec.real.cluster")
local probe = require("raft.probe")

local LUA = rawget(_G, "jit") and "luajit" or "lua" .. _VERSION:match("%d.%d")

describe("a client of three real members", function()
  local cluster, client

  local function start(steady, module)
    cluster = Cluster.new { steady = steady, member = { machine = "raft.kv" } }
    cluster:start_all()
    cluster:ready()
    client = cluster:client(nil, module)
  end

  after_each(function()
    client:close()
    cluster:close()
  end)

  it("gives the same results in all three calling styles", function()
    start(true)
    assert.same({ true }, { client:propose { "set", "x", 1 } })
    assert.same({ true, 1 }, { client:propose { "set", "x", 2 } })
    local seen = {}
    client:query({ "get", "x" }, { read = "linear" }, function(...)
      seen[1] = { ... }
    end)
    client:go(function()
      seen[2] = { client:query { "get", "x" } }
      seen[3] = { client:propose { "set", "x", 3 } }
      seen[4] = { client:propose { "dance" } }
    end)
    local call = client:send_propose { "append", "y", "ab" }
    client:run()
    assert.same({ true, 2 }, { call:wait() })
    assert.same({ true, 2 }, seen[1])
    assert.same({ true, 2 }, seen[2])
    assert.same({ true, 2 }, seen[3])
    assert.is_nil(seen[4][1])
    assert.equal("unknown command 'dance'", seen[4][2])
    assert.equal("apply_failed", seen[4][3])
  end)

  it("allocates nothing for a call without a callback", function()
    start(true)
    local question, stale = { "size" }, { read = "stale" }
    local function bytes_per_call()
      collectgarbage "stop"
      local before = collectgarbage "count"
      for _ = 1, 200 do
        client:query(question, stale)
      end
      local bytes = (collectgarbage "count" - before) * 1024
      collectgarbage "restart"
      return bytes / 200
    end
    -- Later calls must neither change the call 'kept' nor run its callback.
    local answers = 0
    local kept = client:propose({ "add", "n", 7 }, function()
      answers = answers + 1
    end)
    kept:wait()
    local blocking, in_coroutine = bytes_per_call(), nil
    client:go(function() in_coroutine = bytes_per_call() end)
    client:run()
    assert.near(0, blocking, 30) -- less than an empty table
    assert.near(0, in_coroutine, 30)
    assert.same({ 1, true, 7 }, { answers, kept:wait() })
  end)

  it("keeps 256 calls under way, and each is answered", function()
    start(true)
    local sum = 0
    for _ = 1, 2000 do
      client:propose({ "add", "n", 1 }, function(ok, now)
        assert(ok, now)
        sum = sum + 1
      end)
      while client:outstanding() >= 256 do
        client:step "5ms"
      end
    end
    client:run()
    assert.equal(2000, sum)
    assert.same({ true, 2000 }, { client:query { "get", "n" } })
  end)

  it("applies each proposal once while leaders are killed", function()
    start(false)
    local answered, total, killed = 0, 3000, {}
    for i = 1, total do
      client:propose({ "add", "n", 1 }, { timeout = "30s" }, function(ok, why)
        assert(ok, why)
        answered = answered + 1
      end)
      if i % 1000 == 500 then
        local id = cluster:leader()
        assert.is_true(client:outstanding() > 0)
        cluster:kill(id)
        killed[#killed + 1] = id
        cluster:wait_end(id)
        cluster:start(id)
      end
      while client:outstanding() >= 100 do
        client:step "5ms"
      end
    end
    client:run()
    assert.equal(3, #killed)
    assert.equal(total, answered)
    assert.same({ true, total }, { client:query { "get", "n" } })
    local rows = cluster:settle()
    assert.equal(rows[1].state_hash, rows[2].state_hash)
    assert.equal(rows[1].state_hash, rows[3].state_hash)
  end)

  local function blocking_specs(module)
    it("gets unknown without a majority, and the command may still apply",
      function()
        start(true, module)
        assert.is_true((client:propose { "set", "t", 1 }))
        local leader = cluster:leader()
        for id = 1, 3 do
          if id ~= leader then
            cluster:kill(id)
            cluster:wait_end(id)
          end
        end
        local ok, message, code = client:propose({ "set", "u", 1 },
          { timeout = "1s" })
        assert.is_nil(ok)
        assert.equal("timeout", code)
        assert.truthy(message:find("unknown", 1, true))
        assert.same({ true }, { client:query({ "get", "u" },
          { read = "stale" }) })
        for id = 1, 3 do
          if id ~= leader then
            cluster:start(id)
          end
        end
        cluster:leader()
        assert.is_true((client:propose { "set", "v", 1 }))
      end)

    it("asks a member for its status by position or address", function()
      start(true, module)
      local ok, status = client:status(2)
      assert.is_true(ok)
      assert.equal(2, status.id)
      assert.equal("spec", status.name)
      ok, status = client:status(cluster.addresses[3], { state_hash = true })
      assert.is_true(ok)
      assert.equal(3, status.id)
      assert.equal(16, #status.state_hash)
    end)

    it("a value too large for an entry is refused, and nothing is lost",
      function()
        start(true, module)
        for _, mebibytes in ipairs { 1, 2, 7, 9 } do
          local ok, message, code
          -- If the leader is slow, the client resends the command and warns
          -- that an earlier attempt may be applied. Propose again until that
          -- does not happen.
          cluster:wait("an answer to a first attempt", function()
            ok, message, code = client:propose { "set", "big",
              ("x"):rep(mebibytes * 1024 * 1024) }
            assert.is_nil(ok)
            return not message:find "^an earlier attempt may be applied"
          end)
          assert.equal("too_large", code, message)
        end
        assert.same({ true }, { client:propose { "set", "small", 1 } })
      end)
  end

  for _, module in ipairs(Cluster.CLIENTS) do
    describe(module, function() blocking_specs(module) end)
  end
end)

-- Starts a single-member cluster, which is closed when the spec ends.
local function alone(member)
  local cluster = Cluster.new { count = 1, member = member }
  finally(function()
    cluster:close()
  end)
  cluster:start(1)
  cluster:ready()
  return cluster
end

describe("a client of a member at its limit", function()
  it("learns when to retry", function()
    local cluster = alone { machine = "raft.kv",
      limits = { connection_requests = 1 } }
    local client = cluster:client()
    local calls = {}
    for i = 1, 5 do
      calls[i] = client:send_status(1, { state_hash = true })
    end
    client:run()
    local ok, message, code, detail = calls[5]:wait()
    assert.same({ "overloaded" }, { code, ok }, message)
    assert.is_true(detail.retry_ms >= 1)
    assert.is_nil(detail.leader)
    client:close()
  end)
end)

describe("a client whose member ends in the middle of a command", function()
  it("survives writing to the closed connection",
    function()
      local cluster = alone { machine = "raft.kv" }
      local client = cluster:client()
      for _ = 1, 5 do
        local call = client:send_propose({ "set", "big",
          ("x"):rep(1000000) }, { timeout = "30s" })
        client:step "1ms"
        cluster:kill(1)
        cluster:start(1)
        assert.is_true((call:wait()))
      end
      client:close()
    end)

  -- LuaSocket ignores SIGPIPE in the spec's process, so this client runs in a
  -- separate process. The client's first write makes the peer reset the
  -- connection, so the second write could raise SIGPIPE.
  it("raises no signal when a command is larger than the socket", function()
    local cluster = alone { machine = "raft.kv" }
    local code, text = Cluster.sh(([[env --default-signal=PIPE %s -e '
      local raft, given = require("raft"), { "%s", timeout = "60s" }
      local client, watcher = raft.client(given), raft.client(given)
      assert(client:propose { "set", "x", 1 })
      os.execute("kill -KILL %s")
      while watcher:status(1) do end
      client:send_propose(("x"):rep(8000000))
      client:step()
      print("alive")']]):format(LUA, cluster.addresses[1], cluster.pids[1]))
    cluster:kill(1)
    assert.same({ 0, "alive\n" }, { code, text })
  end)
end)

-- After the peer has sent a FIN and a TCP reset, the first write fails with
-- EPIPE, which must not raise SIGPIPE. The client's process waits for as long
-- as a certain file exists. The spec creates that file, resets the connection,
-- and removes the file. The client therefore writes before it has noticed the
-- reset.
describe("a client whose connection was reset", function()
  for count = 1, 2 do -- one request uses send(2); two use sendmsg(2)
    it("raises no signal with small requests: " .. count, function()
      local server = assert(require "socket".bind("127.0.0.1", 0))
      local file = os.tmpname()
      os.remove(file)
      local child = assert(io.popen(([[env --default-signal=PIPE %s -e '
        local client = require "raft".client { "127.0.0.1:%s", timeout = "60s" }
        local file, call = "%s", client:send_status(1)
        repeat client:step "1ms" until os.rename(file, file) or call:is_done()
        print("idle")
        io.flush()
        while os.rename(file, file) do end
        for _ = 1, %d do client:send_status(1) end
        client:step()
        print("alive")']]):format(LUA, (select(2, server:getsockname())), file,
        count)))
      server:settimeout(60)
      local connection = assert(server:accept())
      server:close()
      connection:receive(1)
      assert(io.open(file, "w")):close()
      child:read "*l"
      connection:shutdown "send"
      connection:setoption("linger", { on = true, timeout = 0 })
      connection:close()
      os.remove(file)
      local text = child:read "*a"
      child:close()
      assert.equal("alive\n", text)
    end)
  end
end)

describe("a client inside a machine", function()
  it("is refused: apply would wait for itself", function()
    local cluster = alone { machine = "spec/real/machines/caller.lua",
      sandbox = false }
    local client = cluster:client()
    local ok, message = client:propose(cluster.addresses[1])
    client:close()
    assert.is_true(ok)
    assert.truthy(tostring(message):find("apply and query cannot call",
      1, true), tostring(message))
  end)
end)

describe("a closed client", function()
  -- A joiner makes a client for each attempt.
  it("holds no descriptors", function()
    assert.same({ 0, "" }, { Cluster.sh("ulimit -n 64; " .. LUA .. [[ -e '
      collectgarbage "stop"
      for _ = 1, 64 do
        assert(require("raft").client { "127.0.0.1:1" }):close()
      end']]) })
  end)

  it("holds no descriptors if its certificates were refused", function()
    assert.same({ 0, "" }, { Cluster.sh("ulimit -n 64; " .. LUA .. [[ -e '
      collectgarbage "stop"
      for _ = 1, 64 do
        local _, message, code = require("raft").client { "127.0.0.1:1",
          tls = "/dev/null/tls" }
        assert(code == "denied", message)
      end']]) })
  end)

  it("holds no buffers", function()
    local code, grown_kib = Cluster.sh(LUA .. [[ -e '
      local function data_kib()
        return io.open "/proc/self/status":read "*a":match "VmData:%s*(%d+)"
      end
      collectgarbage "stop"
      local before = data_kib()
      for _ = 1, 1000 do
        assert(require("raft").client { "127.0.0.1:1" }):close()
      end
      print(data_kib() - before)']])
    assert.equal(0, code, grown_kib)
    if not probe.is_sanitized() then -- a sanitizer keeps freed memory
      assert.is_true(tonumber(grown_kib) < 32 * 1000, grown_kib)
    end
  end)

  it("keeps a descriptor that the program may still poll", function()
    local client = assert(require("raft").client { "127.0.0.1:1" })
    local fd = client:fd()
    client:close()
    assert(io.open(("/proc/self/fdinfo/%d"):format(fd))):close()
    client:close() -- the collector must not free it earlier
  end)
end)

describe("a client beyond the descriptor limit", function()
  it("gets an error about descriptors, not about the disk", function()
    local code, text = Cluster.sh("ulimit -n 64; " .. LUA .. [[ -e '
      local clients, client, message = {}
      repeat
        client, message = require("raft").client { "127.0.0.1:1" }
        clients[#clients + 1] = client
      until not client
      print(message)']])
    assert.same({ 0, "cannot create a client: too many open files\n" },
      { code, text })
  end)
end)
