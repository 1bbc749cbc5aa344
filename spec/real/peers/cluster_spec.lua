-- SPDX-License-Identifier: MIT
--
-- Tests the life of a cluster whose members have the option 'peers'.

local Cluster = require "spec.real.cluster"
local Host = require "spec.real.client.preempting"
local Site = require "spec.real.peers.site"
local files = require "raft.internal.member.node.peers.files"
local raft = require "raft"
local web = require "spec.real.http.web"

describe("hosts with the option peers", function ()
  local site

  before_each(function () site = Site.new() end)
  after_each(function () site:close() end)

  local function x_at(n)
    return (select(2, assert(site:client_of(n):query { "get", "x" })))
  end

  for mode, options in pairs { with = {}, without = { tls = false } } do
    it("found, restart and replace a disk, " .. mode .. " TLS", function ()
      site.options = options
      site:found()
      site:traced(1, "all peers are empty", "member.founding")
      for n = 1, 3 do
        site:stop(n)
      end
      for n = 1, 3 do
        assert(site:run(n))
      end
      site:wipe(1)
      assert(site:run(1))
      site:await "2 3 4"
      assert.same({ 4, 1 }, { site:status(1).id, x_at(1) })
      assert.equal(site:status(1).members[1].priority,
        site:status(1).members[3].priority)
      assert.is_nil(site.logs[1]:find "member.founding")
    end)
  end

  it("give a new machine today's semantics, with a peer absent #all",
  function ()
    for n = 1, 3 do
      assert(site:run(n))
    end
    site:wait("the first log", function () return site:has_log(1) end)
    site:wipe(3)
    site:wait("the second member", function () return site.nodes[2]:fd() end)
    assert(site:client_of(1):propose { "set", "x", 1 })
    assert.is_true(site:wait("the version", function () -- it may be a follower
      return site:status(1).machine_semantics
    end) >= 8)
  end)

  it("take no seat twice after the loss of only the log #all", function ()
    for n = 1, 3 do
      assert(site:run(n))
    end
    site:wait("the third member", function () return site.nodes[3]:fd() end)
    site:stop(3)
    Cluster.sh("rm " .. site:dir_of(3) .. "/log-*")
    assert(site:run(3))
    site:await "1 2 4"
  end)

  it("keep a survivor running beside two empty hosts #all", function ()
    site:found()
    site:wipe(1)
    site:wipe(2)
    assert(site:run(1))
    assert(site:run(2))
    site:waits(1, site:at(3) .. " has a log, but no leader")
    site:wait("greetings", function ()
      return site:status(1).greetings_dropped > 1
        and site:status(2).greetings_dropped > 1
    end)
    assert.is_true(site.nodes[3]:step())
    assert.is_false(site:has_log(1) or site:has_log(2))
  end)

  it("do not found while an unlisted member greets them #all", function ()
    site:found()
    assert(site:run(4))
    site:await "1 2 3 4"
    for n = 1, 3 do
      site:wipe(n)
    end
    for n = 1, 3 do
      assert(site:run(n, { quiet = "3s" }))
    end
    site:waits(1, "has connected from " .. site:at(4))
    site:run_for(6)
    assert.is_false(site:has_log(1))
    site:wipe(4)
    site:await "1 2 3"
  end)

  it("do not call all peers empty while two of them serve #all", function ()
    site:found()
    site:stop(1)
    site:stop(2)
    site:wipe(3)
    assert(site:run(3))
    site:waits(3, site:at(1))
    assert(site:run(1))
    assert(site:run(2))
    repeat -- only node:step asks the peers
      raft.core.poll({}, {}, 10000)
    until site:status(3).greetings_dropped > 0 and site:status(1).leader ~= 0
      and site:status(2).leader ~= 0
    site:wait("the join", function ()
      assert.is_nil((site:status(3).waiting_for or ""):find "all peers")
      return site.nodes[3]:fd()
    end)
  end)

  it("send clients elsewhere, and are not ready, until they vote #all",
  function ()
    site.options = { tls = false }
    site:found()
    assert(site:run(4))
    repeat -- only node:step asks for the promotion
      assert(site.nodes[4]:step "10ms")
    until site.nodes[4]:fd()
    repeat
      raft.core.poll({}, {}, 10000)
    until site:status(4).leader ~= 0
    local health = web.get(site:at(4) .. "/health")
    assert.matches("does not vote yet", health.body)
    site.addresses[1], site.addresses[4] = site:at(4), nil
    assert.equal("not_leader", select(3, site:ask(nil, "query",
      { { "get", "x" }, "stale" })))
    assert.is_true(site:status(site:leader()).members[4].joining)
    assert.equal(0, site:status(4).recent_queries.failed)
    assert.matches("learner +joining", (select(2, Cluster.sh(Cluster.COMMAND
      .. " members --dir " .. site:dir_of(1)))))
    site:await "1 2 3 4"
    assert.equal(1, site:ask(nil, "query", { { "get", "x" }, "stale" }))
  end)

  it("drop stopped hosts, but no peer and no operator's learner #all",
  function ()
    site.options = { drop_after = "3s" }
    site:found()
    assert(site:admin():set { voters = { 1, 2, 3 },
      learners = { { 4, site:at(9) } } })
    assert(site:run(5))
    site:await "1 2 3 (4) 5"
    site:stop(5)
    site:await "1 2 3 (4)"
    site:stop(3)
    site:run_for(5)
    site:await "1 2 3 (4)"
  end)

  it("join again after a removal, and keep the old log until then", function ()
    site:found()
    Site.write(site:dir_of(3) .. "/library-00c0ffee00c0ffee", "")
    Site.write(site:dir_of(3) .. "/served", "")
    assert(site.nodes[3]:snapshot())
    assert(site:admin():set { voters = { 1, 2 } })
    assert.matches("its next start joins", select(2, site:fate(3)))
    site:stop(3)
    local old = files.path(site:dir_of(3), "retired/log-0000000001")
    assert.truthy(raft.core.file_look(old))
    assert(site:run(3))
    site:await "1 2 4"
    assert.equal(1, x_at(3))
  end)

  it("join again although an upgrade has left its backup #all", function ()
    site:found()
    local backup = site:dir_of(3) .. "/before-version-2.backup"
    Site.write(backup, "the old state")
    assert(site.nodes[3]:leave())
    assert.equal("removed", (site:fate(3)))
    site:stop(3)
    assert(site:run(3))
    site:await "1 2 4"
    assert.equal("the old state", Site.read(backup))
  end)

  it("leave an operator's file in a removed member's directory #all",
  function ()
    site:found()
    local own = site:dir_of(3) .. "/snapshot-1.tar"
    Site.write(own, "mine")
    assert(site.nodes[3]:leave())
    assert.equal("removed", (site:fate(3)))
    site:stop(3)
    local node, message = site:run(3)
    assert.is_nil(node)
    assert.matches("empty directory: this one has snapshot%-1.tar", message)
    assert.equal("mine", Site.read(own))
  end)

  it("tell a host with an older copy to empty it #all", function ()
    local dir = site:dir_of(3)
    site:found()
    site:stop(3)
    Cluster.sh(("cp -a %s %s.old"):format(dir, dir))
    assert(site:run(3))
    site:stop(2)
    assert(site:client_of(1):propose { "set", "x", 2 })
    site:stop(3)
    Cluster.sh(("rm -r %s && mv %s.old %s"):format(dir, dir, dir))
    local node, message = site:run(3)
    assert.matches("empty it to join under a new id",
      node and select(2, site:fate(3)) or message)
  end)

  it("found a cluster in the loop of a host program", function ()
    local host, clients, answer = Host.new(), {}, nil
    local function spawn(fn)
      return host:spawn(fn, function () return 3700 end)
    end
    for n = 1, 3 do
      clients[n] = assert(assert(site:run(n, { machine = site:who() })):attach(
        { spawn = spawn, poll = Host.poll }, error, { timeout = "60s" }))
    end
    host:run(spawn(function ()
      answer = { clients[2]:propose "who am I?" }
    end))
    assert.same({ true, "1" }, answer) -- the number in the certificate
  end)
end)
