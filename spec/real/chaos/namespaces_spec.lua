-- SPDX-License-Identifier: MIT
--
-- Tests luaraft chaos --namespaces, which partitions members at the network
-- level.

local Runs = require "spec.real.chaos_runs"
local rig = require "spec.real.relay.rig"
local user = require "spec.real.supervisor.user"
local whole_file = require "spec.support.whole_file"

describe("luaraft chaos --namespaces #once", function ()
  local runs
  local it_with_namespaces = rig.it(it, pending)

  -- Writes the Lua module "count" for the scenarios. It counts the established
  -- connections in a member's network namespace. A scenario cannot read the
  -- output of a process, so a shell returns the count as its exit code.
  before_each(function ()
    runs = Runs.new()
    runs:write("count", [[
return function(hosts, id)
  local process = hosts:within(id, function()
    return require("raft.core").process_start { "sh", "-c",
      "exit $(grep -c ' 01 [0-9A-F]*:[0-9A-F]* ' /proc/net/tcp)" }
  end)
  return select(2, process:ended(10 * 1000 * 1000))
end
]])
  end)

  after_each(function ()
    runs:close()
  end)

  it_with_namespaces("cuts hosts off: connections stay, nothing passes",
  function ()
    local code, said = user.run(runs, runs:scenario("cut", [[
local count = require "count"
return raft.scenario { members = 3, run = function(cluster)
  local leader, client = ready(cluster), client_of(cluster)
  client:propose { "set", "x", 1 }
  cluster:settle()
  local hosts =
    require("raft.internal.support.user_code.user_line").unwrap(cluster)
      .handle.hosts
  local function established()
    return count(hosts, leader)
  end
  assert(established() >= 4, "links and clients")
  cluster:partition({ leader }, cluster:others(leader))
  client:propose { "set", "x", 2 }
  assert(established() >= 4, "half open")
  assert(cluster:wait_until(function()
    return cluster:leader() and cluster:leader() ~= leader
  end))
  local only = client_of(cluster, leader)
  assert(only:query({ "get", "x" }, { read = "stale" }) == 1)
  cluster:heal()
  cluster:settle()
  assert(only:query({ "get", "x" }, { read = "stale" }) == 2)
  cluster:cut("clients", 1)
  local cut = cluster:client(1, { only = true, timeout = "300ms" })
  assert(not cut:try("query", { "get", "x" }, { read = "stale" }))
  cluster:mend("clients", 1)
  assert(cut:query({ "get", "x" }, { read = "stale", timeout = "60s" }) == 2)
  cluster:network { bandwidth = "1MiB" }
  local began = cluster:now()
  client:propose { "set", "x", ("x"):rep(100000) }
  assert(cluster:now() - began > 190000, "to the leader, and to a follower")
end }
]]) .. " --namespaces")
    assert.equal(0, code, said)
    assert.equal("", (runs:left()))
  end)

  it_with_namespaces("does what docs/chaos.md says, with TLS", function ()
    local page = whole_file.read("docs/chaos.md")
    -- A busy computer needs longer than that for the first write with TLS.
    runs:until_enough({ faults = { any = 1 }, calls = 30 }, "majority",
      (page:match "```lua\n(.-)```":gsub('"500ms"', '"3s"')))
    local code, said = runs:run(page:match
      "```sh\nluaraft chaos ([^\n]+ %-%-namespaces)\n```" .. " --tls")
    assert.equal(0, code, said)
    assert.matches("nemeses: [cp]", said) -- a crash or a partition
  end)
end)
