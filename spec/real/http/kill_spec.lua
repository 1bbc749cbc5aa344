-- SPDX-License-Identifier: MIT
--
-- Kills leaders while HTTP clients retry their commands. An idempotency key
-- identifies each command, so that the cluster applies it only once.

local Cluster = require "spec.real.cluster"
local json = require "raft.internal.support.json"
local web = require "spec.real.http.web"

local function kill_leaders(rounds)
  local cluster = Cluster.new { member = { machine = "raft.kv",
    limits = { snapshot_bytes = "64KiB", key_expire = "1h" } } }
  local writers
  finally(function ()
    cluster:close()
    if writers then
      writers:close()
    end
  end)
  cluster:start_all()
  local client = cluster:client { timeout = "60s" }
  local function counter()
    return select(2, assert(client:query { "get", "n" })) or 0
  end
  web.wait_for_keys(cluster, cluster.addresses[1])
  writers = assert(io.popen(("/usr/bin/python3"
    .. " spec/real/http/retry.py %s/stop %s 2>&1"):format(cluster.dir,
    table.concat(cluster.addresses, " "))))
  for _ = 1, rounds do
    local before = counter()
    cluster:wait("further commands", function ()
      return counter() > before + 10
    end)
    local id = cluster:leader()
    cluster:kill(id)
    cluster:wait_end(id)
    cluster:start(id)
  end
  web.write(cluster.dir .. "/stop", "")
  local text = writers:read "*a"
  local ok, told = json.decode(text)
  assert.is_true(ok and told.each_once, text)
  assert.equal(told.count, counter())
  client:close()
  local rows = cluster:settle()
  assert.equal(rows[1].state_hash, rows[2].state_hash)
  assert.equal(rows[1].state_hash, rows[3].state_hash)
  return told
end

describe("HTTP with idempotency keys loses and repeats nothing", function ()
  it("in 2 rounds of SIGKILL #once", function ()
    kill_leaders(2)
  end)

  it("in 100 rounds of SIGKILL #once #search", function ()
    assert.is_true(kill_leaders(100).broken > 0, "no kill hit a request")
  end)
end)
