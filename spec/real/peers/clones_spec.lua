-- SPDX-License-Identifier: MIT
--
-- Tests hosts with the option 'peers' that have the name of another host. Such
-- a host listens at an address of its own, so the name leads to the other one.

local Cluster = require "spec.real.cluster"
local Site = require "spec.real.peers.site"
local core = require "raft.core"
local probe = require "raft.probe"

describe("a second host of the same name #all", function ()
  local site

  before_each(function ()
    site = Site.new()
    site.options = { tls = false }
  end)

  after_each(function () site:close() end)

  local function run_as(n, original)
    return site:run(n, { advertise = site:at(original) })
  end

  local function copy(original, n)
    Cluster.sh(("rm -rf %s; cp -a %s %s"):format(site:dir_of(n),
      site:dir_of(original), site:dir_of(n)))
  end

  local function logs(n, pattern)
    site:wait(pattern, function () return site.logs[n]:find(pattern) end)
  end

  local function assert_all_serve()
    site:await "1 2 3"
    assert(site:client_of(1):propose { "add", "x", 1 })
    local commit = site:status(1).commit
    site:wait("all members", function ()
      return site:status(2).applied >= commit
        and site:status(3).applied >= commit
    end)
  end

  for _, mode in ipairs { "with", "without" } do
    it("stops as the clone of a running host, " .. mode .. " TLS", function ()
      if mode == "with" then
        site.options = {}
      end
      site:found()
      -- Until the cluster is quiet, a clone is merely an older copy.
      site:wait("a clone of the latest state", function ()
        copy(2, 4)
        local node, message, code = run_as(4, 2)
        if node then
          code, message = site:fate(4)
          site:stop(4)
        end
        return code == "rolled_back" and message:find "directory is a copy"
      end)
      assert_all_serve()
      site:stop(2)
      assert(site:run(2))
      assert_all_serve()
    end)
  end

  it("stops neither an original that starts later, nor another clone",
    function ()
      site:found()
      site:stop(3)
      for n = 4, 5 do
        copy(3, n)
        assert(run_as(n, 3))
      end
      for n = 4, 5 do
        logs(n, "refused_by peer=1 code=exists")
        logs(n, "to=pre_candidate") -- it would have told its position by now
      end
      assert(site:run(3))
      assert.equal("rolled_back", (site:fate(4)))
      assert.equal("rolled_back", (site:fate(5)))
      site:stop(4)
      site:stop(5)
      assert_all_serve()
    end)

  -- The spec plays the dead process, whose connections seem to be open.
  it("is not mistaken for a clone after a late greeting", function ()
    site:found()
    local old = site:status(2)
    local greeting = probe.greeting_encode { role = "member", member = 2,
      protocol = 1, features = old.features, start = 7, cluster = old.cluster,
      incarnation = old.incarnation_id, group = 0, machine_hash = 0,
      semantics = 99, vm = old.vm }
    local function count(n, text)
      return select(2, site.logs[n]:gsub(text, ""))
    end
    site:stop(3)
    site:stop(2)
    local ups = count(1, "link_up peer=2")
    local sockets = { assert(probe.socket_listen(site.host, 7102)) }
    finally(function ()
      for _, socket in ipairs(sockets) do
        probe.socket_close(socket)
      end
    end)
    site:wait("the link to the dead process", function ()
      local socket = probe.socket_accept(sockets[1], 0)
      if socket then
        table.insert(sockets, socket)
        probe.socket_send(socket, greeting)
      end
      return count(1, "link_up peer=2") > ups
    end)
    site.logs[2] = ""
    assert(site:run(2, { listen = site:at(4), advertise = site:at(2) }))
    logs(2, "link_up peer=1")
    table.insert(sockets, (assert(probe.socket_connect(site.host, 7101))))
    assert(probe.socket_send(sockets[#sockets], greeting))
    logs(2, "refused_by peer=1")
    assert.matches("refused_by peer=1 code=exists", site.logs[2])
    assert.is_true((site.nodes[2]:step()))
  end)

  it("removes no successor that is down", function ()
    site:found()
    site:stop(3)
    assert(run_as(4, 3))
    site:waits(4, "cannot join: no member connects to this host, so "
      .. site:at(3) .. " may lead to another one")
    site:stop(4)
    assert(site:run(3))
    assert_all_serve()
  end)

  it("takes no seat in a bootstrap", function ()
    assert(run_as(4, 2))
    assert(site:run(1))
    assert(site:run(2))
    site:wait("its offer", function ()
      return core.file_look(site:dir_of(4) .. "/peers.d/offers")
    end)
    assert(site:run(3))
    site:waits(4, "no member connects to this host")
    assert.is_false(site:has_log(4))
    site:stop(4)
    assert_all_serve()
  end)

  it("leaves a new id to the host at that address", function ()
    site:found()
    assert(run_as(5, 4))
    logs(5, "link_up peer=" .. site:leader())
    local _, params = assert(core.encode { 4, "learner", site:at(4) })
    site:wait("the same id again", function ()
      return core.ask(site:at(site:leader() or 1), "set_self", params, 60e6)
    end)
  end)
end)
