-- SPDX-License-Identifier: MIT
--
-- Tests the option advertise, and members that return.

local Cluster = require "spec.real.cluster"
local Site = require "spec.real.membership.site"
local raft = require "raft"

local site

local function move(n, to, dir)
  return site:run(n, { listen = site:at(to), advertise = site:at(to),
    dir = dir })
end

local function address_of(id)
  return site:status(1).members[id].address
end

-- Unlike Site:grow, it gives member n the id n.
local function grow(count)
  site:grow(1, { check_quorum = "500ms" })
  for n = 2, count do
    assert(site:run(n))
    site:settle()
  end
end

for _, mode in ipairs { "without TLS", "with TLS" } do
  describe(mode .. ", a member with advertise", function ()
    before_each(function ()
      site = Site.new()
      site.is_secure = mode == "with TLS"
    end)
    after_each(function () site:close() end)

    it("founds and joins under that address", function ()
      local a, b, c = site.host:match "(%d+)%.(%d+)%.(%d+)$"
      local alias = ("127.%d.%d"):format(a, b * 256 + c)
      site:grow(1, { advertise = alias .. ":7101" })
      assert(site:run(2, { advertise = alias .. ":7102" }))
      assert.equal("1 2", site:settle())
      assert.same({ alias .. ":7101", alias .. ":7102" },
        { address_of(1), address_of(2) })
      assert.error_matches(function () site:run(3, { advertise = "0:7103" })
      end, "advertise needs an address that the others can reach")
    end)

    it("moves as a lone voter", function ()
      grow(1)
      site:stop(1)
      assert(move(1, 11))
      site:settle()
      assert.equal(site:at(11), address_of(1))
    end)

    it("moves as a learner, and stays one", function ()
      grow(2)
      assert(raft.admin(site:dir_of(1)):set { voters = { 1 },
        learners = { 2 } })
      site:stop(2)
      assert(move(2, 12))
      assert.equal("1 (2)", site:settle())
      assert.equal(site:at(12), address_of(2))
    end)

    it("starts from no copy while the original runs", function ()
      grow(1)
      site:stop(1)
      local copy = site:dir_of "copy"
      Cluster.sh(("cp -a %s %s"):format(site:dir_of(1), copy))
      assert(site:run(1))
      local _, message, code = move(9, 9, copy)
      assert.equal("exists", code)
      assert.matches("still runs at " .. site:at(1), message, 1, true)
    end)

    it("stops if it was removed, and its peers are gone #slow", function ()
      grow(2)
      assert(raft.admin(site:dir_of(1)):set { voters = { 1 },
        learners = { 2 } })
      site:stop(2)
      assert(raft.admin(site:dir_of(1)):set { voters = { 1 } })
      assert(site:run(3))
      site:settle()
      assert(site.nodes[1]:leave())
      site:stop(1)
      assert(site:run(2, { advertise = site:at(2), join = site:at(3) }))
      local code, message = site:fate(2)
      assert.equal("removed", code)
      assert.matches("join again with an empty directory", message)
    end)
  end)
end
