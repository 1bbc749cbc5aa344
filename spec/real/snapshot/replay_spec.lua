-- SPDX-License-Identifier: MIT
--
-- Real members check their replays against the file "results", and keep the
-- file "diverged" until their state is replaced.

local Cluster = require "spec.real.cluster"
local input = require "raft.support.input"
local raft = require "raft"

local MACHINE = "spec/real/machines/memoised.lua"

describe("real: a replay", function ()
  local cluster, dir

  local function sh(format, ...)
    local code, out = Cluster.sh(format:format(...))
    assert.equal(0, code, out)
    return out
  end

  local function call(method, times)
    local client, result = cluster:client(), nil
    for _ = 1, times or 1 do
      result = select(2, assert(client[method](client, "day")))
    end
    client:close()
    return result
  end

  local function stop(signal)
    cluster:kill(1, signal or "TERM")
    cluster:wait_end(1)
  end

  local function start(more)
    cluster:start(1, nil, more)
    return select(2, cluster:ready())
  end

  local function snapshot()
    cluster:wait("a snapshot", function ()
      local ok, _, code = raft.admin(dir):snapshot()
      return ok or code == "exists"
    end)
  end

  local function new(count)
    cluster = Cluster.new { count = count, member = { machine = MACHINE } }
    dir = cluster:dir_of(1)
  end

  -- Leaves a member with two days in its snapshot, and three in its log.
  local function begin()
    new(1)
    start()
    call("propose", 2)
    snapshot()
    assert.equal(5, call("propose", 3))
    return select(2, cluster:ready())
  end

  local function repair()
    cluster.member.machine = cluster.dir .. "/memoised.lua"
    sh("sed 's/if known.* then/do/' %s > %s", MACHINE, cluster.member.machine)
    return start { repair = 1 }
  end

  after_each(function ()
    cluster:close()
  end)

  it("is checked after SIGKILL, and a repair ends the trouble", function ()
    local before = begin()
    cluster:wait("the record", function ()
      return ((input.read(dir .. "/results") or ""):byte(25) or 0)
        >= before.applied
    end)
    stop "KILL"
    local status = start()
    assert.equal("replay_differs", status.troubles[1].name)
    assert.equal(before.snapshot_index + 1, status.replay_differs_from)
    assert.equal(2, call "query")
    stop()
    assert.is_nil(repair().replay_differs_from)
    assert.equal(5, call "query")
  end)

  it("is set aside, where later snapshots cannot displace it", function ()
    begin()
    stop()
    sh("mkdir %s/replay-new; touch %s/replay-new/left", dir, dir)
    local last = start().replay_differs_to
    cluster:await_log(1, "are set aside in")
    for _ = 1, 3 do
      call "propose"
      snapshot()
    end
    stop()
    assert.equal(last, repair().replay_differs_to)
    stop()
    sh("mv %s %s.old", dir, dir)
    sh("mv %s.old/replay-%d %s", dir, last, dir)
    repair()
    assert.equal(5, call "query")
  end)

  local SAMPLE = "spec/fixture/formats/results.tar.gz"

  for _, case in ipairs {
    { "missing", "rm DIR/results" },
    { "short", "truncate -s 50 DIR/results" },
    { "torn", "echo torn | dd of=DIR/results bs=1 seek=40 conv=notrunc" },
    { "foreign", "tar xzf " .. SAMPLE .. " -C DIR results" },
  } do
    it("raises no alarm with a record that is " .. case[1], function ()
      begin()
      stop()
      sh("%s", (case[2]:gsub("DIR", dir)))
      assert.is_nil(start().replay_differs_from)
    end)
  end

  it("raises no alarm with the record of a copy's other history", function ()
    local function run(method, times)
      start()
      local client = cluster:client()
      for _ = 1, times do
        assert(client:propose { method, "a", 1 })
      end
      client:close()
      assert.is_nil(cluster:status(1).replay_differs_from)
      stop()
    end
    new(1)
    cluster.member.machine = "raft.kv"
    run("set", 1)
    sh("cp -a %s %s.one; cp -a %s %s.two", dir, dir, dir, dir)
    run("add", 20)
    sh("mv %s %s.old; mv %s.one %s", dir, dir, dir, dir)
    sh("cp %s.old/results %s", dir, dir) -- its entry is beyond the log
    run("set", 40)
    sh("rm -r %s; mv %s.two %s", dir, dir, dir)
    run("set", 1)
    run("set", 40)
    sh("cp %s.old/results %s", dir, dir) -- its entry has another term
    run("set", 1)
  end)

  it("is checked against the record of version 1.2.0", function ()
    new(1)
    sh("rm %s/*; tar xzf %s -C %s", dir, SAMPLE, dir)
    cluster:start(1, nil, { listen = cluster.addresses[1], mixed_vm = true })
    cluster:await_log(1, "a replay of the entries %d+ to %d+ gave other")
  end)

  it("is forbidden until --replace-state has got a snapshot", function ()
    new(3)
    cluster:start_all()
    cluster:ready()
    for id = 1, 3 do
      cluster:kill(id)
      cluster:wait_end(id)
    end
    sh("echo it differed > %s/diverged", dir)
    cluster.pids[1] = sh("timeout 120 %s serve %s --dir %s --replace-state"
      .. " >> %s.log 2>&1 & echo $!", Cluster.COMMAND, MACHINE, dir, dir)
      :match "%d+"
    cluster:await_log(1, "serve: listening at")
    cluster:kill(1, "TERM")
    cluster:wait("the end of serve", function ()
      return Cluster.has_ended(cluster.pids[1])
    end)
    assert.truthy(input.read(dir .. "/diverged"))
    cluster:start(1, nil, { replace_state = true })
    cluster:start(2)
    cluster:wait("the file to go", function ()
      return not input.read(dir .. "/diverged")
    end)
    assert.equal(1, cluster:status(1).snapshots_installed)
  end)
end)
