-- SPDX-License-Identifier: MIT
--
-- Tests the faults of packets, as an ordinary user. A service observes each
-- fault itself (peer.py).

local Cluster = require "spec.real.cluster"
local Runs = require "spec.real.chaos_runs"
local process = require "spec.real.process"
local rig = require "spec.real.relay.rig"
local user = require "spec.real.supervisor.user"

-- arrivals() returns the numbers of the datagrams that have reached a member,
-- and the age of the youngest in milliseconds. A link keeps its order, so a
-- stream of TCP waits for the datagrams before it.
local FAULTS = [[
local TWO = "10.77.0.2"
driver.faults = { network = true }
return raft.scenario { driver = driver, settle = false, run = function(cluster)
  local function arrivals(id, at_least)
    local numbers, youngest = {}, math.huge
    assert(cluster:wait_until(function()
      for number, ms in ask(cluster, id, "seen"):gmatch "(%d+):(%S+)" do
        numbers[#numbers + 1] = tonumber(number)
        youngest = math.min(youngest, tonumber(ms))
      end
      return #numbers >= (at_least or 0)
    end))
    return numbers, youngest
  end
  local function under(faults, at_least)
    if next(faults) then
      cluster:network(faults)
    end
    ask(cluster, 1, "burst", TWO, 100)
    cluster:heal_all()
    ask(cluster, 1, "stream", TWO, 1)
    local numbers, late = arrivals(2, at_least), 0
    for i = 2, #numbers do
      late = late + (numbers[i] < numbers[i - 1] and 1 or 0)
    end
    return #numbers, late
  end
  local function age(from, to)
    ask(cluster, from, "burst", "10.77.0." .. to, 1)
    return select(2, arrivals(to, 1))
  end
  assert(ask(cluster, 1, "user") ~= 0, "user")

  local count, late = under {}
  assert(count == 100 and late == 0, "no fault")
  count = under { loss = "15%" }
  assert(count < 100 and count > 50, "loss")
  count = under { duplicate = "20%" }
  assert(count > 100 and count < 150, "duplicate")
  count, late = under({ reorder = "20%", reorder_by = "20ms" }, 100)
  assert(count == 100 and late > 0, "reorder")
  count = under { corrupt = "15%" }
  assert(count < 100 and ask(cluster, 2, "damaged") > 0, "corrupt")
  count, late = under { delay = { "1us", "20ms" } }
  assert(count == 100 and late == 0, "jitter keeps the order")

  for fault, faults in pairs { delay = { delay = "30ms" },
                               jitter = { delay = { "30ms", "40ms" } } } do
    cluster:network(faults)
    assert(ask(cluster, 1, "stream", TWO, 1) >= 120, fault) -- two round trips
  end
  cluster:heal_all()
  cluster:network { tail = "100%", tail_by = "2s" } -- 2 ms or more
  assert(ask(cluster, 1, "stream", TWO, 1) >= 8, "tail")
  cluster:heal_all()
  ask(cluster, 1, "stream", TWO, 1)
  cluster:network { bandwidth = "100KiB" }
  assert(ask(cluster, 1, "stream", TWO, 51200) >= 500, "bandwidth")
  cluster:heal_all()
  cluster:slow_link(1, 2, "200ms")
  assert(age(1, 2) >= 200, "slow_link")
  cluster:slow_link(1, 3, "1h")
  age(3, 1) -- the other direction stays fast
  cluster:heal()
  age(1, 3)

  cluster:cut(1, 2)
  ask(cluster, 1, "burst", "10.77.0.255", 5, 4000) -- to all, in fragments
  assert(#arrivals(3, 5) == 5 and #arrivals(2) == 0, "cut")
  arrivals(1)
  age(2, 1)
  cluster:heal()

  ask(cluster, 1, "hold", TWO)
  ask(cluster, 3, "hold", TWO)
  ask(cluster, 1, "stream", TWO, 500000)
  cluster:reset(1, 2)
  assert(cluster:wait_until(function()
    return ask(cluster, 1, "reset_count") + ask(cluster, 2, "reset_count") == 2
  end) and ask(cluster, 3, "reset_count") == 0, "reset")
end }
]]

describe("faults of the packets of a service #once", function()
  local runs
  local it_here = rig.it(it, pending)

  before_each(function()
    runs = Runs.new()
  end)

  after_each(function()
    runs:close()
  end)

  local function scenario(text)
    return runs:scenario("peers", rig.PEERS .. text)
  end

  it_here("are seen by the service", function()
    local code, said = user.run(runs, scenario(FAULTS))
    assert.equal(0, code, said)
    assert.equal("", (runs:left()))
  end)

  it_here("and of disks begin when the scenario asks for them", function()
    local code, said = user.run(runs, scenario [[
return raft.scenario { driver = driver, members = 2, settle = false,
  run = function(cluster)
    cluster:slow_link(1, 2, "20ms")
    cluster:crash(2)
    cluster:restart(2)
    ask(cluster, 2, "user")
    assert(ask(cluster, 1, "stream", "10.77.0.2", 1) >= 40)
  end }
]])
    assert.equal(3, code, said) -- the service has no files
    assert.matches("network needs namespaces.*disk needs a supervisor.*"
      .. "inconclusive: the faults of disks have reached nothing", said)
  end)

  it_here("are part of a mix only if the driver opts in", function()
    local text = [[
driver.faults = { network = %s }
local n = raft.nemesis
return raft.scenario { driver = driver, members = 1, settle = false,
  run = function(cluster)
    n.mix { n.network { lasts = "1ms" }, n.pause { lasts = "1ms" },
      weights = { 1000, 1 } }:once(cluster)
  end }
]]
    local FAULT_OF = { ["true"] = "network loss", ["nil"] = "pause" }
    for opted, fault in pairs(FAULT_OF) do
      local _, said = user.run(runs, scenario(text:format(opted))
        .. " --namespaces")
      assert.matches("nemeses: " .. fault .. " 1", said)
    end
  end)

  it_here("#full do not count partitions that members bypass", function()
    local code, said = user.run(runs, scenario [[
return raft.scenario { driver = driver, members = 2,
  run = function(cluster) cluster:partition(1, 2) end }
]])
    assert.equal(3, code, said)
    assert.matches("the partitions cut nothing", said)
  end)

  it_here("#full do what docs/reference/injection.md says", function()
    if Cluster.sh "command -v etcd" ~= 0 then
      pending "etcd is not installed"
      return
    end
    local file = assert(io.open("docs/reference/injection.md", "rb"))
    local path = runs:write("bad", (file:read "*a":match "```\n(.-)```"))
    file:close()
    local code, said = user.run(runs, path)
    assert.equal(0, code, said)
    assert.matches("network loss %d", said)
  end)

  -- The limit holds only within the new user namespace.
  local FORBIDDEN = "unshare -Ur sh -c 'echo 0 >"
    .. " /proc/sys/user/max_net_namespaces; exec \"$@\"' sh"

  it_here("name the setting that forbids them; others go on", function()
    local text = [[
driver.faults = { network = true }
local loss, kill = raft.nemesis.network {}, raft.nemesis.kill { lasts = "1ms" }
return raft.scenario { driver = driver, members = 1, settle = false,
  run = function(cluster) (%s):run(cluster, nil, 1) end }
]]
    local NEED = "the setting user.max_net_namespaces above 0"
    local path = scenario(text:format "loss")
    local code, said = runs:run(path, FORBIDDEN)
    assert.equal(3, code, said)
    assert.matches("nemesis.network on peer needs " .. NEED, said, 1, true)
    code, said = runs:run(path .. " --namespaces", FORBIDDEN)
    assert.equal(1, code, said)
    assert.matches("this host lacks " .. NEED, said, 1, true)
    code, said = runs:run(scenario(text:format [[raft.nemesis.mix { loss, kill,
      every = "1ms" }]]), FORBIDDEN)
    assert.equal(0, code, said)
    assert.matches("which need " .. NEED .. ".*nemeses: kill 1", said)
  end)

  -- Lists the processes that have the run's directory in their environment.
  local function processes()
    return select(2, Cluster.sh(("grep -lsF 'TMPDIR=%s/' /proc/[0-9]*/environ")
      :format(runs.dir)))
  end

  for _, signal in ipairs { "INT #full", "KILL" } do
    it_here("leave nothing behind after SIG" .. signal, function()
      local path = scenario [[
driver.faults = { network = true, disk = true }
return raft.scenario { driver = driver, members = 2, run = function(cluster)
  cluster:pause(2)
  print "paused"
  cluster:sleep "5min"
end }
]]
      user.give(runs)
      local pid = runs:start(path, "stdbuf -oL " .. user.prefix())
      Runs.wait("the pause", function()
        return (runs:read "run.out" or ""):find "paused"
      end)
      local relays = 0
      for other in processes():gmatch "%d+" do
        relays = relays
          + (process.read(other, "cmdline"):find "relay.main" and 1 or 0)
      end
      assert.equal(1, relays)
      Cluster.sh(("kill -%s %s"):format(signal:match "%u+", pid))
      Runs.wait("the end of all", function()
        return processes() == "" and runs:left() == ""
      end)
    end)
  end
end)
