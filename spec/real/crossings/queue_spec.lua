-- SPDX-License-Identifier: MIT
--
-- Producers and callers of permit that keep running while the member restarts,
-- is restored from a backup, or changes its library.

local Cluster = require "spec.real.cluster"
local earlier = require "spec.support.earlier"
local raft = require "raft"
local shell = require "raft.internal.support.shell"
local workshop = require "spec.support.workshop"

local LUA = Cluster.COMMAND:match "^%S+"
local SERVICES = { machine = "raft.services" }
local PERMIT = { "permit", "p", 1, "1h" }

describe("the clients of real queues and rates", function()
  local cluster, client

  local function start(old)
    cluster = Cluster.new { count = 1 }
    if old then
      old:store_version(cluster, SERVICES)
    end
    cluster:start(1, nil, SERVICES)
    cluster:ready()
    client = cluster:client { timeout = "60s" }
  end

  local function stop()
    cluster:kill(1)
    cluster:wait_end(1)
  end

  local function counts()
    return select(2, assert(client:query { "counts", "q" }))
  end

  local function check_refusal(caller)
    local _, message, code, detail = caller:propose(PERMIT)
    assert.same({ "permit would have to wait", "not_ready" }, { message, code })
    assert.near(3500 * 1000, detail.retry_ms, 110 * 1000)
  end

  after_each(function()
    client:close()
    cluster:close()
  end)

  it("get the time of a retry with luaraft propose", function()
    start()
    assert(client:propose(PERMIT))
    local _, text = Cluster.sh(("%s propose --timeout 60s --to %s '%s'"):format(
      Cluster.COMMAND, cluster.addresses[1], '["permit", "p", 1, "1h"]'))
    assert.matches("wait; try again in 3%d%d%d s %(not_ready%)", text)
  end)

  it("get the time of a retry with raft.plain", function()
    start()
    local plain = cluster:client({ timeout = "60s" }, "raft.plain")
    finally(function() plain:close() end)
    assert(plain:propose(PERMIT))
    check_refusal(plain)
  end)

  it("go on after a restart, and after a restore", function()
    start()
    local file = cluster.dir .. "/backup"
    assert(client:propose(PERMIT))
    assert(client:propose { "put_many", "q", { 1, 2 } })
    assert(client:propose { "set_max_length", "q", 2 })
    assert(raft.backup.save { to = cluster.addresses, file = file })
    local producer = client:send_propose({ "put", "q", 3 }, { wait = "1min" })
    cluster:wait("a waiter", function()
      return select(2, client:status(1)).service_waiters == 1
    end, client)
    stop()
    cluster:start(1, nil, SERVICES)
    assert.equal(2, select(2, client:propose { "purge", "q" }))
    assert(producer:wait())
    assert.equal(1, counts().free)
    stop()
    shell.run("rm -r %s", cluster:dir_of(1))
    assert(raft.backup.restore { file = file, id = 1, dir = cluster:dir_of(1),
      members = cluster.addresses })
    cluster:start(1, nil, SERVICES)
    cluster:wait("a session", function()
      return select(3, client:propose { "put", "q", 4 }) == "not_ready"
    end, client)
    assert.same({ free = 2, taken = 0, delayed = 0, dead = 0, max_length = 2 },
      counts())
    check_refusal(client)
  end)

  it("use the new library after that of c24d013f #full", function()
    start(earlier.build "c24d013f")
    assert(client:propose { "put", "q", "old" })
    assert(raft.admin(cluster:dir_of(1)):upgrade { machine = SERVICES.machine,
      backup = false })
    assert(client:propose { "put_many", "q", { 1, 2 } })
    assert.equal(2, #select(2, client:propose { "take_many", "q", "1h", 2 }))
    assert.same({ free = 1, taken = 2, delayed = 0, dead = 0 }, counts())
    assert.equal(3, select(2, client:propose { "purge", "q" }))
    assert(client:propose(PERMIT))
    check_refusal(client)
  end)

  it("of c24d013f get the refusal that they know #full", function()
    local old = earlier.build "c24d013f"
    start()
    assert(client:propose(PERMIT))
    local path = workshop.write([[
      local client = require("raft").client { arg[1], timeout = "60s" }
      print(client:propose { "permit", "p", 1, "1h" })
      client:close()]])
    finally(function() os.remove(path) end)
    assert.matches("^nil\tpermit would have to wait\tnot_ready\t",
      (select(2, Cluster.sh(("%s timeout 120 %s %s %s"):format(old.environment,
        LUA, path, cluster.addresses[1])))))
  end)
end)
