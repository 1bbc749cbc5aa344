-- SPDX-License-Identifier: MIT
--
-- Tests joining a cluster whose initial configuration has outdated addresses.

local Cluster = require "spec.real.cluster"
local Site = require "spec.real.membership.site"
local raft = require "raft"

describe("a member that joins a cluster", function ()
  local dir, nodes

  before_each(function ()
    dir, nodes = Cluster.folder(), {}
  end)

  after_each(function ()
    for _, node in pairs(nodes) do
      node:close()
    end
    Cluster.sh("rm -rf " .. dir)
  end)

  local function start(name, listen, on_log)
    nodes[name] = assert(raft.node { dir = dir .. "/" .. name,
      machine = "raft.kv", listen = listen, on_log = on_log })
  end

  it("catches up with a leader that has moved", function ()
    local site = Site.new()
    finally(function () site:close() end)
    local function set(voters)
      assert(raft.admin(site:dir_of(2)):set { voters = voters,
        timeout = "60s" })
    end
    site:grow(2)
    assert(site.nodes[1]:leave())
    site:stop(1)
    -- The old address must reach the joiner long before the new one.
    local client = site:client_of(2)
    for _ = 1, 24 do
      assert(client:propose { "set", "x", ("x"):rep(500000) })
    end
    set { { 2, site:at(4) } }
    site:stop(2)
    assert(site:start(2, { tls = false }))
    assert(site:client_of(2):propose { "set", "x", 1 })
    assert(raft.join { id = 3, dir = site:dir_of(3), to = { site:at(4) } })
    assert(site:start(3, { tls = false, listen = site:at(3) }))
    set { 2, { 3, site:at(3) } }
    assert.equal("2 3", site:members(2))
  end)

  it("finds it although another cluster has its old address", function ()
    local host = Cluster.host()
    local old, new, third = host .. ":7101", host .. ":7102", host .. ":7103"
    assert(raft.init { id = 1, dir = dir .. "/a1", members = { old } })
    start "a1"
    local client = raft.client { old, timeout = "30s" }
    assert(client:propose { "set", "x", 1 })
    client:close()
    local admin = raft.admin(dir .. "/a1")
    assert(admin:set { voters = { { 1, new } } })
    assert(nodes.a1:close())
    start "a1"
    client = raft.client { new, timeout = "30s" }
    assert(client:propose { "set", "x", 2 })
    client:close()
    assert(raft.init { id = 1, dir = dir .. "/b1", name = "other",
      members = { old } })
    start "b1"
    assert(raft.join { id = 2, dir = dir .. "/a2", to = { new } })
    local is_refused = false
    start("a2", third, function (record)
      is_refused = is_refused or record.kind == "replica.refused_by"
    end)
    repeat
      assert(nodes.a2:step "1s")
    until is_refused
    assert(admin:set { voters = { 1, { 2, third } }, timeout = "30s" })
    assert(nodes.a2:step())
    client = raft.client { third, timeout = "30s" }
    assert.same({ true, 2 }, { client:query({ "get", "x" },
      { read = "follower" }) })
    client:close()
  end)
end)
