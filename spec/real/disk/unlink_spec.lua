-- SPDX-License-Identifier: MIT
--
-- The pace at which a member frees removed files (core/uv/thread/unlink.c). The
-- library spec/fixture/sleeps.c records the pauses between the steps.

local Cluster = require "spec.real.cluster"
local raft = require "raft"

describe("removed segments are freed #once", function ()
  local cluster, record

  before_each(function ()
    cluster = Cluster.new { count = 1, member = { machine = "raft.kv",
      limits = { segment_bytes = "1100KiB", retained_entries = 1,
        snapshot_bytes = "1GiB" } } }
    record = cluster.dir .. "/sleeps"
  end)

  after_each(function ()
    os.remove(record)
    cluster:close()
  end)

  -- Starts the member, and makes it remove about 'count' segments at once.
  local function remove_segments(count, trouble)
    cluster:preload("sleeps",
      ("SPEC_SLEEPS=%s SPEC_TROUBLE=%s"):format(record, trouble))
    cluster:start(1)
    local client = cluster:client { timeout = "60s" }
    finally(function () client:close() end)
    for _ = 1, count do
      assert(client:propose { "set", 1, ("x"):rep(600000) })
    end
    -- If its disk is full, the member may be taking a snapshot of its own.
    cluster:wait("a snapshot", function ()
      local ok, message, code = raft.admin(cluster:dir_of(1)):snapshot()
      assert(ok or code == "busy", message)
      return ok
    end)
  end

  -- Waits for 'count' pauses, and returns them in milliseconds.
  local function pauses(count)
    return cluster:wait(count .. " pauses", function ()
      local file, list = io.open(record), {}
      for line in (file and file:read "*a" or ""):gmatch "(%d+)\n" do
        list[#list + 1] = #list < count and tonumber(line) or nil
      end
      if file then
        file:close()
      end
      return #list == count and list
    end)
  end

  local function wait_for_removal()
    cluster:wait("the segments to be removed", function ()
      local _, names = Cluster.sh("ls " .. cluster:dir_of(1))
      return select(2, names:gsub("log%-", "")) < 6
    end)
  end

  it("slowly", function ()
    remove_segments(8, "none")
    assert.same({ 16, 16, 16 }, pauses(3))
  end)

  it("quickly when the disk becomes full", function ()
    remove_segments(8, "full")
    assert.same({ 16, 2, 2 }, pauses(3))
  end)

  it("at once if the disk is full", function ()
    remove_segments(8, "always_full")
    wait_for_removal()
    assert.is_nil((io.open(record)), "a thread has paused between steps")
  end)

  it("quickly when they have waited for a minute", function ()
    remove_segments(8, "late")
    assert.same({ 16, 2, 2 }, pauses(3))
  end)

  it("quickly while many of them wait", function ()
    remove_segments(90, "held")
    pauses(1)
    wait_for_removal()
    os.remove(record)
    local list = pauses(40)
    assert.same({ 2, 16 }, { list[1], list[40] })
  end)
end)
