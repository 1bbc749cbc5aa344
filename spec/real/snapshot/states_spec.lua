-- SPDX-License-Identifier: MIT
--
-- Real members take snapshots at the same indexes and compare their states. The
-- query "drift" corrupts the state of the member that answers it.

local Cluster = require "spec.real.cluster"
local core = require "raft.core"

local MACHINE = "spec/real/machines/drifting.lua"

describe("real: states of members", function()
  local cluster, client

  local function await(id, what, holds)
    return cluster:wait(("member %d: %s"):format(id, what), function()
      local status = cluster:status(id)
      return status and holds(status) and status
    end)
  end

  -- Sends commands to trigger snapshots until holds() is true. One snapshot may
  -- not suffice, because a busy member can skip it.
  local function write_until(what, holds)
    cluster:wait(what, function()
      return holds() or not assert(client:propose(("x"):rep(1000)))
    end)
  end

  local function differing(id)
    return #((cluster:status(id) or {}).state_differs_from or {})
  end

  -- Sends a stale read exactly once, because the query "drift" changes the
  -- state. A client would send the query again if the member were slow.
  local function ask(id, question)
    local _, params = assert(core.encode { question, "stale" })
    return (assert(core.ask(cluster.addresses[id], "query", params, 60e6)))
  end

  local function restart(id, more)
    cluster:kill(id)
    cluster:wait_end(id)
    cluster:start(id, nil, more)
  end

  local function await_agreement()
    local last = select(2, cluster:leader()).last
    write_until("equal states at one index", function()
      for id = 1, 3 do
        local status = cluster:status(id)
        if not status or status.state_compared_index <= last
           or status.state_differs_from then
          return false
        end
      end
      return true
    end)
  end

  local function snapshot(id)
    cluster:wait("a snapshot", function()
      local ok, _, code = require "raft".admin(cluster:dir_of(id)):snapshot()
      return ok or code == "exists"
    end)
  end

  -- Corrupts the leader's state, and saves it in a snapshot that the members do
  -- not compare. If they compared it, the leader could detect the difference
  -- and stop before the corrupt state is durable. A restart would then undo the
  -- corruption.
  local function spoil_leader()
    local leader, status
    repeat
      local last = select(2, cluster:ready()).last
      for id = 1, 3 do
        snapshot(id)
      end
      assert(client:propose "x")
      leader, status = cluster:ready()
    until status.last == last + 1 -- no entry requested a state comparison
    assert.equal(1, ask(leader, "drift"))
    snapshot(leader)
    return leader, status
  end

  local function start(steady)
    cluster = Cluster.new { steady = steady, member = { machine = MACHINE,
      limits = { snapshot_bytes = "8KiB" } } }
    cluster:start_all()
    cluster:ready()
    client = cluster:client { timeout = "60s" }
    await_agreement()
  end

  after_each(function()
    client:close()
    cluster:close()
  end)

  it("stop the minority, until its state is replaced", function()
    start()
    local wrong, status = spoil_leader()
    -- Each large command triggers one state comparison. A busy member may skip
    -- it, so the command is repeated, but only every 10 s. After many commands,
    -- the next leader would have to send the corrupt member a snapshot, which
    -- would repair that member too early.
    local again_at = 0
    cluster:wait("the leader to stop", function()
      if Cluster.now() > again_at then
        assert(client:propose(("x"):rep(9000)))
        again_at = Cluster.now() + 10
      end
      return not cluster:is_running(wrong)
    end)
    assert.equal(1, cluster:exit_code(wrong))
    local first, last = cluster:log_of(wrong):match("the state differs from"
      .. " that of a majority, since one of the entries (%d+) to (%d+): if"
      .. " luaraft lint finds a fault, upgrade first; then start"
      .. " this member once with luaraft serve %-%-replace%-state")
    assert.is_true(tonumber(first) > status.state_compared_index)
    assert.is_true(tonumber(last) >= status.last)

    local err
    local function serve(file)
      local code, _
      code, _, err = cluster:luaraft("serve %s --dir %s", file or MACHINE,
        cluster:dir_of(wrong))
      assert.matches("the state differs from that of a majority", err)
      return code
    end
    assert.equal("diverged", select(3, require "raft".node {
      dir = cluster:dir_of(wrong), machine = MACHINE }))
    assert.equal(7, serve "")
    local edited = cluster:dir_of(wrong) .. ".lua" -- the log has the code
    assert.equal(0, (Cluster.sh(("sed 1d %s > %s"):format(MACHINE, edited))))
    assert.equal(7, serve(edited))
    assert.equal(7, serve())
    assert.not_matches("listening", err)
    assert.equal(0, (Cluster.sh(assert(err:match "\n  (rm [^\n]*)"))))
    assert.equal(1, serve()) -- without further commands, it stops again

    local command = assert(err:match "\n  luaraft (serve [^\n]*)")
    local _, pid = Cluster.sh(("timeout 120 %s %s > /dev/null 2>&1 & echo $!")
      :format(Cluster.COMMAND, command))
    cluster.pids[wrong] = pid:match "%d+"
    await_agreement()
    assert.is_nil((io.open(cluster:dir_of(wrong) .. "/diverged")))
    cluster:kill(wrong, "TERM")
    cluster:wait_end(wrong)
    cluster:start(wrong)
    await_agreement()
    assert.equal(0, ask(wrong, "value"))
  end)

  it("keep serving with three different results, and are repaired", function()
    -- Keep the leader fixed. A new leader would repair the members with its own
    -- state.
    start(true)
    -- Wait until the cluster is idle, so that no states are compared between
    -- the "drift" queries below.
    cluster:ready()
    for _, id in ipairs { 1, 3, 3 } do
      ask(id, "drift")
    end
    local leader, status
    repeat
      for _ = 1, 64 do
        client:propose("value", function() end)
      end
      client:run()
      leader, status = cluster:leader()
    until status.diverged or status.last > 5000
    assert.is_true(status.diverged)
    assert(client:propose "value")

    for _, id in ipairs { leader % 3 + 1, (leader + 1) % 3 + 1 } do
      restart(id, { replace_state = true })
      await(id, "a new state", function(own)
        return own.snapshots_installed > 0
      end)
    end
    await_agreement()
    assert.is_false(select(2, cluster:leader()).diverged)
    for id = 1, 3 do
      assert.equal(1, ask(id, "value"))
    end
  end)

  it("are only reported without a majority, or without proof", function()
    start(true)
    local leader = cluster:leader()
    local second, third = leader % 3 + 1, (leader + 1) % 3 + 1
    cluster:kill(third)
    ask(second, "drift")
    write_until("a difference", function()
      return differing(leader) == 1 and differing(second) == 1
    end)
    assert.matches("trouble +the state differs from that of member " .. second,
      (select(2, cluster:luaraft("status --long --to %s",
        cluster.addresses[leader]))))
    restart(second, { replace_state = true })
    await(second, "a new state", function(status)
      return status.snapshots_installed > 0
    end)
    restart(third)

    assert(client:propose "delete")
    await_agreement()
    await_agreement() -- ensures that the previous snapshot is durable
    -- After the restart, this member's state has the same meaning but a
    -- different encoding, because the machine's restore() drops the field
    -- 'deleted', which the command "delete" has set.
    restart(third)
    write_until("a difference in form", function()
      return differing(third) == 2
    end)
    local taken = await(third, "a status", type).snapshots_taken
    write_until("further snapshots", function()
      assert.is_true(cluster:is_running(third))
      return await(third, "a status", type).snapshots_taken > taken + 2
    end)

    ask(second, "drift") -- this difference remains after a restore
    write_until("the member that has drifted to stop", function()
      return not cluster:is_running(second)
    end)
    assert.matches("differs from that of a majority", cluster:log_of(second))
    assert.is_true(cluster:is_running(third))
  end)
end)
