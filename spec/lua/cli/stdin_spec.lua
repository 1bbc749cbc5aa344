-- SPDX-License-Identifier: MIT
--
-- stdin_spec.lua - tests the limit of JSON on standard input.

local constants = require "spec.support.constants"
local parsers = require "raft.cli.parsers"

describe("JSON on stdin", function ()
  it("is read up to a limit, and no further", function ()
    local MIB, file = 1024 * 1024, assert(io.tmpfile())
    local restore = constants.lower("raft.cli.parsers", "STDIN_MIB", 64, 2)
    finally(function ()
      restore()
      io.input(io.stdin)
      file:close()
    end)
    file:write((" "):rep(4 * MIB - 1), "7")
    io.input(file)
    file:seek("set", 2 * MIB)
    assert.same({ value = 7 }, parsers.json "-")
    file:seek "set"
    assert.matches("at most 2 MiB.*entry_bytes", select(2, parsers.json "-"))
    assert.equal(3 * MIB, file:seek())
  end)
end)
