-- SPDX-License-Identifier: MIT
--
-- luaraft status names a slow member, but reports no trouble.

local report = require "raft.cli.inspect.status.report"

describe("luaraft status", function ()
  it("names a slow member and its part, and exits with 0", function ()
    local lines, client = {}, {}
    function client.status()
      return true, { id = 3, troubles = {}, slow = "disk", slow_us = 200000 }
    end
    local console = { err = error,
      out = function (text) lines[#lines + 1] = text end }
    assert.equal(0, report.status(console, client, { to = { "a:1" } }, {}))
    assert.equal("member 3 is slow: a delay of 200ms in its disk\n",
      lines[#lines])
  end)
end)
