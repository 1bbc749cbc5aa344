-- SPDX-License-Identifier: MIT
--
-- Opens what version 1.8.0 stored. Never change the archive;
-- spec/fixture/services/1.8.0/make.lua says what it holds.

local Site = require "spec.real.peers.site"
local kept = require "spec.services.kept"
local raft = require "raft"
local shell = require "raft.internal.support.shell"

describe("an offer of version 1.8.0", function()
  it("leads to the same cluster", function()
    assert.equal("0748c62bbefb357d", raft.core.node_cluster_id { dir = "unused",
      id = 1, name = "orders", offer = 4503599627370495, members = {
        { id = 1, address = "10.0.0.1:7101" },
        { id = 2, address = "db-2.example:7101" },
        { id = 3, address = "[fd00::3]:7101" } } })
  end)
end)

-- The offers name fixed addresses, so two Luas cannot run this at once.
describe("peers of version 1.8.0 #all #once", function()
  local site, stored

  before_each(function()
    site = Site.new()
    shell.run("tar xzmf spec/fixture/services/1.8.0.tar.gz -C %s peers",
      site.dir)
    stored = site.dir .. "/peers"
    function site.at(_, n) return "127.27.0.1:" .. 7180 + n end
    site.addresses = { site:at(1), site:at(2), site:at(3) }
    site.tls = stored .. "/tls"
  end)

  after_each(function() site:close() end)

  local function start(stage, ...)
    for _, n in ipairs { ... } do
      shell.run("mv %s/%s/%d %s", stored, stage, n, site.dir)
      assert(site:run(n))
    end
  end

  local function check(n, id)
    assert.same({ id, kept.known(stored).cluster },
      { site:status(n).id, site:status(n).cluster })
  end

  it("finish a founding from their stored offers", function()
    start("founding", 1, 2, 3)
    site:await "1 2 3"
    check(2, 2)
    check(3, 3)
  end)

  it("promote a joiner, and take a removed host back", function()
    start("later", 1, 2)
    site:await "1 2 (4)"
    assert.is_true(site:status(site:leader()).members[3].joining)
    start("later", 4)
    site:await "1 2 4"
    start("later", 3)
    site:await "1 2 4 5"
    check(3, 5)
    check(4, 4)
    assert.same({ true, 1 }, { site:client_of(3):query { "get", "x" } })
  end)

  it("found no cluster beside a retired log", function()
    start("later", 3)
    assert(site:run(1))
    site:waits(1, "has the log of a removed member")
  end)

  it("listen where join has said", function()
    assert.equal(site:at(5), assert(site:start(5,
      { dir = stored .. "/joined", tls = false })):address())
  end)
end)
