-- SPDX-License-Identifier: MIT
--
-- Directories whose sessions have reached a limit replay as they first ran.
--
-- Never change the archives. In each directory, three clients have added 1 to
-- "n" of raft.kv, and the first one has then added 100:
--
--   closed   1.9.0, session_bytes = 193. The first session was closed, so the
--            log has the last command twice: refused, and in a new session.
--   kept     1.10, likewise. The session was kept, and the log has it once.
--   logged   1.10 with format 1, sessions = 2. The log has it twice.

local Cluster = require "spec.real.cluster"
local raft = require "raft"

local ARCHIVES = "spec/fixture/formats/"

describe("a directory that has reached a limit of sessions", function ()
  for _, row in ipairs {
    { name = "closed", archive = "session_bytes", has_version = true },
    { name = "kept", archive = "session_limits", has_version = true },
    { name = "logged", archive = "session_limits" },
  } do
    it("applies each command once: " .. row.name, function ()
      local dir, node = Cluster.folder(), nil
      finally(function ()
        if node then
          node:close()
        end
        Cluster.sh("rm -rf " .. dir)
      end)
      assert.equal(0, (Cluster.sh(("tar xzmf %s%s.tar.gz -C %s"):format(
        ARCHIVES, row.archive, dir))))
      if row.has_version then
        local code, out = Cluster.sh(("scripts/luaraft state --dir %s/%s n")
          :format(dir, row.name))
        assert.same({ 0, "103" }, { code, out:match "^%d+" })
      end
      for _ = 1, 2 do -- the second start replays what the first has added
        node = assert(raft.node { dir = dir .. "/" .. row.name,
          machine = "raft.kv", listen = Cluster.host() .. ":7101" })
        local client = assert(raft.client { node:address(), timeout = "60s" })
        assert.same({ true, 103 }, { client:propose { "add", "n", 0 } })
        client:close()
        node:close()
      end
    end)
  end
end)

describe("luaraft state, for entries from before version 1,", function ()
  local dir, address, node, clients

  local function start(format, limits)
    node = assert(raft.node { dir = dir .. "/1", machine = "raft.kv",
      listen = address, format = format, limits = limits })
  end

  -- Opens three sessions, each of which adds 1.
  local function open_sessions()
    for n = 1, 3 do
      clients[n] = assert(raft.client { address, timeout = "60s" })
      assert(clients[n]:propose { "add", "n", 1 })
    end
  end

  -- The log gets this command twice: refused, and in a new session.
  local function add_again()
    assert.same({ true, 103 }, { clients[1]:propose { "add", "n", 100 } })
    assert(clients[1]:propose { "add", "n", 0 })
    node:close()
  end

  local function expect_once(flags)
    local code, out = Cluster.sh(("scripts/luaraft state --dir %s/1 %s n")
      :format(dir, flags))
    assert.same({ 0, "103" }, { code, out:match "^%d+" or out })
  end

  before_each(function ()
    dir, address, clients = Cluster.folder(), Cluster.host() .. ":7101", {}
    assert(raft.init { dir = dir .. "/1", id = 1, members = { address } })
  end)

  after_each(function ()
    for _, client in ipairs(clients) do
      client:close()
    end
    node:close()
    Cluster.sh("rm -rf " .. dir)
  end)

  it("takes the limits from the snapshot", function ()
    start(1, { session_bytes = 193 })
    open_sessions()
    assert.equal(0, (Cluster.sh(("scripts/luaraft snapshot --dir %s/1")
      :format(dir))))
    for _ = 1, 260 do
      assert(clients[3]:propose { "set", "other", 1 })
    end
    add_again()
    expect_once "--machine raft.kv"
  end)

  it("closes the sessions for which that version has no room", function ()
    start(1, { sessions = 3 })
    open_sessions()
    node:close()
    start(nil, { sessions = 2 })
    assert(clients[3]:propose { "set", "other", 1 })
    add_again()
    Cluster.sh(("rm -f %s/1/snapshot-*"):format(dir)) -- so that it replays all
    expect_once ""
  end)
end)
