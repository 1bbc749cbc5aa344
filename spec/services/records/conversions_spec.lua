-- SPDX-License-Identifier: MIT
--
-- Members of different releases compare their digests, and send each other
-- their snapshots. So how a build converts and restores a state must not show.

local conversions = require "spec.services.records.conversions"
local core = require "raft.core"

-- By seed, as the build of version 1.2.0 gave them. Never change them.
local HASHES = {
  "69e66b8df5259375", "7e91e602b206b173", "6e0f83ad15d7d9ea",
  "d518ddd1e12d1aff", "10c02edcb1f5e47c", "e0b8b17efbef7ab0",
  "1b2636e804eaced9", "ddda3d1e0a24e60f", "6528a5838f5ea38d",
  "a4c95bc4b3235883", "d5ba7467e41094eb", "2af762ebba091cb7",
  "3b4018178e887dcb", "e1597bd6d344e18e", "0f045fbff2d2144f",
  "5740813b01460480", "fa07ef36466cd2b8", "4e6e730506825eb0",
  "15de3d18ed720242", "b346f19e02a7dee2", "e35e7d573cd53b65",
  "4a891d72258284e8", "459f26e8e04348c9", "014f2ec532a504e7",
  "f0a97a34ca30fe71", "7e7bc21ddfd6127b", "97465c9b5cd80f8b",
  "3f437978808e93e3", "b2e419f898b4ecdb", "610ec698c0292273",
}

describe("digests and snapshots after upgrades and restarts", function()
  it("equal those of version 1.2.0 #slow", function()
    for seed, hash in ipairs(HASHES) do
      local story = conversions.tell(seed)
      assert.equal(hash, core.machine_hash(story),
        "seed " .. seed .. ":\n" .. story)
    end
  end)
end)
