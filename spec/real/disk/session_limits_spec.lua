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
local old_logs = require "spec.real.old_logs"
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
  -- The log has the command that adds 100 twice.
  local function expect_once(name, flags)
    local dir = Cluster.folder()
    finally(function () Cluster.sh("rm -rf " .. dir) end)
    old_logs.unpack(name, dir)
    local code, out = Cluster.sh(("scripts/luaraft state --dir %s/1 %s n")
      :format(dir, flags))
    assert.same({ 0, "103" }, { code, out:match "^%d+" or out })
  end

  it("takes the limits from the snapshot", function ()
    expect_once("limits_in_snapshot", "--machine raft.kv")
  end)

  it("closes the sessions for which that version has no room", function ()
    expect_once("limits_in_version", "")
  end)
end)
