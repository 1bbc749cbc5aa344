-- SPDX-License-Identifier: MIT
--
-- Tests how a member's process shuts down: after one signal, after two signals,
-- and while its state machine hangs.

local Cluster = require "spec.real.cluster"
local core = require "raft.core"

describe("a process that runs a member", function ()
  local cluster

  after_each(function ()
    if cluster then
      cluster:close()
      cluster = nil
    end
  end)

  local function start(member, pipe)
    cluster = Cluster.new { count = 1, member = member }
    cluster:start(1, pipe)
    cluster:ready()
  end

  -- Starts a member, and sends a command that blocks its machine forever.
  -- 'close' limits how long the member waits for its machine at shutdown.
  -- @return the index of the command
  local function hang(close)
    start { machine = "spec/real/machines/busy.lua", sandbox = false,
      limits = { close = close } }
    local index = cluster:settle()[1].last + 1
    local client = cluster:client { session = false }
    local held = cluster.dir .. "/held"
    client:send_propose { "hold", held }
    cluster:wait("the machine to begin the command", function ()
      return core.file_look(held)
    end, client)
    client:close()
    return index
  end

  it("ends with 0 when SIGTERM, SIGINT or SIGHUP asks it to", function ()
    start { machine = "raft.kv" }
    for i, signal in ipairs { "TERM", "INT", "HUP" } do
      if i > 1 then
        cluster:start(1)
        cluster:leader()
      end
      local client = cluster:client()
      assert(client:propose { "set", "a", i })
      client:close()
      cluster:kill(1, signal)
      assert.equal(0, cluster:exit_code(1))
    end
  end)

  it("goes on without the reader of its log", function ()
    start({ machine = "raft.kv" }, "| head -n 1 > /dev/null")
    local client = cluster:client()
    assert(client:propose { "set", "a", 1 })
    client:close()
    -- The member has logged its new term to a pipe without a reader, and must
    -- survive that.
    assert.is_true(cluster:is_running(1))
    cluster:kill(1, "TERM")
    assert.equal(0, cluster:exit_code(1))
  end)

  it("abandons an apply that does not return, says so and ends with 1",
    function ()
      local index = hang "300ms"
      local began = Cluster.now()
      cluster:kill(1, "TERM")
      assert.equal(1, cluster:exit_code(1))
      assert.is_true(Cluster.now() - began < 5) -- the default limit is 5 s
      local found, ms = cluster:log_of(1):match(
        "member: apply of index (%d+) has not returned for (%d+) ms: "
          .. "abandoned %(timeout%)\n")
      assert.equal(index, tonumber(found), cluster:log_of(1))
      assert.is_true(tonumber(ms) >= 300)
    end)

  it("exits immediately at the second signal", function ()
    hang "60s"
    cluster:kill(1, "TERM")
    cluster:wait("the member to stop answering", function ()
      return not cluster:status(1)
    end)
    assert.is_true(cluster:is_running(1))
    cluster:kill(1, "INT")
    assert.equal(128 + 2, cluster:exit_code(1))
  end)
end)
