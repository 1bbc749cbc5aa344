-- SPDX-License-Identifier: MIT
--
-- Tests the rules of the option 'peers' that matter only after a mishap.

local Cluster = require "spec.real.cluster"
local Job = require "raft.internal.member.node.membership.job"
local Site = require "spec.real.peers.site"
local files = require "raft.internal.member.node.peers.files"
local raft = require "raft"

describe("a host with the option peers", function ()
  local site

  before_each(function ()
    site = Site.new()
    site.options = { tls = false }
  end)

  after_each(function () site:close() end)

  it("takes its seat after a restart in the founding #all", function ()
    for n = 1, 3 do
      assert(site:run(n))
    end
    site:wait("the first log", function () return site:has_log(1) end)
    site:stop(2)
    site:stop(3)
    assert(site:run(2))
    assert(site:run(3))
    site:await "1 2 3"
  end)

  it("does not remove a running member at its address, and says so #all",
  function ()
    site:found()
    assert(site:run(4, { advertise = site:at(3) }))
    site:waits(4, "cannot join: member 3 at " .. site:at(3)
      .. " is still running")
    assert.equal("1 2 3", site:members())
  end)

  it("removes no member that only the leader hears #all", function ()
    site.options.check_quorum = "1h"
    site:found()
    local n, ask = site:leader() % 3 + 1, Job.ask
    finally(function () Job.ask = ask end)
    function Job:ask(at, ...) -- the new host is cut off from that member
      if at == site:at(n) then
        return nil, "no route to " .. at, "unreachable"
      end
      return ask(self, at, ...)
    end
    assert(site:run(4, { advertise = site:at(n) }))
    site:wait("an outcome", function ()
      return site:has_log(4) or (site:status(4).waiting_for or "")
        :find("cannot join: the leader still hears from member " .. n)
    end)
    assert.is_false(site:has_log(4))
  end)

  it("joins no leader of another cluster among its peers #all", function ()
    for n, name in ipairs { "other", "spec" } do
      assert(site:start(n, { create = true, admit = true, name = name,
        listen = site:at(n), tls = false }))
      assert(site:client_of(n):propose { "set", "x", 1 })
    end
    assert(site:run(3))
    site:wait("a log", function () return site.nodes[3]:fd() end)
    assert.equal(site:status(2).cluster, site:status(3).cluster)
  end)

  it("takes no place of an operator's learner in a full cluster #all",
  function ()
    local learners = {}
    for id = 4, 15 do
      learners[id - 3] = { id, site:at(20 + id) }
    end
    site:found()
    assert(site:admin():set { voters = { 1, 2, 3 }, learners = learners })
    site:wait("silence", function ()
      return site:status(site:leader() or 1).members[4].silent
    end)
    assert(site:run(4))
    site:waits(4, "cannot join")
    assert.matches("^1 2 3 %(4%) .* %(15%)$", site:members())
  end)

  -- No member connects to a host whose address is new.
  it("takes the place of a silent joiner in a full cluster #all", function ()
    site:found()
    for id = 4, 15 do
      local _, params = assert(raft.core.encode { id, "learner",
        site:at(20 + id) })
      site:wait("a joiner", function ()
        return raft.core.ask(site:at(site:leader() or 1), "set_self", params,
          60e6)
      end)
    end
    assert(site:run(4))
    site:wait("a log", function () return site:has_log(4) end)
    assert.matches("16%)?$", site:members())
  end)

  it("reads its certificates again while it waits #all", function ()
    local own = site.dir .. "/own"
    site.options = {}
    assert(raft.cert.authority { tls = own, name = "spec" })
    assert(raft.cert.member { tls = own, id = 1, any_id = true })
    assert(site:run(1, { tls = own }))
    assert(site:run(2))
    assert(site:run(3))
    site:waits(1, site:at(2) .. ": ")
    for _, name in ipairs { "/ca.crt", "/member-1.key", "/member-1.crt" } do
      Site.write(own .. name, Site.read(site.tls .. name))
    end
    site:await "1 2 3"
  end)

  it("does not start on a copy of a running member #all", function ()
    site:found()
    site:stop(3)
    Cluster.sh(("cp -r %s %s"):format(site:dir_of(3), site:dir_of(4)))
    assert(site:run(3))
    assert.equal("exists", select(3, site:run(4)))
    assert.equal("exists", select(3, site:run(4, { advertise = site:at(4) })))
    assert.equal("locked", select(3, site:run(4, { dir = site:dir_of(3) })))
  end)

  it("finishes moving its files aside after a crash #all", function ()
    site:found()
    site:stop(3)
    assert(site:admin():set { voters = { 1, 2 } })
    Cluster.sh(("cd %s && mkdir -p peers.d/retiring && mv log-0000000001"
      .. " peers.d/retiring"):format(site:dir_of(3)))
    assert(site:run(3))
    assert.truthy(raft.core.file_look(
      files.path(site:dir_of(3), "retired/log-0000000001")))
    site:await "1 2 4"
  end)

  it("joins at its next start, even if it was not closed #all", function ()
    site:found()
    site:stop(3)
    assert(site:admin():set { voters = { 1, 2 } })
    assert(site:run(3))
    assert.equal("removed", (site:fate(3)))
    site.nodes[3].handle:close() -- as the end of the process does
    assert(site:run(3))
    site:await "1 2 4"
  end)

  it("goes on if it learns of its removal before it listens #all", function ()
    local file, script = site.dir .. "/addresses", site.dir .. "/start.lua"
    site:found()
    site:stop(3)
    assert(site:admin():set { voters = { 1, 2 } })
    Site.write(file, site.host)
    Site.write(script, ([[
      local node = assert(require("raft").node { machine = "raft.kv", dir = %q,
        peers = %q, advertise = %q, listen = "raft.test:7103", name = "spec",
        insecure = true, limits = { segment_bytes = 65536 } })
      print(select(2, node:status()).role)
      node:close()]]):format(site:dir_of(3), table.concat(site.addresses, ","),
      site:at(3)))
    Cluster.preload(site, "one_name",
      "SPEC_SLOW_NAME=1 SPEC_ADDRESSES=" .. file)
    assert.same({ 0, "waiting\n" }, { Cluster.sh(site.environment
      .. Cluster.COMMAND:match "%S+" .. " " .. script) })
  end)

  it("joins again in the same luaraft serve after a removal #all", function ()
    site:found()
    site:stop(3)
    assert(site:admin():set { voters = { 1, 2 } })
    local code, out = Cluster.sh(([[%s serve raft.kv --dir %s --peers %s \
        --listen %s --name spec & pid=$!
      until %s members --dir %s | grep -q '^4 .* voter'
      do kill -0 $pid || exit; sleep .2; done
      kill $pid; wait $pid]]):format(Cluster.COMMAND, site:dir_of(3),
      table.concat(site.addresses, ","), site:at(3), Cluster.COMMAND,
      site:dir_of(1)))
    assert.equal(0, code, out)
  end)

  it("counts as empty beside the socket of a killed member", function ()
    assert(raft.core.file_directory(site:dir_of(1)))
    Site.write(site:dir_of(1) .. "/admin.sock", "")
    assert(site:run(1))
    site:waits(1, site:at(2))
  end)

  it("follows no link when it removes its own files", function ()
    Site.write(site.tls .. "/kept", "mine")
    Cluster.sh(("mkdir -p %s/peers.d && ln -s %s %s"):format(site:dir_of(1),
      site.tls, files.path(site:dir_of(1), "retired")))
    files.clear(site:dir_of(1))
    assert.is_nil(raft.core.file_look(site:dir_of(1) .. "/peers.d"))
    assert.equal("mine", Site.read(site.tls .. "/kept"))
  end)
end)
