-- SPDX-License-Identifier: MIT
--
-- Tests reads on real members through the luaraft command: each kind of read,
-- switching leases on and off, unsatisfiable age limits, and failover.

local Cluster = require "spec.real.cluster"
local raft = require "raft"

describe("luaraft query --read #once", function ()
  local cluster

  local function luaraft(...)
    return cluster:luaraft(...)
  end

  local function new(election_timeout)
    cluster = Cluster.new { steady = not election_timeout,
      member = { machine = "raft.kv", election_timeout = election_timeout } }
    cluster:start_all()
    finally(function () cluster:close() end)
    return cluster:ready()
  end

  local function query(to, more)
    return luaraft("query --to %s --timeout 60s %s '[\"get\",\"x\"]'",
      table.concat(to, ","), more)
  end

  local function status(id)
    return assert(cluster:status(id))
  end

  -- Sends one read of this kind to member 'id', and asserts that the status
  -- field 'counter' grows by one. Uses core.ask because, unlike luaraft query,
  -- it does not resend a request to a slow member.
  local function counts_once(id, kind, counter)
    local before = status(id)[counter]
    local _, params = assert(raft.core.encode { { "get", "x" }, kind })
    assert.equal(7, raft.core.ask(cluster.addresses[id], "query", params, 60e6))
    assert.equal(before + 1, status(id)[counter])
  end

  it("serves every kind, and counts them", function ()
    local leader = new()
    local follower = leader % 3 + 1
    local other = { cluster.addresses[follower] }
    assert.equal(0, (luaraft("propose --to %s '[\"set\",\"x\",7]'",
      table.concat(cluster.addresses, ","))))
    cluster:ready()
    for _, kind in ipairs { "linear", "lease", "follower", "stale" } do
      assert.same({ 0, "7\n", "" },
        { query(cluster.addresses, "--read " .. kind) })
    end
    -- Leases are off, so the lease read fell back to a heartbeat round.
    local row = status(leader)
    assert.same({ true, 0, false, 0 }, { row.reads_lease_missed > 0,
      row.reads_lease, row.has_lease, row.lease_us })
    counts_once(leader, "lease", "reads_lease_missed")
    -- A follower read is served by the follower that receives it.
    local before = status(follower).reads_follower
    assert.same({ 0, "7\n", "" }, { query(other, "--read follower") })
    assert.is_true(status(follower).reads_follower > before)
    counts_once(follower, "follower", "reads_follower")
    assert.same({ 0, "7\n", "" },
      { query(other, "--read stale --max-age 10s") })
    local applied = status(follower).applied
    assert.same({ 0, "7\n", "" },
      { query(other, "--read stale --index " .. ("%d"):format(applied)) })
  end)

  it("reads by lease once the configuration allows it", function ()
    local leader = new()
    local dir = cluster:dir_of(leader)
    assert.equal(0, (luaraft("propose --to %s '[\"set\",\"x\",7]'",
      table.concat(cluster.addresses, ","))))
    local code, out, err = luaraft("members --dir %s --lease 300500us"
      .. " --drift 1000", dir)
    assert.same({ 0, "" }, { code, err })
    assert.matches('^{"index":%d+}\n$', out)
    assert.matches("leases of 300%.5 ms", select(2, luaraft("members --dir %s",
      dir)))
    cluster:wait("a lease", function ()
      return status(leader).has_lease
    end)
    assert.same({ 0, "7\n", "" },
      { query(cluster.addresses, "--read lease") })
    assert.is_true(status(leader).reads_lease
      + status(leader).reads_lease_missed >= 1)
    assert.equal(0, (luaraft("members --dir %s --lease off", dir)))
    local row = status(leader)
    assert.same({ 0, false }, { row.lease_us, row.has_lease })
  end)

  it("refuses invalid requests without effect", function ()
    local leader = new()
    local follower = leader % 3 + 1
    for _, row in ipairs {
      { "--read leased", 2,
        "expected one of linear, lease, follower, stale, got leased" },
      { "--max-age 1s", 2, "--max-age needs --read stale" },
      { "--index 1", 2, "--index needs --read stale" },
      { "--follow --wait 1s", 2, "expected --follow or --wait, got both" },
      { "--follow --read stale", 2,
        "expected --follow or --read stale, got both" },
      { "--read stale --index 99999", 1, "expected index 99999 to be applied, "
        .. "this member has " },
    } do
      local code, out, err = query(cluster.addresses, row[1])
      assert.same({ row[2], "" }, { code, out })
      assert.truthy(err:find(row[3], 1, true), err)
    end
    local code, _, err = luaraft("members --dir %s --lease 5min",
      cluster:dir_of(leader))
    assert.equal(1, code)
    assert.matches("lease_us: expected a number from 0, which is off, to "
      .. "60000000", err, 1, true)
    -- Kill two members, the leader last so that no election can succeed. The
    -- remaining follower soon has no leader, and then cannot bound the age of
    -- its data.
    for _, id in ipairs { follower % 3 + 1, leader } do
      cluster:kill(id)
      cluster:wait_end(id)
    end
    cluster:wait("the follower to give up its leader", function ()
      return status(follower).leader == 0
    end)
    cluster:wait("a bound that is not kept", function ()
      local _, _, text = query({ cluster.addresses[follower] },
        "--read stale --max-age 1ms")
      return text:find("expected a state of at most 1 ms ago", 1, true)
        and text:find("too_stale", 1, true)
    end)
    assert.same({ 0, "null\n", "" }, { query({ cluster.addresses[follower] },
      "--read stale") })
    local alone = assert(raft.client { cluster.addresses[follower],
      session = false, timeout = "60s" })
    local _, text, why = alone:query({ "get", "x" }, { read = "stale",
      max_age = "1ms" })
    assert.same({ "expected a state of at most 1 ms ago; this member knows no"
      .. " leader that could say how old its own is", "too_stale" },
      { text, why })
    assert.is_true(alone:query({ "get", "x" }, { read = "stale" }))
    alone:close()
  end)

  it("a killed leader is replaced before the election timeout", function ()
    new "2s"
    local client = cluster:client()
    local best = 60
    for _ = 1, 4 do
      local leader = cluster:ready()
      assert(client:propose { "set", "x", 1 })
      cluster:kill(leader)
      local from = Cluster.now()
      assert(client:propose { "set", "x", 2 })
      best = math.min(best, Cluster.now() - from)
      cluster:start(leader)
    end
    client:close()
    assert.is_true(best < 1.5, ("the best of four took %.3f s"):format(best))
  end)
end)
