-- SPDX-License-Identifier: MIT
--
-- wal_damage_spec - truncates the files of a closed log to every size, and
-- flips each of their bits.
--
-- After each kind of damage, the log must either refuse to open, naming the
-- file and offset, or open with everything that was acknowledged.

local probe = require "raft.probe"
local helper = require "spec.support.helper"

local function run(way, what, stride)
  local result = probe.crash_damage { way = way, what = what,
    stride = stride }
  print(("%s, %s: %d tried, %d refused, %d opened whole"):format(way, what,
    result.tried, result.refused, result.opened))
  assert.is_nil(result.failure)
  assert.equal(result.tried, result.refused + result.opened)
  return result
end

describe("wal: a closed log", function ()
  it("is refused when a file is shorter, by any number of bytes",
  function ()
    local result = run("truncate", "told", 1)
    assert.is_true(result.tried >= 5 * 4096)
    assert.equal(0, result.opened)
  end)

  it("is refused or whole when any bit is flipped", function ()
    -- Without --full, flip every seventh bit, which still touches each byte.
    local result = run("flip", "told", helper.stride(7))
    assert.is_true(result.refused > 10000)
    -- The log still opens if the flipped bit is in the unused space after the
    -- last batch.
    assert.is_true(result.opened > 10000)
  end)

  it("is refused or intact when damaged right after its creation", function ()
    assert.equal(4096, run("truncate", "made", 1).refused)
    assert.is_true(run("flip", "made", 1).refused > 512 * 8)
  end)
end)
