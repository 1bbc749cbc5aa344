-- SPDX-License-Identifier: MIT
--
-- The option 'promises' of workloads, in the simulator.

local raft = require "raft"

local workload, nemesis = raft.workload, raft.nemesis

-- A set that each member keeps for itself, and sends to the next one after
-- 'delay'. Member 'deaf' ignores what it receives.
local function gossip(delay, deaf)
  return function (node)
    local sets = {}
    local function add(key, value)
      sets[key] = sets[key] or {}
      sets[key][value] = true
    end
    local function spread()
      for _, peer in ipairs(node.peers) do
        node:send(peer, { type = "sets", sets = sets })
      end
      node:after("spread", delay, spread)
    end
    node:on("request", function (request)
      local verb, key, list = request.command[1], request.command[2], {}
      if verb == "add" then
        add(key, request.command[3])
      end
      for value in pairs(sets[key] or {}) do
        list[#list + 1] = value
      end
      table.sort(list)
      node:reply(request, list)
    end)
    node:on("sets", function (message)
      for key, set in pairs(node.id ~= deaf and message.sets or {}) do
        for value in pairs(set) do
          add(key, value)
        end
      end
    end)
    node:after("spread", delay, spread)
  end
end

local function run_gossip(program, given)
  return raft.scenario { members = 3, duration = "1s", program = program,
    workload = workload.set(given) }:run { seed = 1 }
end

local EVENTUAL = { "replicas-agree", "no-lost-writes" }

describe("a workload with promises", function ()
  it("gives replicas time to converge", function ()
    local slow = gossip "8s"
    assert.is_false(run_gossip(slow, {}).ok)
    local result = run_gossip(slow, { promises = EVENTUAL })
    assert.matches("ok\n.*replicas%-agree: kept.*no%-lost%-writes: kept: 0 of",
      tostring(result))
    result = run_gossip(slow, { promises = EVENTUAL, converge = "1s" })
    assert.matches("^set: replicas%-agree: the members differ in",
      result.violation.text)
  end)

  it("finds a replica that never converges", function ()
    local result = run_gossip(gossip("200ms", 3), { promises = EVENTUAL })
    assert.matches("has the element %d+, which member 3 lacks",
      tostring(result))
  end)

  it("finds that stale reads miss a client's own writes #slow", function ()
    local function run(read)
      return raft.scenario { members = 3, machine = "raft.kv", duration = "10s",
        workload = workload.register { read = read, keys = 1, pause = "5ms",
          promises = { "read-your-writes", "replicas-agree" } },
        nemesis = nemesis.partition {} }:run { seed = 1 }
    end
    assert.is_true(run "linear".ok)
    assert.matches("^register: read%-your%-writes: %d+ of %d+ reads missed",
      run "stale".violation.text)
  end)

  -- A real member that was removed may be up for a while, with an old state.
  it("does not compare a member that may have been removed", function ()
    local removed
    local remover = { run = function (_, cluster)
      cluster:sleep "500ms"
      local leader = cluster:await_leader()
      removed = cluster:others(leader)[1]
      cluster:partition({ leader }, cluster:others(leader))
      -- The change never commits.
      assert(cluster:set_members(cluster:others(removed), {}, { wait = false }))
    end }
    local result = raft.scenario { members = 3, machine = "raft.kv",
      duration = "5s", workload = workload.counter { promises = EVENTUAL },
      nemesis = remover }:run { seed = 1 }
    assert.is_true(result.ok, tostring(result))
    for _, operation in result.history:each() do
      assert.not_equal("final-" .. removed, operation.process)
    end
  end)

  it("does not wait for a member that has lost its disk", function ()
    local result = raft.scenario { members = 3, machine = "raft.kv",
      duration = "5s", workload = workload.counter { promises = EVENTUAL },
      nemesis = nemesis.wipe { every = "1s" } }:run { seed = 1 }
    assert.matches(": ok\n  nemeses: wipe 1", tostring(result))
  end)

  it("may be one of several", function ()
    local result = raft.scenario { machine = "raft.machines.rooms",
      duration = "2s", workload = workload.all {
        workload.queue { promises = { "at-least-once" } },
        workload.append { promises = EVENTUAL }, workload.bank {} },
    }:run { seed = 1 }
    assert.matches(": ok\n.*queue: at%-least%-once: kept: 0 of .*append:"
      .. " replicas%-agree: kept", tostring(result))
  end)

  it("has no verdict if it tests nothing", function ()
    local result = raft.scenario { machine = "raft.kv", duration = "1s",
      workload = workload.register { mix = { write = 1 },
        promises = { "monotonic-reads" } } }:run { seed = 1 }
    assert.matches("^register: monotonic%-reads: no client", result.unknown)
  end)

  it("refuses promises that it cannot check", function ()
    for _, row in ipairs {
      { "set", { promises = { "at-least-once" } }, "that a set can make" },
      { "set", { promises = {} }, "expected a list of promises" },
      { "bank", { promises = EVENTUAL }, "counter or queue, got bank" },
      { "set", { converge = "1s" }, "expected promises beside it" },
    } do
      assert.error_matches(function ()
        workload[row[1]](row[2])
      end, "workload." .. row[1] .. ": .*" .. row[3])
    end
  end)
end)
