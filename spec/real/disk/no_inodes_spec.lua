-- SPDX-License-Identifier: MIT
--
-- Starts members on a disk that refuses new inodes (spec/fixture/no_inodes.c).

local Cluster = require "spec.real.cluster"
local raft = require "raft"

describe("a member that can create no file #once", function ()
  it("starts, votes, warns, and makes its socket later", function ()
    local cluster = Cluster.new { count = 2, member = { machine = "raft.kv" } }
    local client, full = cluster:client(), cluster.dir .. "/full"
    finally(function ()
      client:close()
      cluster:close()
    end)
    assert(io.open(full, "w")):close()
    cluster:preload("no_inodes", "SPEC_FULL=" .. full)
    local function warnings()
      return select(2, cluster:log_of(1):gsub("cannot create admin.sock", ""))
    end
    for start = 1, 2 do
      cluster:kill(1)
      cluster:kill(2)
      cluster:start_all()
      cluster:wait("the warning", function ()
        assert(cluster:is_running(1), cluster:log_of(1))
        return warnings() == start
      end)
      cluster:wait("a leader, who needs both votes", function ()
        return ((cluster:status(1) or {}).leader or 0) ~= 0
      end)
    end
    local admin = raft.admin(cluster:dir_of(1))
    local _, message, code = admin:members()
    assert.matches("is in use, .* out of disk space", message)
    assert.equal("unreachable", code)
    assert(os.remove(full))
    cluster:wait("the socket", function () return admin:members() end)
    cluster:wait("a write", function ()
      return client:propose { "set", "x", 1 }
    end)
    assert.equal(2, warnings())
  end)
end)
