-- SPDX-License-Identifier: MIT
--
-- A witness together with other features, and in its dead ends.

local Runs = require "spec.real.chaos_runs"
local Site = require "spec.real.membership.site"
local Trio = require "spec.real.witness.trio"
local earlier = require "spec.support.earlier"
local probe = require "raft.probe"
local raft = require "raft"
local whole_file = require "spec.support.whole_file"

local ADD, GET = { "add", "n", 1 }, { "get", "n" }

describe("real: a witness #long #all", function ()
  local trio

  local function begin(...)
    trio = Trio.new(...)
    trio:begin()
  end

  after_each(function ()
    trio:close()
  end)

  it("brings a server up to date over TLS", function ()
    begin(nil, true)
    trio:hard_case(ADD)
    assert.equal(3, trio:call("query", GET))
  end)

  it("does so for a machine on SQLite", function ()
    trio = Trio.new()
    function trio:server(id)
      self:start(id, nil, { machine = "scripts/machines/sqlite.lua",
        machine_options = { path = self:dir_of(id) .. ".db" },
        sandbox = false })
    end
    trio:begin()
    trio:call("propose", { { "CREATE TABLE t (n)" } })
    trio:hard_case { { "INSERT INTO t VALUES (1)" } }
    assert.equal(3, #trio:call("query", "SELECT n FROM t"))
  end)

  it("does so for the previous release's servers and clients #full",
  function ()
    local old = earlier.build(earlier.PREVIOUS)
    trio = Trio.new()
    function trio:server(id)
      old:start(self, id, { machine = "raft.kv" })
    end
    for id = 1, 3 do
      trio:server(id)
    end
    trio:ready()
    trio:stop(3)
    trio:witness(3)
    trio:hard_case(ADD)
    trio:ready()
    assert.same({ 0, "3\n" }, { Trio.sh(old.command .. " query --read stale"
      .. [[ '["get","n"]' --to ]] .. trio.addresses[3]) })
    assert.matches("witness of term", (select(2,
      Trio.sh(old.command .. " status --long --to " .. trio.addresses[3]))))
  end)

  it("does so in a restored cluster", function ()
    begin()
    trio:call("propose", ADD)
    local at = trio.addresses
    trio:must("backup --to %s,%s,%s %s/b", at[3], at[2], at[1], trio.dir)
    trio:stop(3, 2, 1)
    for id = 1, 3 do
      assert(os.rename(trio:dir_of(id), trio:dir_of(id) .. ".old"))
      trio:must("restore %s/b --id %d --dir %s --name new --members"
        .. " 1=%s,2=%s,3=%s", trio.dir, id, trio:dir_of(id), at[1], at[2],
        at[3])
    end
    trio.watcher:close()
    trio.watcher = trio:client { timeout = "1s", session = false }
    trio:begin()
    trio:hard_case(ADD)
    assert.equal(4, trio:call("query", GET))
  end)

  it("erases history, and is enough to recover from", function ()
    begin()
    local dir = trio:dir_of(3)
    trio:call("propose", { "set", "n", "a-secret" })
    trio:snapshot(3)
    assert.equal(0, (Trio.sh("grep -qa a-secret " .. dir .. "/snapshot-*")))
    trio:call("propose", { "set", "n", 1 })
    trio:must("erase-history --dir %s", dir)
    assert.not_equal(0, (Trio.sh("grep -rqa a-secret " .. dir)))
    trio:call("propose", ADD)
    trio:ready()
    trio:stop(3, 2, 1)
    assert(os.rename(dir, dir .. ".old"))
    trio:must("recover --dir %s.old --into %s --lost 1,2 --accept-loss", dir,
      dir)
    trio:server(3)
    assert.equal(2, trio:call("query", GET))
  end)

  it("forwards an upgrade, which needs both servers", function ()
    begin "spec/real/machines/drifting.lua"
    local function upgrade(comment, id, flags)
      local path = whole_file.write(trio.dir .. "/drifting.lua",
        whole_file.read(trio.machine) .. comment)
      return trio:luaraft("upgrade %s --dir %s %s", path, trio:dir_of(id),
        flags or "")
    end
    trio:call("propose", "count")
    local code, _, err = upgrade("-- 2", 3)
    assert.equal(1, code)
    assert.matches("could not be saved first: this member is a witness", err)
    code, _, err = upgrade("-- 2", 3, "--no-backup")
    assert.equal(0, code, err)
    trio:stop(2)
    trio:call("propose", "count")
    assert.equal(2, trio:status(3).machine_version)
    assert.matches("a witness does not count", (select(3, upgrade("-- 3", 1))))
  end)

  it("copies from no leader whose replay differs, and says so", function ()
    begin "spec/real/machines/memoised.lua"
    trio:call("propose", "day")
    trio:snapshot(1)
    trio:call("propose", "day")
    trio:ready()
    trio:stop(2, 1)
    trio:server(1)
    trio:trouble(1, "replay_differs")
    trio:trouble(3, "peer_differs")
    local _, message = raft.admin(trio:dir_of(3)):snapshot()
    assert.matches("no server with a sound state", message)
    assert.matches("gets no copy", trio:trouble(3, "snapshot_failed"))
    trio:server(2)
    trio:wait("the copy", function ()
      return trio:status(3).snapshot_index > 0
    end)
    assert.is_nil(trio:status(3).snapshot_error)
    assert.equal(2, trio:call("query", "day"))
  end)

  it("inherits replay_differs with a snapshot, until its next", function ()
    begin "spec/real/machines/memoised.lua"
    trio:call("propose", "day")
    trio:snapshot(1)
    trio:call("propose", "day")
    trio:ready()
    trio:stop(3, 2, 1)
    trio:server(1)
    trio:trouble(1, "replay_differs")
    trio:start(3, nil, { witness = true, replace_state = true })
    trio:trouble(3, "replay_differs")
    for _, role in ipairs { "server", "witness" } do
      trio:stop(3)
      trio[role](trio, 3)
      trio:trouble(3, "replay_differs")
    end
    trio:server(2)
    trio:wait("server 2 to lead", function ()
      return trio:status(3).leader == 2
    end)
    trio:snapshot(3)
    assert.is_nil(trio:status(3).replay_differs_from)
  end)

  it("leaves two servers that differ to the operator", function ()
    begin "spec/real/machines/drifting.lua"
    trio:transfer(1)
    trio:must([[query --read stale --to %s '"drift"']], trio.addresses[2])
    local client = trio:client()
    trio:wait("the trouble", function ()
      for _ = 1, 64 do
        client:go(function () client:propose "value" end)
      end
      client:run()
      return trio:status(1).diverged or trio:status(2).diverged
    end)
    client:close()
    trio:stop(2)
    trio:start(2, nil, { machine = trio.machine, replace_state = true })
    trio:ready()
    trio:stop(3)
    trio:start(3, nil, { witness = true, replace_state = true })
    trio:wait("the witness's new copy", function ()
      return (trio:status(3) or {}).snapshots_installed == 1
    end)
    assert.is_falsy(trio:status(1).diverged)
    trio:stop(1)
    assert.equal(0, trio:call("propose", "value"))
  end)

  it("reports a majority of witnesses, and lets it be ended", function ()
    begin()
    trio:stop(2)
    trio:witness(2)
    assert.matches("2 of 3", trio:trouble(1, "witness_majority"))
    trio:call("propose", ADD)
    trio:must("members --dir %s --voters 1,2,3 --learners 4=%s:7104",
      trio:dir_of(1), trio.host)
  end)

  it("answers no stale read after a restart without a leader", function ()
    trio = Trio.new()
    for id = 1, 3 do
      trio:server(id)
    end
    trio:call("propose", ADD)
    trio:ready()
    trio:stop(3, 2, 1)
    trio:witness(3)
    trio:trouble(3, "no_leader")
    local _, params = assert(raft.core.encode { GET, "stale" })
    assert.matches("is a witness",
      (select(2, raft.core.ask(trio.addresses[3], "query", params, 60e6))))
    assert.matches("is a witness", (select(3, trio:luaraft(
      "backup --stale --to %s %s/b", trio.addresses[3], trio.dir))))
    trio:stop(3)
    trio:server(3)
    trio:server(2)
    trio:ready()
    assert.is_nil(trio:status(3).replay_differs_from)
    assert.equal(1, trio:call("query", GET))
  end)

  it("must become a server if its snapshot is too old", function ()
    begin()
    trio:call("propose", ADD)
    trio:snapshot(2)
    trio:stop(2)
    trio:call("propose", ADD)
    trio:stop(1)
    trio:start(2, nil, { machine = "raft.kv", replace_state = true })
    assert.matches("without %-%-witness", trio:trouble(3, "witness_leads"))
    assert.matches("gets no copy", trio:trouble(3, "snapshot_failed"))
    local _, params = assert(raft.core.encode { GET, "stale" })
    assert.is_nil((raft.core.ask(trio.addresses[3], "query", params, 60e6)))
    -- A client without a greeting gets 'overloaded', which counts as a failure.
    local socket = assert(probe.socket_connect(trio.host,
      tonumber(trio.addresses[3]:match "%d+$")))
    local _, request = assert(raft.core.encode { 0, 1, "propose", { ADD } })
    trio:wait("refused commands", function ()
      assert(probe.socket_send(socket, request))
      return trio:status(3).recent_commands.failed >= 3
    end)
    probe.socket_close(socket)
    for _, trouble in ipairs(trio:status(3).troubles) do
      assert.not_matches("commands_fail", trouble.name)
    end
    trio:stop(3)
    trio:server(3)
    assert.equal(2, trio:call("query", GET))
  end)
end)

describe("real: a witness that joins #long #all", function ()
  it("votes, but is never left alone or in a majority", function ()
    local site, witness = Site.new(), { witness = true, machine = false }
    finally(function () site:close() end)
    site:grow(1)
    assert(site.nodes[1]:snapshot())
    assert(site:run(2, witness))
    assert.equal("1 2", site:settle())
    assert.same({ true, 1 },
      { site:client_of(2):query({ "get", "x" }, { read = "stale" }) })
    assert.matches("witnesses would be", (select(2, site.nodes[1]:leave())))
    assert(site:run(3, witness))
    site:traced(3, "witnesses would be", "member.joining")
    assert.equal("1 2 (3)", site:members())
  end)
end)

describe("chaos: a witness #long #all", function ()
  it("brings a server up to date", function ()
    local runs = Runs.new()
    finally(function () runs:close() end)
    local code, out = runs:run(runs:write("hard_case",
      whole_file.read "spec/real/witness/hard_case.lua"))
    assert.equal(0, code, out)
  end)
end)
