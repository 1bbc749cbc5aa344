-- SPDX-License-Identifier: MIT
--
-- Tests what a leader with the option voters shows, and whom it obeys.

local Site = require "spec.real.membership.site"
local report = require "raft.cli.inspect.status.report"

describe("real: a leader with the option voters", function ()
  local site
  before_each(function () site = Site.new() end)
  after_each(function () site:close() end)

  it("shows its spares", function ()
    site:grow(1, { voters = 1, replace_after = "1h" })
    assert.equal("ok", site:set_self(nil, 2, "learner", site:at(2)))
    assert.equal("exists", site:set_self(nil, 2, "voter"))
    local status, page = site:status(1), nil
    assert.equal(3600e6, status.replace_after_us)
    report.status({ out = function (text) page = text end },
      { status = function () return true, status end },
      { to = { "a:1" }, long = true }, error)
    assert.matches("1 for 1 seats, 0 replacements begun", page)
    assert.matches(":7102, learner, spare", page)
  end)

  it("lets a certificate move only its own id", function ()
    site.is_secure = true
    site:grow(2, { voters = 2 })
    local second = site:crt(2)
    assert.equal("denied", site:set_self(second, 1, "at", site:at(9)))
    assert.equal("busy", site:set_self(second, 2, "at", site:at(9)))
    assert.equal("ok", site:set_self(second, 2, "at", site:at(2)))
    assert.equal("malformed", site:set_self(second, 2, "voter", 1))
  end)
end)
