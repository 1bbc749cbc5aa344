-- SPDX-License-Identifier: MIT
--
-- Tests a replicated SQL database while real members are killed, restarted and
-- added. Each member's database file also stores the last applied index. The
-- counter in the database must equal the number of acknowledged commands.

local Cluster = require "spec.real.cluster"
local raft = require "raft"
local whole_file = require "spec.support.whole_file"

local LUA = rawget(_G, "jit") and "luajit" or "lua" .. _VERSION:match "%d.%d"
local FIRST = { { "CREATE TABLE count (n)" },
  { "INSERT INTO count VALUES (0)" },
  { "CREATE TABLE t (k INTEGER PRIMARY KEY, text)" } }

describe("sqlite: real members #long", function ()
  local cluster

  local function new(limits, steady)
    cluster = Cluster.new { steady = steady, member = {
      machine = "scripts/machines/sqlite.lua", sandbox = false,
      limits = limits } }
    finally(function () cluster:close() end)
  end

  local function file_of(id)
    return ("%s/%d.db"):format(cluster.dir, id)
  end

  local function start(id, more)
    local options = { machine_options = { path = file_of(id) } }
    for key, value in pairs(more or {}) do
      options[key] = value
    end
    cluster:start(id, nil, options)
  end

  local function start_all()
    for id = 1, 3 do
      start(id)
    end
    cluster:ready()
  end

  -- Reads the database file of a stopped member directly with SQLite.
  local function dump(id)
    local env = require("luasql.sqlite3").sqlite3()
    local connection = assert(env:connect(file_of(id)))
    local lines = {}
    local function add(sql)
      local cursor = assert(connection:execute(sql))
      local row = cursor:fetch({}, "n")
      while row do
        lines[#lines + 1] = table.concat(row, "|")
        row = cursor:fetch({}, "n")
      end
    end
    add "SELECT name, coalesce(sql, '') FROM sqlite_schema ORDER BY name"
    add "SELECT n FROM count"
    add "SELECT k, text FROM t ORDER BY k"
    add "SELECT at FROM raft_applied"
    connection:close()
    return table.concat(lines, "\n")
  end

  local function end_all()
    for id = 1, cluster.count do
      cluster:kill(id, "TERM")
    end
    for id = 1, cluster.count do
      cluster:wait_end(id)
    end
  end

  -- Each command increments the counter and inserts a row in one transaction,
  -- so a command applied twice would be noticed.
  local function add(client, first, last)
    for k = first, last do
      local ok, message = client:propose { { "UPDATE count SET n = n + 1" },
        { "INSERT INTO t (text) VALUES (?)", ("x"):rep(k % 50) } }
      assert(ok, message)
    end
  end

  local function count_of(client)
    local ok, rows = client:query("SELECT n FROM count")
    return assert(ok and rows[1].n, rows)
  end

  it("killed one after the other and at once apply nothing twice", function ()
    new()
    start_all()
    local client = cluster:client { timeout = "60s" }
    assert(client:propose(FIRST))
    for round = 1, 3 do
      add(client, round * 20 - 19, round * 20 - 10)
      cluster:kill(round)
      add(client, round * 20 - 9, round * 20)
      cluster:wait_end(round)
      start(round)
    end
    local pending = client:send_propose { { "UPDATE count SET n = n + 1" },
      { "INSERT INTO t (text) VALUES ('last')" } }
    client:step "5ms"
    for id = 1, 3 do
      cluster:kill(id)
    end
    for id = 1, 3 do
      cluster:wait_end(id)
    end
    start_all()
    local ok, message, code = pending:wait()
    -- After the restart, the database may already contain the command's
    -- changes, while the session table lacks the command's result. The client
    -- then gets result_lost.
    assert(ok or code == "result_lost", message)
    assert.equal(61, count_of(client))
    client:close()
    local rows = cluster:settle()
    assert.equal(rows[1].state_hash, rows[2].state_hash)
    assert.equal(rows[1].state_hash, rows[3].state_hash)
    end_all()
    assert.matches("\n61\n", dump(1), 1, true)
    assert.equal(dump(1), dump(2))
    assert.equal(dump(1), dump(3))
  end)

  it("apply nothing twice after a restore has met a damaged block", function ()
    new()
    start_all()
    local client = cluster:client { timeout = "60s" }
    assert(client:propose(FIRST))
    assert(client:propose "CREATE TABLE big AS SELECT zeroblob(500000)")
    add(client, 1, 3)
    cluster:transfer(cluster:leader() % 3 + 1) -- an entry that databases lack
    cluster:settle()
    assert.equal(0, (cluster:luaraft("snapshot --dir %s", cluster:dir_of(1))))
    end_all()
    assert.equal(0, (Cluster.sh(("printf damage | dd bs=1 seek=400000"
      .. " conv=notrunc of=$(ls %s/snapshot-*)"):format(cluster:dir_of(1)))))
    start_all()
    assert.equal(3, count_of(client))
    client:close()
    cluster:settle()
    assert.matches("damaged", cluster:status(1).last_error)
    end_all()
    assert.equal(dump(2), dump(1))
  end)

  it("replay the entries that an outdated database lacks",
    function ()
      new()
      start_all()
      local client = cluster:client { timeout = "60s" }
      assert(client:propose(FIRST))
      add(client, 1, 10)
      cluster:settle()
      local id = cluster:leader()
      cluster:kill(id, "TERM")
      cluster:wait_end(id)
      Cluster.sh(("cp %s %s.old"):format(file_of(id), file_of(id)))
      start(id)
      add(client, 11, 30)
      cluster:settle()
      cluster:kill(id)
      cluster:wait_end(id)
      Cluster.sh(("rm -f %s-wal %s-shm; mv %s.old %s"):format(file_of(id),
        file_of(id), file_of(id), file_of(id)))
      start(id)
      cluster:settle()
      assert.equal(30, count_of(client))
      client:close()
      end_all()
      assert.equal(dump(1), dump(2))
      assert.equal(dump(1), dump(3))
    end)

  it("refuse a database that is ahead of the log", function ()
    new()
    start_all()
    local client = cluster:client { timeout = "60s" }
    assert(client:propose(FIRST))
    cluster:settle()
    client:close()
    cluster:kill(1, "TERM")
    cluster:wait_end(1)
    local env = require("luasql.sqlite3").sqlite3()
    local thief = assert(env:connect(file_of(1)))
    assert(thief:execute "UPDATE raft_applied SET at = 1000")
    thief:close()
    start(1)
    assert.equal(1, cluster:exit_code(1))
    assert.matches("the machine holds index 1000, the log ends at %d+",
      cluster:log_of(1))
  end)

  it("continue from the database if the snapshots are damaged", function ()
    new({ snapshot_bytes = "1GiB", retained_entries = 2,
      segment_bytes = "4KiB" }, true)
    start_all()
    local client = cluster:client { timeout = "60s" }
    assert(client:propose(FIRST))
    add(client, 1, 30)
    local id = cluster:leader() % 3 + 1
    cluster:settle()
    assert(raft.admin(cluster:dir_of(id)):snapshot())
    cluster:wait("the removal of the first segment", function ()
      local file = io.open(cluster:dir_of(id) .. "/log-0000000001")
      return not (file and file:close())
    end)
    cluster:kill(id)
    cluster:wait_end(id)
    Cluster.sh(("for name in %s/snapshot-*; do printf rot | dd of=$name bs=1"
      .. " seek=600 conv=notrunc; done"):format(cluster:dir_of(id)))
    start(id)
    add(client, 31, 50)
    client:close()
    cluster:wait("a snapshot from the leader", function ()
      local status = cluster:status(id)
      return status and status.snapshots_installed > 0
    end)
    local row = cluster:settle()[id]
    assert.same({ 0, 1 }, { row.snapshot_awaited, row.snapshots_installed })
    end_all()
    assert.matches("\n50\n", dump(id), 1, true)
    assert.equal(dump(1), dump(2))
    assert.equal(dump(1), dump(3))
  end)

  it("stop if their database was edited, and get a new copy", function ()
    new { snapshot_bytes = "2KiB" }
    start_all()
    local client, count = cluster:client { timeout = "60s" }, 0
    assert(client:propose(FIRST))
    cluster:settle()
    cluster:kill(3)
    cluster:wait_end(3)
    local file = assert(require("luasql.sqlite3").sqlite3():connect(file_of(3)))
    assert(file:execute "INSERT INTO t VALUES (-1, 'edited')")
    file:close()
    start(3)
    cluster:wait("member 3 to stop", function ()
      count = count + 1
      add(client, count, count)
      return not cluster:is_running(3)
    end)
    client:close()
    cluster:wait_end(3)
    assert.matches("the state differs from that of a majority",
      cluster:log_of(3))
    start(3, { replace_state = true })
    cluster:settle()
    end_all()
    assert.equal(dump(1), dump(3))
  end)

  it("recover from a dropped AUTOINCREMENT as the manual says", function ()
    local keep = assert(whole_file.read "docs/reference/machines.md"
      :match '"(CREATE TABLE keep_sequence.-)"')
    local come_and_go = { { "CREATE TABLE old (k INTEGER PRIMARY KEY"
      .. " AUTOINCREMENT)" }, { "INSERT INTO old VALUES (7)" },
      { "DROP TABLE old" } }
    new({ snapshot_bytes = "2KiB" }, true)
    start_all()
    local client, count = cluster:client { timeout = "60s" }, 0
    local function replace_state()
      cluster:kill(3)
      cluster:wait_end(3)
      start(3, { replace_state = true })
      cluster:wait("a snapshot from the leader", function ()
        local status = cluster:status(3)
        return status and status.snapshots_installed > 0
          or not cluster:is_running(3)
      end)
    end
    local function assert_equal_states()
      local rows = cluster:settle()
      assert.equal(rows[1].state_hash, rows[3].state_hash)
    end
    assert(client:propose(FIRST))
    assert(client:propose(come_and_go))
    cluster:settle()
    replace_state()
    cluster:wait("member 3 to stop", function ()
      count = count + 1
      add(client, count, count)
      return not cluster:is_running(3)
    end)
    assert.matches("the state differs", cluster:log_of(3))

    assert(client:propose(keep))
    replace_state()
    assert_equal_states()
    assert(client:propose(come_and_go))
    cluster:settle()
    replace_state()
    assert_equal_states()
    client:close()
  end)

  it("a new member gets the database as a snapshot, through the command",
    function ()
      new({ snapshot_bytes = 8192, retained_entries = 8 }, true)
      start_all()
      local client = cluster:client { timeout = "60s" }
      assert(client:propose(FIRST))
      local dir = cluster:dir_of(4)
      local function luaraft(format, ...)
        local code, text = Cluster.sh(LUA .. " scripts/luaraft "
          .. format:format(...))
        assert.equal(0, code, text)
      end
      luaraft("join --id 4 --dir %s --to %s", dir, cluster.addresses[1])
      add(client, 1, 150)
      local id = cluster:wait("the log to be compacted", function ()
        local leader, status = cluster:leader()
        return status.log_base > 1 and leader
      end)
      cluster.count = 4
      local at = cluster.host .. ":7104"
      start(4, { listen = at })
      luaraft("members --dir %s --voters 1,2,3,4=%s", cluster:dir_of(id), at)
      add(client, 151, 170)
      client:close()
      local newest = assert(raft.client { at, timeout = "60s" })
      cluster:wait("member 4 to have all", function ()
        local ok, rows = newest:query("SELECT count(*) n FROM t",
          { read = "stale" })
        return ok and rows[1].n == 170
      end)
      local _, seen = assert(newest:status(at))
      assert.is_true(seen.snapshot_index > 0)
      newest:close()
      for other = 1, 3 do
        cluster:wait("member " .. other .. " to have all", function ()
          return cluster:status(other).applied >= seen.applied
        end)
      end
      end_all()
      for other = 1, 3 do
        assert.equal(dump(4), dump(other))
      end
    end)
end)

describe("sqlite #once", function ()
  it("is served by the command, with options", function ()
    local dir, host = Cluster.folder(), Cluster.host()
    local at = host .. ":7101"
    finally(function ()
      Cluster.sh(("kill $(cat %s/pid); rm -rf %s"):format(dir, dir))
    end)
    assert.equal(0, (Cluster.sh(([=[
      set -e
      luaraft="%s scripts/luaraft"
      $luaraft init --id 1 --dir %s/1 --members 1=%s
      $luaraft serve scripts/machines/sqlite.lua --no-sandbox --dir %s/1 \
        --machine-options '{"path": "%s/1.db"}' > %s/log 2>&1 < /dev/null &
      echo $! > %s/pid
      $luaraft propose --to %s --timeout 20s \
        '[["CREATE TABLE t (k)"], ["INSERT INTO t VALUES (?)", 7]]'
      test "$($luaraft query --to %s '"SELECT k FROM t"')" = '[{"k":7}]'
    ]=]):format(LUA, dir, at, dir, dir, dir, dir, at, at))))
    local file = assert(io.open(dir .. "/1.db"))
    file:close()
  end)
end)
