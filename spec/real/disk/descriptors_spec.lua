-- SPDX-License-Identifier: MIT
--
-- For a while, the limit on open files lets a member's process open no file.

local Cluster = require "spec.real.cluster"

describe("a member without free descriptors #once", function ()
  it("waits for them, and goes on", function ()
    local cluster = Cluster.new { count = 1, member = { machine = "raft.kv",
      limits = { segment_bytes = "64KiB", snapshot_bytes = "16KiB" } } }
    local client = cluster:client { timeout = "60s" }
    finally(function ()
      client:close()
      cluster:close()
    end)
    local function write()
      return client:propose { "set", "k", ("v"):rep(8000) }
    end
    local function limit_files(count)
      assert.same({ 0, "" }, { Cluster.sh(("prlimit --pid %s --nofile=%d:")
        :format(cluster.pids[1], count)) })
    end
    cluster:start_all()
    assert(write())
    limit_files(3)
    assert.matches("no free file descriptor on member 1",
      cluster:wait("a refusal", function ()
        local ok, message = write()
        return not ok and message
      end))
    cluster:await_log(1, "no file descriptor is free")
    cluster:await_log(1, "its log cannot grow")
    assert.not_matches("disk is full", cluster:logs())
    local texts = {}
    for _, trouble in ipairs(select(2, assert(client:status(1))).troubles) do
      texts[trouble.name] = trouble.text
    end
    assert.equal("the log has no free file descriptor", texts.disk_full)
    limit_files(1024)
    cluster:wait("a write", write)
    local status = cluster:wait("a snapshot", function ()
      local status = cluster:status(1)
      return status and status.snapshots_taken > 0 and status
    end)
    assert.equal(0, status.snapshots_failed)
  end)
end)
