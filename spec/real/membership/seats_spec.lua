-- SPDX-License-Identifier: MIT
--
-- Tests what a leader with the option voters shows, and whom it obeys.

local Site = require "spec.real.membership.site"
local report = require "raft.internal.cli.inspect.status.report"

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
    assert.matches("ready +0 of 1 spares", page)
  end)

  it("swaps a voter that stops for a spare, with TLS", function ()
    site.is_secure = true
    local rules = { voters = 3, swap_after = "1h", check_quorum = "2s" }
    assert(site:run(1, { create = true }))
    site:stop(1)
    for n = 1, 4 do
      assert(site:run(n, rules))
      site:wait("the join", function ()
        return site:members() == ({ "1", "1 2", "1 2 3", "1 2 3 (4)" })[n]
      end)
    end
    site:traced(1, "dead spares", "member.spares")
    assert.equal(3600e6, site:status(1).swap_after_us)
    site:wait("a ready spare", function ()
      return (site:status(1).spares_ready or site:status(2).spares_ready
        or site:status(3).spares_ready) == 1
    end)
    site:stop(3)
    site:wait("the swap", function () return site:members() == "1 2 (3) 4" end)
  end)

  it("is asked by a spare that restarts without join", function ()
    site:grow(1, { voters = 1 })
    assert(site:run(2))
    site:wait("a spare", function ()
      return site:status(1).spares_ready == 1
    end)
    site:stop(2)
    assert(site:start(2, { tls = false, listen = site:at(2), admit = true,
      voters = 2 }))
    site:stop(1)
    assert(site:run(1)) -- without 'voters', it promotes only those that ask
    site:wait("its seat", function () return site:members() == "1 2" end)
  end)

  it("is needed for swap_after", function ()
    assert.error_matches(function () site:run(1, { swap_after = "1s" }) end,
      "needs the option voters")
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
