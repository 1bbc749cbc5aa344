-- SPDX-License-Identifier: MIT
--
-- No path of an upgrade adds rollback unless the operator allows that.

local Cluster = require "spec.real.cluster"
local earlier = require "spec.support.earlier"
local ledger = require "spec.real.upgrade.ledger"
local old_logs = require "spec.real.old_logs"
local raft = require "raft"
local workshop = require "spec.support.workshop"

local NEWEST = require("raft.machine.semantics").NEWEST
local LOCKOUT = [[local service = require "raft.service"
local S = service.new()
function S:init() self.wrong = 0 end
function S.command:login() self.wrong = self.wrong + 1 %s "denied" end
local queries = rawget(S, "question") or S.query -- in any release
function queries:wrong() return self.wrong end
return S]]
local REFUSED = "rollback: the new code has rollback, .* add %-%-add%-rollback"

local function write(cluster, top, refuse)
  return workshop.write(top .. LOCKOUT:format(refuse or "self:refuse"),
    cluster.dir .. "/lockout.lua")
end

local function wrong_after_login(client, options)
  assert.equal("denied", select(3, client:propose({ "login" }, options)))
  return (select(2, assert(client:query { "wrong" })))
end

describe("an upgrade that adds rollback #once", function ()
  local cluster, client, path

  before_each(function ()
    cluster = Cluster.new { count = 1 }
    client = cluster:client()
    cluster:start(1, nil, { machine = write(cluster, workshop.NO_ROLLBACK) })
    assert.equal(1, wrong_after_login(client))
    path = write(cluster, "", "return service.refusal")
  end)

  after_each(function ()
    client:close()
    cluster:close()
  end)

  local function upgrade(flags)
    return cluster:luaraft("upgrade %s --dir %s %s", path, cluster:dir_of(1),
      flags)
  end

  it("needs its flag once, and a dry run says so", function ()
    local code, out, err = upgrade ""
    assert.equal(1, code, out)
    assert.matches(REFUSED, err)
    assert.equal("invalid",
      select(3, ledger.upgrade(cluster, { machine = path })))
    code, out = upgrade "--dry-run"
    assert.equal(1, code)
    assert.matches(REFUSED, out)
    assert.equal(0, (upgrade "--dry-run --add-rollback"))
    assert.matches(REFUSED, (select(3, upgrade "--force")))
    assert.equal(1, cluster:status(1).machine_version)

    assert.equal(0, (upgrade "--add-rollback"))
    assert.equal(2, wrong_after_login(client, { key = "a" }))
    assert.equal(2, wrong_after_login(client, { key = "a" }))
    write(cluster, "")
    assert.equal(0, (upgrade ""))
    assert.equal(2, wrong_after_login(client))
  end)

  it("needs it at a start too, which serves without it", function ()
    local options = { machine = path, upgrade = true, awaits_upgrade = true }
    ledger.restart_single(cluster, options)
    cluster:await_log(1, REFUSED)
    assert.equal(2, wrong_after_login(client))
    assert.equal(1, cluster:status(1).machine_version)
    options.add_rollback = true
    ledger.restart_single(cluster, options)
    assert.equal(3, wrong_after_login(client))
    assert.equal(2, cluster:status(1).machine_version)
  end)
end)

describe("a cluster that is just starting #once", function ()
  local cluster

  before_each(function () cluster = Cluster.new { count = 2 } end)
  after_each(function () cluster:close() end)

  for top, expected in pairs { [""] = "ok", [workshop.NO_ROLLBACK] = "invalid" }
  do
    it("judges an upgrade by its version 1: " .. expected, function ()
      local first = write(cluster, top)
      local second = workshop.write(LOCKOUT:format "self:refuse",
        cluster.dir .. "/second.lua")
      cluster:start(1, nil, { machine = first })
      cluster:wait("a status", function () return cluster:status(1) end)
      local ok, _, code = raft.admin(cluster:dir_of(1))
        :upgrade { machine = second, timeout = "100ms" }
      assert.is_true(not ok and code ~= "invalid", code)
      cluster:start(2, nil, { machine = first })
      cluster:ready()
      ok, _, code = ledger.upgrade(cluster, { machine = second })
      assert.equal(expected, ok and "ok" or code)
    end)
  end
end)

describe("the unchanged file of an older version #once", function ()
  it("is no upgrade, also while features are held", function ()
    local cluster = Cluster.new { count = 1 }
    finally(function () cluster:close() end)
    old_logs.install(cluster, "halved_tank")
    local options = { machine = old_logs.TANK, machine_options = { level = 8 } }
    cluster:start(1, nil, options)
    cluster:ready()
    options.upgrade, options.hold_features = true, true
    cluster:kill(1)
    cluster:wait_end(1)
    Cluster.sh(("rm %s/1.log"):format(cluster.dir))
    cluster:start(1, nil, options)
    cluster:await_log(1, "version 1 has semantics 1")
    assert.not_matches("differs", cluster:log_of(1))
  end)
end)

describe("members of the previous release #full #once", function ()
  local cluster, client, release

  before_each(function ()
    release = earlier.build(earlier.PREVIOUS)
    cluster = Cluster.new { steady = true }
    client = cluster:client()
  end)

  after_each(function ()
    client:close()
    cluster:close()
  end)

  it("take an upgrade only from their own release", function ()
    local path = write(cluster, workshop.NO_ROLLBACK)
    for id = 1, 3 do
      release:start(cluster, id, { machine = path })
    end
    assert.equal(1, wrong_after_login(client))
    cluster:kill(1)
    cluster:start(1, nil,
      { machine = path, upgrade = true, awaits_upgrade = true })
    cluster:await_log(1, "cannot propose it: .*needs semantics " .. NEWEST)
    cluster:ready()
    assert.matches("runs an older luaraft", (select(2,
      ledger.upgrade(cluster, { machine = path, add_rollback = true }))))
    write(cluster, workshop.NO_ROLLBACK .. "-- edited\n")
    local code, printed = Cluster.sh(("%s upgrade %s --dir %s"):format(
      release.command, path, cluster:dir_of(2)))
    assert.equal(0, code, printed)
    assert.equal(2, wrong_after_login(client))
  end)
end)
