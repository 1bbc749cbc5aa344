-- SPDX-License-Identifier: MIT
--
-- Tests the evidence with which luaraft chaos passes another service, the gaps
-- that cost a run its verdict, and what is kept of a run that ends early.

local Cluster = require "spec.real.cluster"
local Runs = require "spec.real.chaos_runs"
local json = require "raft.internal.support.json"
local service = require "spec.real.flaws.service"

local IMPATIENT =
  'require("raft.internal.chaos.external.readiness").recovery.limit_us'
  .. " = 2000000"

describe("the evidence for a run of another service #once", function()
  local runs

  before_each(function()
    runs = Runs.new()
  end)

  after_each(function()
    runs:close()
  end)

  -- Returns the output, and the evidence in the line of JSON.
  local function check(expected, given)
    given.wanted = given.wanted or { calls = 60 }
    local code, said = runs:run(service.scenario(runs, given)
      .. " --json --keep kept")
    assert.equal(expected, code, said)
    local _, line = assert(json.decode(said:match '{[^\n]*"verdict"[^\n]*'))
    return said, line.evidence
  end

  it("has final reads of each member, and of one that no client has", function()
    local said, evidence = check(0, { concurrency = 1 })
    local last = evidence.members[3]
    assert.is_true(last.final_reads > 0)
    assert.equal(last.final_reads, evidence.members[1].final_reads)
    assert.same({ true, evidence },
      { json.decode(runs:read "kept/evidence.json") })
    local lines = "answers by member: 1: %d+, 2: %d+, 3: " .. last.answers
      .. "\n  final reads by member: 1: "
    assert.matches(lines, said)
    assert.matches(lines, runs:read "kept/summary.txt")
    assert.matches('{:process "final%-3", :type :ok[^\n]*:node 3}',
      runs:read "kept/history.edn")
  end)

  it("comes from a restarted member, to which its client returns", function()
    check(0, { flaw = "lies", run = [[
      local client = cluster:client(3, { timeout = "60s" })
      cluster:kill(3)
      assert(client:query { "get", "x" } == nil)
      cluster:restart(3)
      assert(cluster:wait_until(function()
        return client:query { "get", "x" } == -1
      end), "member 3 was not asked")]] })
  end)

  it("is missing if a member never answers", function()
    assert.matches("\n  warning: member 3 has never answered a client[^\n]*\n",
      (check(3, { flaw = "errs" })))
  end)

  it("need not come from members that are known to serve no clients", function()
    assert.matches("unheard_member.*3: 0 %(refused %d+%)",
      (check(3, { flaw = "refuses" })))
    for _, driver in ipairs { "driver.has_leader = true",
      "function driver.serves_clients(place) return place.id < 3 end",
    } do
      Cluster.sh(("rm -r %s/kept"):format(runs.dir))
      assert.matches("3: 0 (serves no clients)",
        check(0, { flaw = "errs", driver = driver }), 1, true)
    end
  end)

  it("comes from followers if the driver asks for that", function()
    local _, evidence = check(0, { driver = [[driver.has_leader = true
      function driver.serves_clients() return true end]] })
    assert.is_true(evidence.members[3].final_reads > 0)
  end)

  it("fails a member that hangs", function()
    assert.matches("liveness: member 3 has not recovered from the faults",
      (check(1, { flaw = "hangs", driver = IMPATIENT,
        run = "cluster:kill(3)" })))
  end)

  it("fails one that no longer listens, if the driver has no 'ready'",
      function()
    assert.matches("member 3 has not recovered .* %(cannot connect",
      (check(1, { run = "cluster:kill(3)", driver = IMPATIENT .. [[

        require("raft.internal.chaos.external.cluster").SETTLE_US = 0
        local start = driver.start
        function driver.start(place)
          return place.start == "again" and { "sleep", 1000 } or start(place)
        end
        driver.ready = nil]] })))
  end)

  it("fails a member that is silent to its final reads #full", function()
    assert.matches("liveness: member 3 has not recovered from the faults: it"
      .. " answers no final read", (check(1, { flaw = "hangs",
        driver = "driver.ready = nil", nemesis = "nemesis.schedule { { at ="
          .. ' "900ms", "kill", 3 } }', wanted = { played = true } })))
  end)

  -- The client of the final reads is the third, and so belongs to member 3.
  it("only warns of a wiped member that hangs", function()
    assert.matches("warning: member 3 has not recovered from the loss",
      (check(0, { flaw = "hangs", concurrency = 2,
        driver = 'require("raft.internal.chaos.external.cluster")'
          .. ".SETTLE_US = 500000",
        wanted = { faults = { wipe = 1 }, calls = 20 },
        nemesis = 'nemesis.wipe { target = 3, every = "100ms" }' })))
  end)

  for flaw, dropped in pairs { none = "0", never_syncs = "[1-9]%d+" } do
    it("has the bytes that a crash drops, with the flaw " .. flaw, function()
      assert.matches("bytes dropped by each crash: " .. dropped .. "\n",
        (check(0, { flaw = flaw, members = 1,
          driver = "driver.faults = { disk = true }", run = [[
          client_of(cluster, 1):propose { "set", "x", 1 }
          cluster:crash(1)]] })))
    end)
  end

  it("is missing if no write was followed", function()
    assert.matches("inconclusive: the faults of disks have reached nothing",
      (check(3, { flaw = "writes_elsewhere", members = 1,
        driver = "driver.faults = { disk = true }", run = [[
        client_of(cluster, 1):propose { "set", "x", 1 }
        cluster:crash(1)]] })))
  end)

  -- The members talk only while they serve a call.
  local CUTS = [[
    local client = client_of(cluster, 1)
    local function write()
      assert(cluster:wait_until(function()
        return client:try("propose", { "set", "x", 1 })
      end))
    end
    write()
    cluster:partition(2, 3)
    cluster:sleep "250ms"
    cluster:heal()
  ]]

  for unit, driver in pairs { connections = "driver.cuts = true",
    packets = "driver.faults = { network = true }",
  } do
    it("has the " .. unit .. " that each cut stops", function()
      local said, evidence = check(0, { driver = driver,
        run = CUTS .. "cluster:sleep '10ms' cluster:partition(1, 3) write()" })
      assert.matches(unit .. " stopped by each cut: 0, [1-9]%d*\n", said)
      assert.same({ { 1, 3 }, { 3, 1 } }, evidence.cuts[2].links)
    end)

    it("is missing if the cuts stop no " .. unit, function()
      assert.matches("inconclusive: the partitions have stopped no " .. unit,
        (check(3, { driver = driver, run = CUTS })))
    end)
  end

  it("survives a cut that holds hundreds of connections", function()
    local _, evidence = check(0, { driver = "driver.cuts = true", run = [[
      local client = client_of(cluster, 1)
      cluster:cut(3, 1)
      for _ = 1, 300 do
        client:query { "get", "x" }
      end
      cluster:heal()
      client:query { "get", "x" }]] })
    assert.is_true(evidence.cuts[1].stopped > 0)
  end)

  -- Interrupts a run of an hour, when 300 calls have been answered.
  local function interrupt(given)
    given.driver = [[
      local call, calls = driver.call, 0
      function driver.call(conn, command)
        local answer = call(conn, command)
        calls = calls + 1
        if calls == 300 then conn:run { "touch", "enough" } end
        return answer
      end]]
    local pid = runs:start(service.scenario(runs, given) .. " --time 1h")
    Runs.wait("300 calls", function()
      return runs:read "enough"
    end)
    Cluster.sh("kill -INT " .. pid)
    local code, said = runs:finish()
    assert.matches(":type :ok", runs:read "registers-1-chaos/history.edn")
    assert.equal("", (runs:left()))
    return code, said
  end

  it("is kept after Ctrl-C, without a verdict", function()
    local code, said = interrupt { members = 1 }
    assert.equal(3, code, said)
    assert.matches("interrupted; 1 seed ran; failures: none; inconclusive",
      said)
  end)

  it("is judged after Ctrl-C", function()
    local code, said = interrupt { members = 1, flaw = "lies",
      nemesis = 'nemesis.limit(1, nemesis.kill { every = "1ms" })' }
    assert.equal(1, code, said)
    assert.matches("register: not linearizable", said)
  end)

  it("leaves the logs of a service that cannot start", function()
    local code, said = runs:run(service.scenario(runs, { members = 1,
      driver = 'driver.start = function() return { "no-such-program" } end' })
      .. " --keep kept")
    assert.equal(1, code, said)
    assert.matches("no-such-program", runs:read "kept/members/1.log", 1, true)
  end)
end)
