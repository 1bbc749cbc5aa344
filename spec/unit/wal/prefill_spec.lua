-- SPDX-License-Identifier: MIT
local probe = require "raft.probe"
local whole_file = require "spec.support.whole_file"

local KIB = 1024

-- Writes to a new file with prefilling (core/uv/disk/prefill.h), which writes
-- zeros after the latest write. 'reserved' is the file's reserved size in
-- bytes, and '...' holds an offset and a string for each write. Returns a list
-- of two items: the file's contents without trailing zeros, and its size.
local function written(reserved, ...)
  local path = os.tmpname()
  probe.prefill(path, reserved, ...)
  local bytes = whole_file.read(path)
  os.remove(path)
  return { bytes:match "^.*%a", #bytes }
end

describe("zeros ahead of appends", function ()
  it("are written once for many small appends", function ()
    assert.same({ "abcdef", 2 + 256 * KIB },
      written(1024 * KIB, 0, "ab", 2, "cd", 4, "ef"))
  end)

  it("never replace data behind a write", function ()
    assert.equal("abcd", written(1024 * KIB, 2, "cd", 0, "ab")[1])
  end)

  it("never replace data of a reopened file", function ()
    local path = os.tmpname()
    finally(function () os.remove(path) end)
    for _, gap in ipairs { 0, 4096, 256 * KIB - 1 } do
      local rest = ("\0"):rep(gap) .. "x" .. ("\0"):rep(512 * KIB)
      whole_file.write(path, "\0\0" .. rest)
      probe.prefill(path, #rest, 0, "ab")
      assert.is_true(whole_file.read(path) == "ab" .. rest)
    end
  end)

  it("stay within the reserved blocks", function ()
    assert.same({ "ab", 2 }, written(256 * KIB, 0, "ab"))
  end)

  it("do not follow a large write", function ()
    assert.equal(65 * KIB, written(1024 * KIB, 0, ("x"):rep(65 * KIB))[2])
  end)
end)
