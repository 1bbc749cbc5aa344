-- SPDX-License-Identifier: MIT
--
-- stdin_spec.lua - tests the limit of JSON on standard input.

local command_line = require "spec.support.command_line"
local constants = require "spec.support.constants"
local parsers = require "raft.internal.cli.parsers"

local MIB = 1024 * 1024

describe("JSON on stdin", function ()
  local function feed(text)
    local file = assert(io.tmpfile())
    local restore = constants.lower("raft.internal.cli.parsers", "STDIN_MIB",
      64, 1)
    finally(function ()
      restore()
      io.input(io.stdin)
      file:close()
    end)
    file:write(text)
    file:seek "set"
    return io.input(file)
  end

  it("may have any amount of white space", function ()
    feed((" "):rep(3 * MIB) .. "7")
    assert.same({ value = 7 }, parsers.request "-")
  end)

  for _, name in ipairs { "propose", "query" } do
    it("is too_large for " .. name .. ", which reads no further", function ()
      local file = feed(("7"):rep(3 * MIB))
      local code, _, said = command_line.run { name, "--dir", "missing", "-" }
      assert.equal(1, code)
      assert.matches("at most 1 MiB.*entry_bytes %(too_large%)", said)
      assert.equal(2 * MIB, file:seek())
    end)
  end
end)
