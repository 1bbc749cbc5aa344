-- SPDX-License-Identifier: MIT
--
-- Tests programs that call fork() while they have clients or embedded members.

local Cluster = require "spec.real.cluster"
local raft = require "raft"

local core = raft.core

local LUA = rawget(_G, "jit") and "luajit" or "lua" .. _VERSION:match "%d.%d"

local fork, folder

setup(function ()
  folder = Cluster.folder()
  local code, printed = Cluster.sh(("cc -shared -fPIC spec/fixture/fork.c"
    .. " $(pkg-config --cflags %s) -o %s/fork.so"):format(LUA, folder))
  assert(code == 0, printed)
  fork = assert(package.loadlib(folder .. "/fork.so", "luaopen_fork"))()
end)

teardown(function () Cluster.sh("rm -r " .. folder) end)

for _, tls in ipairs { false, true } do
  describe("a client in a child" .. (tls and ", with TLS," or ""), function ()
    local cluster, client

    setup(function ()
      cluster = Cluster.new { count = 1, tls = tls, steady = true,
        member = { machine = "raft.kv" } }
      cluster:start(1)
    end)
    teardown(function () cluster:close() end)
    before_each(function ()
      client = cluster:client()
      assert(client:propose { "set", "n", 0 })
    end)
    after_each(function () client:close() end)

    local function sessions()
      return select(2, assert(client:status(1))).sessions
    end

    it("has a session of its own", function ()
      assert.equal(0, fork(function ()
        assert.same({ true, 100 }, { client:propose { "add", "n", 100 } })
        assert.equal(0, fork(function ()
          assert.same({ true, 120 }, { client:propose { "add", "n", 20 } })
        end))
        assert.same({ true, 123 }, { client:propose { "add", "n", 3 } })
      end))
      assert.same({ true, 130 }, { client:propose { "add", "n", 7 } })
      assert.same({ true, 130 }, { client:query { "get", "n" } })
    end)

    it("works at the same time as the parent's", function ()
      local function count(key)
        assert(client:propose { "set", key, 0 })
        for i = 1, 20 do
          assert.same({ true, i }, { client:propose { "add", key, 1 } })
          assert.same({ true, i }, { client:query { "get", key } })
        end
      end
      assert.equal(0, fork(function () count "a" end,
        function () count "b" end))
    end)

    it("leaves the calls under way to the parent", function ()
      local sent = client:send_propose { "add", "n", 1 }
      client:step()
      local queued = client:send_propose { "add", "n", 1 }
      local read = client:send_query { "get", "n" }
      assert.equal(0, fork(function ()
        assert.equal(0, client:timeout())
        local _, message, code = queued:wait()
        assert.matches("before fork%(%)", message)
        assert.equal("unknown", code)
        assert.equal("cancelled", (select(3, read:wait())))
        assert(client:propose { "set", "other", 1 })
        assert.equal(0, client:outstanding())
      end))
      assert.same({ true, 1 }, { sent:wait() })
      assert.same({ true, 2 }, { queued:wait() })
      assert.same({ true, 2 }, { client:query { "get", "n" } })
    end)

    it("is closed or collected without harm to the parent's", function ()
      local before = sessions()
      assert.equal(0, fork(function () client:close() end))
      assert.equal(0, fork(function ()
        client = nil
        collectgarbage()
        collectgarbage()
      end))
      assert.same({ true, 1 }, { client:propose { "add", "n", 1 } })
      assert.equal(before, sessions())
    end)

    it("keeps the number of its descriptor", function ()
      local fd = client:fd()
      local function add()
        local call = client:send_propose { "add", "n", 1 }
        while not call:is_done() do
          assert.equal(1, core.poll({ fd }, {}, 30e6))
          client:step()
        end
        assert(call:wait())
        assert.equal(fd, client:fd())
      end
      assert.equal(0, fork(add))
      add()
    end)

    it("does not take the parent's answer of the resolver", function ()
      local a, b, c = cluster.host:match "%.(%d+)%.(%d+)%.(%d+)$"
      local named = assert(raft.client { ("127.%d.%d:7101"):format(a,
        b * 256 + c), tls = cluster.member.tls, timeout = "60s" })
      finally(function () named:close() end)
      local threads = #core.file_list "/proc/self/task"
      local call = named:send_status(1)
      -- The answer then waits in its pipe. A thread that still ran could hold a
      -- lock of AddressSanitizer's malloc, which the child would never get.
      cluster:wait("the resolver", function ()
        return #core.file_list "/proc/self/task" <= threads
      end)
      assert.equal(0, fork(function () assert(named:status(1)) end))
      assert(call:wait())
    end)

    it("is accompanied by admin handles that work in both", function ()
      local admin = raft.admin(tls and { to = cluster.addresses,
        tls = cluster.member.tls } or cluster:dir_of(1))
      assert(admin:members())
      assert.equal(0, fork(function () assert(admin:members()) end))
      assert(admin:members())
    end)
  end)
end

describe("a member in a program that forks", function ()
  local given, node

  before_each(function ()
    given = { dir = Cluster.folder(), machine = "raft.kv", level = "info" }
    assert(raft.init { id = 1, dir = given.dir, limits = {
      segment_bytes = 65536 }, members = { Cluster.host() .. ":7101" } })
    node = assert(raft.node(given))
  end)
  after_each(function ()
    node:close()
    Cluster.sh("rm -r " .. given.dir)
  end)

  it("counts as stopped in the child, and runs on in the parent", function ()
    assert.equal(0, fork(function ()
      for _, method in ipairs { "step", "status", "snapshot", "metrics",
                                "run" } do
        local _, message, code = node[method](node)
        assert.matches("before fork%(%)", message)
        assert.equal("closed", code)
      end
    end))
    assert.equal(0, fork(function ()
      assert.error_matches(function () node:fd() end, "before fork%(%)")
      node = nil
      collectgarbage()
      collectgarbage()
    end))
    local client = assert(raft.client { node:address(), timeout = "60s" })
    finally(function () client:close() end)
    assert(client:propose { "set", "x", 1 })
    assert(node:step())
  end)

  it("is not stopped by a signal to the child", function ()
    assert(node.handle:signals(true))
    assert.equal(-15, fork(function ()
      local shell = assert(io.popen "kill -TERM $PPID")
      shell:close()
    end))
    assert.are_not.equal("signal", node.handle:wait(0))
  end)

  it("unlocks its directory when it is closed", function ()
    local done = given.dir .. "/done"
    assert.equal(0, fork(function ()
      repeat
        core.poll({}, {}, 5000)
      until core.file_look(done)
    end, function ()
      assert(node:close())
      node = assert(raft.node(given))
      assert(io.open(done, "w")):close()
    end))
  end)
end)

describe("a call that waits in a line", function ()
  it("keeps its place, whatever a child does with it", function ()
    local cluster = Cluster.new { count = 1,
      member = { machine = "raft.services" } }
    cluster:start(1)
    cluster:ready()
    local client = cluster:client()
    finally(function ()
      client:close()
      cluster:close()
    end)
    local calls = {}
    for i = 1, 2 do
      calls[i] = client:send_propose({ "take", "q", "1h" }, { wait = "1h" })
      cluster:wait("the waiter", function ()
        return cluster:status(1).waiting_reads == i
      end, client)
    end
    local commands = cluster:status(1).commands
    assert.equal(0, fork(function () client:close() end))
    assert.equal(0, fork(function ()
      assert.equal("cancelled", (select(3, calls[1]:wait())))
    end))
    assert.same(commands, cluster:status(1).commands)
  end)
end)
