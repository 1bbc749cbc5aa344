-- SPDX-License-Identifier: MIT
--
-- The benchmark of snapshots runs through all its phases. No time is checked.

local Cluster = require "spec.real.cluster"

describe("scripts/bench snapshots #once", function ()
  local function assert_complete(words)
    local code, out = Cluster.sh("scripts/bench snapshots " .. words)
    assert.equal(0, code, out)
    local with, without = out:match "^(.*)the same without snapshots(.*)$"
    for _, phase in ipairs { "written, 64 at a time", "saved",
                             "sent and installed", "saved routinely, 64" } do
      assert.matches("\n  " .. phase .. " +[%d.]+ +%d+ +[%d.]+\n", with)
    end
    assert.matches("\n  changed, 64 at a time +[%d.]+ +%d+ +[%d.]+\n", without)
    assert.matches("longest sync of each member's log: [%d.]+,", without)
  end

  it("prints the longest wait with and without snapshots", function ()
    assert_complete "100 100000"
  end)

  it("takes a size of segments #full", function ()
    assert_complete "100 100000 compact 2"
  end)
end)
