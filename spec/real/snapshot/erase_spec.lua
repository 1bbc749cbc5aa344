-- SPDX-License-Identifier: MIT
--
-- After luaraft erase-history, grep finds no deleted value in the directories
-- of real members. Otherwise the command fails, and says where one may be.

local Cluster = require "spec.real.cluster"
local raft = require "raft"

local SECRET = "SECRET-4111"

describe("real: luaraft erase-history", function ()
  local cluster

  local function new(given)
    given.member = given.member or { machine = "raft.services.store" }
    cluster = Cluster.new(given)
  end

  local function start(given)
    new(given)
    cluster:start_all()
    cluster:ready()
  end

  local function propose(command, options)
    local client = cluster:client()
    assert(client:propose(command, options))
    cluster:close_last(client)
  end

  local function snapshot(id)
    cluster:wait("a snapshot", function ()
      local ok, _, code = raft.admin(cluster:dir_of(id)):snapshot()
      return ok or code == "exists"
    end)
  end

  local function store_secret()
    -- The end of a snapshot's block can split one copy, and hide it from grep.
    propose { "set", "card", SECRET .. SECRET }
    propose { "set", "other", "kept" }
    cluster:ready()
    for id = 1, cluster.count do
      snapshot(id)
    end
  end

  local function has_secret(id)
    return Cluster.sh(("grep -rqaF %s %s"):format(SECRET, cluster:dir_of(id)))
      == 0
  end

  local function erase(id, flags)
    return cluster:luaraft("erase-history --dir %s %s", cluster:dir_of(id),
      flags or "")
  end

  local function drop_events()
    local code, out, err = cluster:luaraft("drop-events changes --to %s",
      table.concat(cluster.addresses, ","))
    assert.equal(0, code, err)
    return out
  end

  local function assert_erases(id, flags)
    local code, out, err = erase(id, flags)
    assert.equal(0, code, err)
    for other = 1, cluster.count do
      assert.is_false(has_secret(other))
    end
    return out, err
  end

  local function assert_kept()
    local client = cluster:client()
    local _, value = assert(client:query { "get", "other" })
    client:close()
    assert.equal("kept", type(value) == "table" and value.value or value)
  end

  after_each(function ()
    cluster:close()
  end)

  it("removes a value of the store, once its events are dropped", function ()
    start { steady = true }
    store_secret()
    propose { "delete", "card" }
    local code, _, err = erase(2)
    assert.equal(0, code, err)
    assert.matches("events of topics.*timers.*before%-version%-N.backup", err)
    assert.matches("names of topics.*tasks", err)
    assert.is_true(has_secret(2))
    assert.equal('{"count":3}\n', drop_events())
    assert.equal('{"erased":[1,2,3]}\n', (assert_erases(2)))
    assert.matches("position_lost", select(3, cluster:luaraft(
      "watch changes --after 0-0 --to %s", cluster.addresses[1])))
    assert.matches('"kind":"erase"', select(2,
      cluster:luaraft("wal dump --dir %s", cluster:dir_of(1))))
    for id = 1, 3 do
      cluster:kill(id)
    end
    cluster:start_all()
    assert_kept()
  end)

  it("names a member that is down, and the files that are left", function ()
    start { steady = true, member = { machine = "raft.kv" } }
    store_secret()
    local backup = cluster:dir_of(2) .. "/before-version-2.backup"
    assert.equal(0, (cluster:luaraft("backup %s --dir %s", backup,
      cluster:dir_of(2))))
    propose { "delete", "card" }
    cluster:kill(3)
    local code, out, err = erase(1, "--timeout 500ms")
    assert.same({ 1, "" }, { code, out })
    assert.matches("member 3 does not answer.*%(incomplete%)", err)
    cluster:start(3)
    local _, message, _, detail = raft.admin(cluster:dir_of(1)):erase_history()
    assert.equal("member 2 still has before-version-2.backup", message)
    assert.same({ 1, 3 }, detail.erased)
    local renamed = cluster:dir_of(2) .. "/monday.bak"
    assert(os.rename(backup, renamed))
    Cluster.sh(("cd %s; mkfifo pipe; echo luasnap > notes"):format(
      cluster:dir_of(2)))
    assert.matches("member 2 still has monday.bak %(", select(3, erase(1)))
    os.remove(renamed)
    Cluster.sh(("cd %s; mkdir $(seq -f replay-%%g 10 49)"):format(
      cluster:dir_of(3)))
    assert.matches("member 3 still has replay%-%d+, .* and 20 more %(",
      select(3, erase(1)))
    Cluster.sh(("rmdir %s/replay-*"):format(cluster:dir_of(3)))
    assert_erases(1)
    assert.matches("%(unsupported%)", select(3,
      cluster:luaraft("drop-events changes --dir %s", cluster:dir_of(1))))
  end)

  it("says until when a stored result holds the value", function ()
    start { count = 1, member = { machine = "raft.kv" } }
    store_secret()
    propose({ "delete", "card" }, { key = "once" })
    local code, out, err = erase(1)
    assert.same({ 0, true }, { code, has_secret(1) })
    assert.matches('"results_until_us":', out)
    assert.matches("stored results of earlier commands, until 2%d+%-", err)
  end)

  it("keeps the locks of a database in the data directory", function ()
    new { count = 1 }
    local dir = cluster.dir .. "/embedded"
    local node = assert(raft.node { id = 1, dir = dir, create = true,
      listen = cluster.addresses[1], machine = "raft.kv" })
    local db = require("luasql.sqlite3").sqlite3():connect(dir .. "/app.db")
    finally(function ()
      db:close()
      node:close()
    end)
    assert(db:execute "begin exclusive")
    assert(node:client():propose { "set", "a", 1 })
    assert(raft.admin(dir):erase_history())
    assert.equal(0, (Cluster.sh(
      ('grep -q "POSIX.*:$(stat -c %%i %s/app.db) " /proc/locks'):format(dir))))
  end)

  it("works in a cluster that was restored from a backup", function ()
    start {}
    store_secret()
    local backup, members = cluster.dir .. "/all.backup", {}
    assert.equal(0, (cluster:luaraft("backup %s --to %s", backup,
      table.concat(cluster.addresses, ","))))
    for id = 1, 3 do
      cluster:kill(id)
      cluster:wait_end(id)
      members[id] = id .. "=" .. cluster.addresses[id]
    end
    cluster.watcher:close()
    cluster.watcher = cluster:client { timeout = "1s", session = false }
    for id = 1, 3 do
      Cluster.sh("rm -r " .. cluster:dir_of(id))
      assert.equal(0, (cluster:luaraft("restore %s --id %d --dir %s"
        .. " --members %s", backup, id, cluster:dir_of(id),
        table.concat(members, ","))))
    end
    cluster:start_all()
    cluster:ready()
    assert.is_true(has_secret(1))
    propose { "delete", "card" }
    drop_events()
    assert_erases(1)
    cluster:kill(1)
    cluster:start(1)
    cluster:ready()
    assert_kept()
  end)

  it("needs the role admin", function ()
    start { count = 1, tls = true, member = { machine = "raft.kv" } }
    local tls, at = cluster.member.tls, cluster.addresses[1]
    store_secret()
    propose { "delete", "card" }
    assert.matches("%-%-tls DIR %(denied%)", select(3, erase(1)))
    local code, _, err = cluster:luaraft("erase-history --to %s --tls %s", at,
      tls)
    assert.same({ 0, false }, { code, has_secret(1) }, err)
    assert(raft.cert.client { tls = tls, name = "app", role = "write" })
    assert.equal("denied",
      select(3, require("raft.internal.member.admin.request").at(at,
      tls .. "/client-app.pem", "erase_history", {}, 60e6)))
  end)

  for name, count in pairs { replay_differs = 1, peer_differs = 3 } do
    it("is refused while the leader reports " .. name, function ()
      start { count = count, steady = true,
        member = { machine = "spec/real/machines/memoised.lua" } }
      propose "day"
      cluster:ready()
      snapshot(count)
      propose "day"
      cluster:ready()
      cluster:kill(count, "TERM")
      cluster:wait_end(count)
      cluster:start(count)
      cluster:wait(name, function ()
        local troubles = (cluster:status(1) or {}).troubles
        return troubles and troubles[1] and troubles[1].name == name
      end)
      local code, _, err = erase(1)
      assert.equal(1, code)
      assert.matches("member " .. count .. " differs.*%(diverged%)", err)
    end)
  end
end)
