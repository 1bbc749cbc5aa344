-- SPDX-License-Identifier: MIT
--
-- Which semantics real clusters get without asking.

local Cluster = require "spec.real.cluster"
local input = require "raft.internal.support.input"
local old_logs = require "spec.real.old_logs"
local raft = require "raft"
local request = require "raft.internal.member.admin.request"
local version = require "raft.internal.member.upgrade.version"
local workshop = require "spec.support.workshop"

local NEWEST = require("raft.machine.semantics").NEWEST
local PRINTS = workshop.around "print('got', command) return command"
local SERVICE = [[
  local S = require("raft.service").new()
  function S:init() self:after("1ms", "ring") end
  function S.timer:ring() self.has_rung = true end
  function S.query:rang() return self.has_rung end
  return S]]

local function new_cluster(member, source)
  local cluster = Cluster.new { member = member }
  finally(function () cluster:close() end)
  if source then
    member.machine = workshop.write(source, cluster.dir .. "/machine.lua")
  end
  return cluster
end

local function semantics_of(cluster)
  local leader = cluster:wait("a version", function ()
    local id, status = cluster:leader()
    return (status.machine_version or 0) > 0 and id
  end)
  local _, now = assert(request.send(raft.admin(cluster:dir_of(leader)),
    "version", {}, 60e6))
  return version.decode(now.code).semantics
end

describe("the newest semantics #once", function ()
  it("come with a new cluster, whose members print once", function ()
    local cluster = new_cluster({}, PRINTS)
    cluster:start_all()
    cluster:ready()
    local client = cluster:client()
    assert(client:propose "first")
    cluster:await_log(2, 'machine.print index=%d+ text="got first"')
    cluster:kill(2)
    cluster:start(2)
    cluster:ready()
    assert(client:propose "second")
    client:close()
    cluster:await_log(2, "got second")
    assert.equal(1, select(2, cluster:log_of(2):gsub("got first", "")))
    assert.is_falsy(cluster:status(2).has_ticks)
  end)

  it("wait for an upgrade in a cluster that had none", function ()
    local cluster = Cluster.new { count = 1, member = { machine = "raft.kv" } }
    finally(function () cluster:close() end)
    old_logs.install(cluster, "nulls")
    cluster:start(1)
    assert.equal(1, semantics_of(cluster))
    local function status(flag)
      return (select(2, cluster:luaraft("status --to %s %s",
        cluster.addresses[1], flag)))
    end
    local CURE = "version 1 has semantics 1; luaraft upgrade brings " .. NEWEST
    cluster:await_log(1, CURE)
    assert.matches(CURE, status "")
    assert.matches(CURE .. ".*raft.is_empty.*keeps floats", status "--long")
    assert(raft.admin(cluster:dir_of(1))
      :upgrade { machine = "raft.kv", backup = false })
    assert.equal(NEWEST, semantics_of(cluster))
    assert.not_matches("semantics", status "--long")
  end)

  it("are not taken away by the upgrade of an older luaraft", function ()
    local cluster = new_cluster { machine = "raft.kv" }
    cluster:start_all()
    local newest = semantics_of(cluster)
    local admin = raft.admin(cluster:dir_of((cluster:ready())))
    local _, now = assert(request.send(admin, "version", {}, 60e6))
    local _, code = assert(raft.core.decode(now.code))
    code.semantics = newest - 1
    local ok, message, why = request.send(admin, "upgrade",
      { { code = select(2, raft.core.encode(code)) } }, 60e6)
    assert.same({ nil, "unsupported" }, { ok, why })
    assert.matches(("expected semantics %d, as the active version has, got %d:"
      .. " update luaraft"):format(newest, newest - 1), message)
    assert.equal(newest, semantics_of(cluster))
  end)

  it("end with an upgrade that leaves the sandbox", function ()
    local cluster = Cluster.new { count = 1, member = { machine = "raft.kv" } }
    finally(function () cluster:close() end)
    cluster:start(1)
    assert.equal(NEWEST, semantics_of(cluster))
    cluster:kill(1)
    cluster:start(1, nil, { sandbox = false })
    assert(raft.admin(cluster:dir_of((cluster:ready())))
      :upgrade { machine = "raft.kv", sandbox = false, backup = false })
    assert.is_true(semantics_of(cluster) < NEWEST)
  end)

  it("come with a new cluster, although a member is absent", function ()
    local cluster = new_cluster({}, SERVICE)
    cluster:start(1)
    cluster:start(2)
    local client = cluster:client()
    cluster:wait("the timer of init", function ()
      return select(2, client:query { "rang" }) == true
    end, client)
    client:close()
    assert.equal(NEWEST, semantics_of(cluster))
  end)

  it("stop a new cluster whose file fails under them", function ()
    local cluster = Cluster.new { count = 1 }
    finally(function () cluster:close() end)
    cluster:start(1, nil, { machine = workshop.write(workshop.around("",
      "assert(not pcall(function() return os.clock end), 'too new')"),
      cluster.dir .. "/machine.lua") })
    assert.equal(1, cluster:exit_code(1))
    assert.matches("a new cluster needs semantics " .. NEWEST .. ": .*too new",
      cluster:log_of(1))
  end)

  it("show the error of that file only in the leader's log", function ()
    local cluster = Cluster.new { count = 3 }
    finally(function () cluster:close() end)
    local machine = workshop.write(workshop.around("",
      "assert(not pcall(function() return os.clock end), 'too new')"),
      cluster.dir .. "/machine.lua")
    cluster:start(1, nil, { machine = machine })
    cluster:start(2, nil, { machine = machine })
    local leader = cluster:wait("the error", function ()
      for id = 1, 2 do
        if cluster:log_of(id):find "too new" then
          return id
        end
      end
    end)
    local status = assert(cluster:status(3 - leader))
    assert.not_matches("too new", status.machine_version_pending)
  end)

  it("are not needed by a used log whose file fails under them", function ()
    local cluster = Cluster.new { count = 1 }
    finally(function () cluster:close() end)
    old_logs.install(cluster, "halved_tank")
    cluster:start(1, nil, { machine_options = { level = 8 },
      machine = workshop.write(
        "assert(not pcall(function() return os.clock end))"
          .. input.read(old_logs.TANK),
        cluster.dir .. "/tank.lua") })
    assert.equal(1, semantics_of(cluster))
  end)
end)
