-- SPDX-License-Identifier: MIT
--
-- The generators of the simulator's reference and of the known bugs refuse
-- declarations that are incomplete.

local bugs = require "scripts.lib.reference.pages.bugs"
local input = require "raft.internal.support.input"
local simulator = require "scripts.lib.reference.pages.simulator"

describe("the generator of the simulator's page #once", function ()
  local function refuses(pattern, replacement, message)
    assert.error_matches(function ()
      simulator.pages(function (path)
        return (input.read(path):gsub(pattern, replacement))
      end)
    end, message)
  end

  it("refuses a check without a meaning", function ()
    refuses("\n%*%*   vote_once [^\n]*", "", "vote_once has no meaning")
  end)

  it("refuses a meaning without a check", function ()
    refuses("vote_once", "vote_twice", "nothing checks vote_twice")
  end)

  it("refuses a profile without a meaning", function ()
    refuses("[^\n]+\n(profiles.quiet)", "%1", "quiet has no meaning")
  end)
end)

describe("the generator of the known bugs #once", function ()
  local function page(caught)
    return bugs.pages { { path = "spec/bugs/votes/stale_vote.patch",
      name = "stale_vote", seen = "here", does = "harm", caught = caught },
    }["docs/reference/bugs.md"]
  end

  it("lists a bug under its subject", function ()
    assert.matches("\n| votes | `stale_vote` |\n", page "elected", 1, true)
  end)

  it("refuses a bug that nothing catches", function ()
    assert.error_matches(page, "expected a line Caught:")
    for _, caught in ipairs { "elect", "spec/sim/disk_rollback_spec.lua" } do
      assert.error_matches(function () page(caught) end,
        "expected an invariant or a spec with this bug")
    end
  end)
end)
