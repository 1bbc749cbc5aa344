-- SPDX-License-Identifier: MIT
--
-- What the release notes advise before an update must work with the release
-- that the operator still runs, and may go back to.

local Cluster = require "spec.real.cluster"
local earlier = require "spec.support.earlier"
local whole_file = require "spec.support.whole_file"

local V1_5 = "e550b80c"

describe("the limit that keeps a slow leader #once #full", function ()
  it("is accepted by 1.5.0", function ()
    local flag = assert(whole_file.read "docs/reference/changelog.md"
      :match "%[slow leader%][^\n]-`(%-%-limits [^`]+)`")
    local dir = Cluster.folder()
    finally(function () Cluster.sh("rm -r " .. dir) end)
    local _, printed = Cluster.sh(("%s serve raft.kv --dir %s %s 2>&1"):format(
      earlier.build(V1_5).command, dir, flag))
    assert.matches("(not_initialised)", printed, 1, true)
  end)
end)
