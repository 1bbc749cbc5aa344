-- SPDX-License-Identifier: MIT
--
-- luaraft status names a slow member or an unasked voter, but reports no
-- trouble.

local report = require "raft.internal.cli.inspect.status.report"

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

  it("names only the voters that it has reached at no address", function ()
    local said, client = {}, {}
    function client.status()
      return true, { id = 1, troubles = {}, members = {
        { id = 1, address = "a:1", voter = true },
        { id = 2, address = "b:1", voter = true },
        { id = 3, address = "c:1", voter = false } } }
    end
    local console = { out = function () end,
      err = function (text) table.insert(said, text) end }
    assert.equal(0, report.status(console, client, { to = { "alias:1" } }, {}))
    assert.same({ "voters that were not asked: 2 at b:1\n" }, said)
  end)
end)
