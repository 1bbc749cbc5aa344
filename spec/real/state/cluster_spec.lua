-- SPDX-License-Identifier: MIT
--
-- Tests luaraft state on a cluster of processes with TLS.

local Cluster = require "spec.real.cluster"
local raft = require "raft"

describe("luaraft state of a cluster #long", function ()
  local cluster, client, tls, to

  local function start(count)
    cluster = Cluster.new { count = count, tls = true, steady = true,
      member = { machine = "raft.kv" } }
    cluster:start_all()
    cluster:ready()
    client, tls = cluster:client { timeout = "60s" }, cluster.member.tls
    to = ("--to %s --tls %s/client-spec.crt"):format(
      table.concat(cluster.addresses, ","), tls)
  end

  after_each(function ()
    client:close()
    cluster:close()
  end)

  local function set(value)
    assert(client:propose { "set", "a", value })
  end

  local function state(words, ...)
    return cluster:luaraft("state a " .. words, ...)
  end

  it("copies from the leader, or from the member that is named", function ()
    start(3)
    for value = 1, 3 do
      set(value)
      assert(raft.backup.save { dir = cluster:dir_of(1),
        file = cluster.dir .. "/backup" })
    end
    set(4)
    local code, out, err = state("%s --member 2", to)
    assert.same({ 0, "4\n" }, { code, out })
    assert.matches("the log of member 2 reaches back to the beginning\n$", err)
    local given = { to = cluster.addresses, tls = tls .. "/client-spec.crt",
      path = "a" }
    local _, found = assert(raft.state.changes(given))
    assert.same({ 4, 1 }, { found.count, found.member })
    for value, change in ipairs(found.changes) do
      given.at = change.index
      assert.same({ "spec", value },
        { change.client, select(2, assert(raft.state.read(given))).value })
    end
  end)

  it("needs the role admin", function ()
    start(1)
    assert(raft.cert.client { tls = tls, name = "ann", role = "write" })
    local code, out, err = state("--to %s --tls %s/client-ann.crt",
      cluster.addresses[1], tls)
    assert.same({ 1, "" }, { code, out })
    assert.matches("%(denied%)\n$", err)
  end)

  it("leaves no copy behind if its reader goes away", function ()
    start(1)
    for value = 1, 3 do
      set(("x"):rep(100000) .. value)
    end
    -- After a spec has loaded LuaSocket, children inherit an ignored SIGPIPE.
    assert.same({ 0, "{" }, { Cluster.sh(("mkdir %s/tmp; env --default-signal="
      .. "PIPE TMPDIR=%s/tmp %s state a --changes %s | head -c 1; ls %s/tmp")
      :format(cluster.dir, cluster.dir, Cluster.COMMAND, to, cluster.dir)) })
  end)

  it("says which entries are not known to be committed", function ()
    start(3)
    set(1)
    cluster:settle()
    for id = 2, 3 do
      cluster:kill(id)
      cluster:wait_end(id)
    end
    local committed = cluster:status(1).commit
    client:go(function ()
      client:propose { "set", "a", 2 }
    end)
    cluster:wait("the entry", function ()
      return cluster:status(1).stable > committed
    end, client)
    local dir = cluster:dir_of(1)
    local _, out, err = state("--dir %s", dir)
    assert.equal("1\n", out)
    assert.matches("no leader confirms .* the log goes on to entry", err)
    _, out = state("--dir %s --changes --at %d", dir, committed + 1)
    assert.matches('"after":1}\n.*"after":2,"committed":false}\n$', out)
    cluster:kill(1)
    cluster:wait_end(1)
    _, out, err = state("--dir %s", dir)
    assert.equal("2\n", out)
    assert.matches("are not known to be committed", err)
  end)
end)
