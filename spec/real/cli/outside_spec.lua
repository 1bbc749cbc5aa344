-- SPDX-License-Identifier: MIT
--
-- Tests an operator who cannot reach the members' own addresses. "tunnel:N"
-- leads to member N, and "balancer:1" to each member in turn. Member 1 leads.

local Cluster = require "spec.real.cluster"
local core = require "raft.core"
local raft = require "raft"
local request = require "raft.internal.member.admin.request"

describe("an operator outside the cluster's network", function ()
  local ask, cluster, turn, sessions = core.ask, nil, 0, 100
  local acted, at_own_address

  local function open(to, member)
    return raft.admin { to = to, tls = cluster.member.tls, member = member }
  end

  local function result(...)
    return (select(2, assert(...)))
  end

  lazy_setup(function ()
    cluster = Cluster.new { tls = true, steady = true,
      member = { machine = "raft.kv" } }
    for id = 3, 1, -1 do
      cluster:start(id)
    end
    cluster:ready()
  end)

  lazy_teardown(function ()
    cluster:close()
  end)

  before_each(function ()
    local chosen = {}
    acted = {}
    at_own_address = function () return nil, "refused", "unreachable" end
    core.ask = function (at, method, ...)
      local kept, id = select(5, ...) or {}, tonumber(at:match "^tunnel:(%d)")
      if at == "balancer:1" then
        turn = chosen[kept] and turn or turn % 3 + 1
        chosen[kept] = chosen[kept] or turn
        id = chosen[kept]
      end
      if id then
        acted[method] = id
        return ask(cluster.addresses[id], method, ...)
      elseif at:find "/" then
        return ask(at, method, ...)
      end
      return at_own_address(method)
    end
  end)

  after_each(function ()
    core.ask = ask
  end)

  for _, to in ipairs { "tunnel:2", "balancer:1" } do
    it("changes the members through " .. to, function ()
      for priority = 1, 3 do
        turn = priority
        assert(open(to):set { priorities = { { 3, priority } } })
        local now = result(open(to):members())
        assert.same({ "leader", priority },
          { now.role, now.members[3].priority })
      end
    end)

    it("saves a backup through " .. to, function ()
      local file = cluster.dir .. "/backup"
      assert(raft.backup.save { to = to, tls = cluster.member.tls,
        file = file })
      assert.equal("spec", result(raft.backup.verify(file)).name)
    end)

    it("upgrades, with a dry run and a backup, through " .. to, function ()
      sessions = sessions + 1
      local wanted = { machine = "raft.kv", backup_dir = cluster.dir,
        limits = { sessions = sessions }, dry_run = true }
      assert(open(to):upgrade(wanted))
      assert.is_truthy(acted.read_log)
      wanted.dry_run = false
      local upgraded = result(open(to):upgrade(wanted))
      assert.is_nil(upgraded.backup_error)
      assert.equal(upgraded.number - 1,
        result(raft.backup.verify(upgraded.backup)).machine_version)
    end)
  end

  it("does not upgrade through a follower that lacks the active version",
    function ()
      local routed, admin = core.ask, open "tunnel:2"
      local active = result(request.send(admin, "version", {}, 60e6)).number
      core.ask = function (at, method, ...)
        local answer, message, code, detail = routed(at, method, ...)
        if method == "version" then
          answer.number = active - 1
        end
        return answer, message, code, detail
      end
      local _, message, code = admin:upgrade { machine = "raft.kv",
        replaces = active, limits = { sessions = 99 } }
      assert.equal("conflict", code)
      assert.matches("is active on this member", message)
    end)

  it("does not upgrade through a witness, which has no backup", function ()
    local routed = core.ask
    core.ask = function (at, method, ...)
      local answer, message, code, detail = routed(at, method, ...)
      if method == "forward" then
        answer.members[2].witness = true
      end
      return answer, message, code, detail
    end
    assert.matches("member 2 cannot take its place",
      (select(2, request.send(open "tunnel:2", "version", {}, 1e5))))
  end)

  it("reaches the member that is meant through a balancer", function ()
    assert.same({ 1, 2, 3 }, result(open "balancer:1":erase_history()).erased)
    for id = 1, 3 do
      turn = id
      open("balancer:1", id):snapshot()
      assert.equal(id, acted.snapshot)
    end
  end)

  it("never acts on another member", function ()
    local _, message, code = open("tunnel:2", 3):snapshot()
    assert.equal("unreachable", code)
    assert.matches("tunnel:2: expected member 3, got member 2", message)
    _, message, code = request.send(open "tunnel:2", "step_down", {}, 1e5)
    assert.equal("not_leader", code)
    assert.matches("member 1 leads, and member 2 cannot take its", message)
    assert.is_nil(acted.snapshot or acted.step_down)
  end)

  it("never acts on another cluster at the leader's address", function ()
    at_own_address = function (method)
      assert(method == "members" or method == "status", method)
      return { id = 1, leader = 1, members = {}, cluster = "0123" }
    end
    assert(open "tunnel:2":set { priorities = "3=9" })
  end)

  it("waits only once for a silent address of the leader", function ()
    local now, waited_us = core.now, 0
    finally(function () core.now = now end)
    core.now = function () return now() + waited_us end
    at_own_address = function ()
      waited_us = waited_us + 2e6
      return nil, "timed out", "timeout"
    end
    local admin = open "tunnel:2"
    for _ = 1, 3 do
      assert.equal(1, result(admin:members()).id)
    end
    assert.equal(2e6, waited_us)
  end)

  it("returns to the same member after its connection has closed", function ()
    local made = assert(request.find(open("balancer:1", 3)))
    finally(function () made:close() end)
    cluster:kill(3)
    cluster:start(3)
    cluster:ready()
    assert.equal(3, result(made:ask("status", {}, 60e6)).id)
  end)
end)
