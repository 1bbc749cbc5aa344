-- SPDX-License-Identifier: MIT
--
-- Tests how members that were started with different code arrive at version 1.
-- Neither a new cluster nor a machine with ticks may serve without it.

local Cluster = require "spec.real.cluster"
local old_logs = require "spec.real.old_logs"
local request = require "raft.internal.member.admin.request"
local version = require "raft.internal.member.upgrade.version"

local USUAL = { machine = "raft.services" }
local ODD = { machine = "raft.services", machine_options = { claim = "2s" } }

local function new_cluster(given)
  local cluster = Cluster.new(given)
  finally(function () cluster:close() end)
  return cluster
end

local function restart(cluster, id, options)
  cluster:kill(id)
  cluster:start(id, nil, options)
end

local function await_version(cluster, id)
  return cluster:wait("version 1 on member " .. id, function ()
    local status = cluster:status(id)
    return status and status.machine_version == 1 and status
  end)
end

local function options_in_force(cluster, id)
  await_version(cluster, id)
  local _, now = assert(request.at(cluster:dir_of(id), nil, "version", {}, 6e7))
  return version.decode(now.code).options
end

local function await_no_ticks(cluster, id)
  return cluster:wait("the trouble no_ticks on member " .. id, function ()
    for _, trouble in ipairs((cluster:status(id) or {}).troubles or {}) do
      if trouble.name == "no_ticks" then
        return trouble
      end
    end
  end)
end

local function acquire(cluster)
  local client = cluster:client()
  assert(client:propose { "acquire", "a", "dead holder", "100ms" })
  client:close()
end

local function await_expiry(cluster)
  local client = cluster:client()
  cluster:wait("the lease to end", function ()
    local ok, lock = client:query { "holder", "a" }
    return ok and lock.token == 0
  end, client)
  client:close()
end

-- Returns the message with which member 1 refuses a command.
local function refusal(cluster)
  return cluster:wait("a refusal", function ()
    local code, out, err = cluster:luaraft("propose --to %s --timeout 2s"
      .. [[ '["acquire", "a", "me", "1s"]']], cluster.addresses[1])
    assert.not_equal(0, code, out)
    return err:match "commands cannot run without a version.*"
  end)
end

describe("a new cluster with one odd member #once", function ()
  it("records the code of the majority", function ()
    local cluster = new_cluster { steady = true }
    cluster:start(1, nil, USUAL)
    cluster:start(2, nil, ODD)
    cluster:wait("the leader to see the difference", function ()
      local status = cluster:status(1) or {}
      return (status.machine_version_pending or ""):find "other options"
    end)
    cluster:start(3, nil, USUAL)
    acquire(cluster)
    await_expiry(cluster)
    assert.is_nil(options_in_force(cluster, 2))
  end)

  it("does so if the odd member leads", function ()
    local cluster = new_cluster { steady = true }
    for id, options in ipairs { ODD, USUAL, USUAL } do
      cluster:start(id, nil, options)
    end
    acquire(cluster)
    await_expiry(cluster)
    assert.is_nil(options_in_force(cluster, 1))
  end)

  it("does so for a machine without ticks", function ()
    local cluster = new_cluster { steady = true }
    cluster:start(1, nil, { machine = "docs/examples/tally.lua" })
    cluster:start(2, nil, { machine = "raft.kv" })
    cluster:start(3, nil, { machine = "raft.kv" })
    assert.equal("kv.lua", await_version(cluster, 1).machine_name)
  end)
end)

describe("a machine with ticks but no majority for its code #once", function ()
  it("refuses commands, and names the difference", function ()
    local cluster = new_cluster { steady = true }
    cluster:start(1, nil, USUAL)
    cluster:start(2, nil, ODD)
    assert.matches("member 2 has other options than member 1",
      refusal(cluster))
    for id = 1, 2 do
      local trouble = await_no_ticks(cluster, id)
      assert.same({ "critical", "overloaded" },
        { trouble.severity, trouble.code })
      assert.matches("member 2 has other options", trouble.text)
    end
    cluster:wait("the time for a warning", function ()
      return cluster:status(1).leader_age_us > 5e6
    end)
    assert.not_matches("keep the file unchanged", cluster:log_of(1))
    restart(cluster, 2, USUAL)
    acquire(cluster)
    await_expiry(cluster)
  end)
end)

describe("a stored cluster with a lock, but no version #once", function ()
  local function stuck()
    local cluster = new_cluster { steady = true }
    old_logs.install(cluster, "without_ticks")
    return cluster
  end

  it("reports that it has no ticks, until a majority agrees", function ()
    local cluster = stuck()
    cluster:start(1, nil, USUAL)
    cluster:start(2, nil, ODD)
    assert.matches("member 2 has other options than member 1",
      await_no_ticks(cluster, 1).text)
    cluster:kill(2)
    cluster:start(3, nil, USUAL)
    await_expiry(cluster)
    cluster:start(2, nil, ODD)
    assert.is_nil(options_in_force(cluster, 2))
  end)

  it("gets ticks in a restored copy", function ()
    local cluster = stuck()
    local backup = cluster.dir .. "/backup"
    local at = cluster.addresses
    for id = 1, 3 do
      Cluster.sh("rm -r " .. cluster:dir_of(id))
      local code, _, err = cluster:luaraft("restore %s --id %d --dir %s"
        .. " --members 1=%s,2=%s,3=%s", backup, id, cluster:dir_of(id),
        at[1], at[2], at[3])
      assert.equal(0, code, err)
    end
    cluster:start(1, nil, USUAL)
    cluster:start(2, nil, USUAL)
    await_expiry(cluster)
  end)
end)
