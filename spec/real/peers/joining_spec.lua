-- SPDX-License-Identifier: MIT
--
-- Tests under which address, and in which role, a host with the option 'peers'
-- joins.

local Cluster = require "spec.real.cluster"
local Job = require "raft.internal.member.node.membership.job"
local Site = require "spec.real.peers.site"
local core = require "raft.core"
local identity = require "raft.internal.member.node.peers.identity"
local opening = require "raft.internal.member.node.opening"
local web = require "spec.real.http.web"

describe("a joining host #all", function ()
  local site
  local among_peers, of_further_host, set_self =
    identity.among_peers, identity.of_further_host, Job.set_self

  before_each(function ()
    site = Site.new()
    site.options = { tls = false }
  end)

  after_each(function ()
    identity.among_peers, identity.of_further_host, Job.set_self =
      among_peers, of_further_host, set_self
    site:close()
  end)

  local function guess(at)
    identity.among_peers = function () return nil, false end
    identity.of_further_host = function () return at, true end
  end

  local function refusal(n)
    return site:wait("an outcome", function ()
      return site:has_log(n) and "it has joined"
        or (site:status(n).waiting_for or ""):match "cannot join: .*"
    end)
  end

  it("uses a guessed address only if that leads to itself", function ()
    site:found()
    guess(site:at(9))
    assert(site:run(4))
    assert.matches("%-%-advertise, since it does not reach itself", refusal(4))
    site:stop(4)
    guess(site:at(5))
    assert(site:run(4))
    assert(site:run(5, { advertise = site:at(5), name = "other" }))
    site:waits(4, "another host answers")
    site:stop(4)
    site:stop(5)
    assert.equal("1 2 3", site:members())
    guess(site:at(4))
    assert(site:run(4))
    site:await "1 2 3 4"
  end)

  it("asks for the listed address that leads to it", function ()
    site:found()
    site:wipe(3)
    guess(site.host .. ":07103") -- another spelling, which it does reach
    assert(site:run(3))
    assert.matches("give it --advertise " .. site:at(3), refusal(3), 1, true)
    assert.equal("1 2 3", site:members())
  end)

  it("moves its member to no guessed address without that proof", function ()
    site:found()
    assert(site:run(4))
    repeat -- only node:step asks for the promotion
      assert(site.nodes[4]:step "10ms")
    until site:has_log(4)
    site:stop(4)
    local logged = stub(opening, "logged_address") -- as with only entry 1
    finally(function () logged:revert() end)
    guess(site:at(9))
    assert(site:run(4, { listen = site:at(5) }))
    site:traced(4, "does not reach itself", "member.joining")
    assert.equal(site:at(4), site:status(1).members[4].address)
  end)

  it("is not refused by itself at its predecessor's address", function ()
    site:found()
    site:wipe(3)
    local node_join = core.node_join
    finally(function () core.node_join = node_join end)
    function core.node_join(given) -- so that it stays in configuration 1
      site:stop(1)
      site:stop(2)
      return node_join(given)
    end
    assert(site:run(3))
    site:wait("its log", function () return site:has_log(3) end)
    site:run_for(1)
    assert.is_nil(site.logs[3]:match "[^\n]*of member 4 [^\n]*")
  end)

  describe("in the place of an operator's learner", function ()
    before_each(function ()
      site:found()
      assert(site:admin():set { voters = { 1, 2, 3 },
        learners = { { 4, site:at(4) } } })
    end)

    local function joined()
      site:wait("the end of the join", function ()
        return site.nodes[4]:fd() and not site:status(4).awaits_vote
      end)
      return site:status(site:leader()).members[4]
    end

    it("stays a learner, even if it restarts after the removal", function ()
      function Job:set_self(at, id, role, ...)
        if role ~= "none" then
          return nil, "held back", "invalid"
        end
        return set_self(self, at, id, role, ...)
      end
      assert(site:run(4))
      site:waits(4, "held back")
      site:stop(4)
      Job.set_self = set_self
      assert(site:run(4))
      local own = joined()
      assert.same({ 5, true }, { own.id, own.learner, own.joining })
    end)
  end)

  it("votes in the place of an unfinished joiner", function ()
    site:found()
    site.addresses[1] = site:at(site:leader())
    assert(site:ask(nil, "set_self", { 4, "learner", site:at(4) }))
    site.addresses[1] = site:at(1)
    assert(site:run(4))
    site:await "1 2 3 5"
  end)

  it("is a spare again in the place of a spare", function ()
    site.options = { tls = false, voters = 3 }
    site:found()
    assert(site:run(4))
    site:await "1 2 3 (4)"
    site:wipe(4)
    assert(site:run(4))
    site:await "1 2 3 (5)"
    assert.is_true(site:status(site:leader()).members[4].spare)
  end)

  it("is ready as a spare, and replaces a dead voter", function ()
    site.options = { tls = false, voters = 3, replace_after = "3s" }
    site:found()
    assert(site:run(4))
    site:await "1 2 3 (4)"
    site:stop(4)
    assert(site:run(4))
    site:await "1 2 3 (4)"
    site:wait("its health", function ()
      return web.get(site:at(4) .. "/health").status == 200
    end)
    site:stop(3)
    site:await "1 2 4"
    Cluster.sh("rm -r " .. site:dir_of(3))
    assert(site:run(3))
    site:await "1 2 4 (5)"
  end)
end)
