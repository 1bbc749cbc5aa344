-- SPDX-License-Identifier: MIT
--
-- Members that cannot be reached: the log and the status name the reason.

local Cluster = require "spec.real.cluster"
local probe = require "raft.probe"
local raft = require "raft"

describe("a member that cannot reach another one", function ()
  local dir, host, nodes, silent

  before_each(function ()
    dir, host, nodes = Cluster.folder(), Cluster.host(), {}
  end)

  after_each(function ()
    for _, node in ipairs(nodes) do
      node:close()
    end
    if silent then
      probe.socket_close(silent)
    end
    Cluster.sh("rm -rf " .. dir)
  end)

  local function start(name, members, log)
    local path = dir .. "/" .. name
    assert(raft.init { id = 1, dir = path, name = name, members = members })
    local node = assert(raft.node { dir = path, machine = "raft.kv",
      on_log = log and function (record) log[#log + 1] = record end })
    nodes[#nodes + 1] = node
    return node
  end

  it("reports each reason once, and only after two seconds", function ()
    local log = {}
    silent = assert(probe.socket_listen(host, 7104)) -- accepts nothing
    start("other", { host .. ":7105" })
    local node = start("spec", { host .. ":7101", "name.invalid:7102",
      host .. ":7103", host .. ":7104", host .. ":7105" }, log)
    local reasons
    local ends = Cluster.now() + Cluster.WAIT
    repeat
      assert(Cluster.now() < ends)
      assert(node:step "100ms")
      reasons = {}
      local _, status = assert(node:status())
      for _, member in ipairs(status.members) do
        reasons[member.id] = member.unreachable
      end
    until reasons[2] and reasons[3] and reasons[4] and reasons[5]
    assert.same({ [2] = "the name does not resolve",
      [3] = "no process listens", [4] = "no response",
      [5] = "a member of another cluster answers there" }, reasons)
    ends = Cluster.now() + 3 -- time for several more connection attempts
    while Cluster.now() < ends do
      assert(node:step "100ms")
    end
    local traced, opened = { 0, 0, 0, 0, 0 }, nil
    for _, record in ipairs(log) do
      if record.kind == "replica.opened" then
        opened = record.time
      elseif record.kind == "replica.unreachable" then
        -- The warning is delayed, because the peer may only be restarting.
        assert.truthy(record.time - opened >= 2000000)
      end
      if record.kind == "replica.unreachable"
        or record.kind:find "^replica.refused" then
        traced[record.fields.peer] = traced[record.fields.peer] + 1
        assert.matches(reasons[record.fields.peer], record.fields.reason
          or reasons[5], 1, true)
      end
    end
    assert.same({ 0, 1, 1, 1, 1 }, traced)
  end)
end)

describe("a member whose own name is a loopback address", function ()
  local dir

  before_each(function ()
    dir = Cluster.folder()
  end)

  after_each(function ()
    Cluster.sh("rm -rf " .. dir)
  end)

  -- Starts member 1 of a cluster with these addresses, and returns the warnings
  -- that it logs.
  local function warnings(members)
    local log = {}
    assert(raft.init { id = 1, dir = dir .. "/1", members = members })
    local node = assert(raft.node { dir = dir .. "/1", machine = "raft.kv",
      on_log = function (record)
        if record.kind == "server.warning" then
          log[#log + 1] = record.fields.why
        end
      end })
    assert(node:close())
    return log
  end

  it("warns if other members have other hosts", function ()
    local address = Cluster.name() .. ":7101"
    assert.same({ address .. " is a loopback address on this host, so "
      .. "members on other hosts cannot connect: correct /etc/hosts, or use "
      .. "--listen" }, warnings { address, "host2.invalid:7101" })
  end)

  it("does not warn if all members are on this host", function ()
    local host = Cluster.name()
    assert.same({}, warnings { host .. ":7101", host .. ":7102",
      "localhost:7103", "127.0.0.1:7104" })
  end)
end)
