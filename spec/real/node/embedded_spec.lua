-- SPDX-License-Identifier: MIT
--
-- Tests what a program gets from its own member: node:client and on_leadership.

local Cluster = require "spec.real.cluster"
local Site = require "spec.real.tls.site"
local raft = require "raft"

local LONG = { timeout = "60s" }

describe("the program of a member", function ()
  local site, heard

  local function start(id, more)
    local given = Cluster.make_steady({ machine = site:who(),
      limits = { segment_bytes = 65536 },
      on_leadership = function (is_leader, term)
        heard[#heard + 1] = { id, is_leader, term }
      end }, id == 1)
    for name, value in pairs(more or {}) do
      given[name] = value
    end
    assert(site:start(id, given))
  end

  local function start_all(more)
    for id = 1, 3 do
      start(id, more)
    end
    site:wait("a leader", function () return heard[1] end)
  end

  local function client_of(id, given)
    table.insert(site.clients, (assert(site.nodes[id]:client(given or LONG))))
    return site.clients[#site.clients]
  end

  before_each(function () site, heard = Site.new(3), {} end)
  after_each(function () site:close() end)

  it("hears when it gains and loses the leadership", function ()
    start_all { level = "none" }
    local term = site:status(1).term
    site:transfer(2, function ()
      raft.admin { dir = site:dir_of(3), forward = true }:transfer(2)
    end)
    site:wait("both changes", function () return heard[3] end)
    site:stop(2)
    table.sort(heard, function (a, b)
      return a[1] < b[1] or a[1] == b[1] and a[2] and not b[2]
    end)
    assert.same({ { 1, true, term }, { 1, false, term },
      { 2, true, term + 1 }, { 2, false, term + 1 } }, heard)
    assert.same({ "", "", "" }, site.logs)
  end)

  it("hears of a leadership that it lost and regained between two steps",
    function ()
      start_all()
      local admin = raft.admin { to = site.addresses, tls = site:crt "admin" }
      local term = site:status(1).term
      site:transfer(2, function () admin:transfer(2) end)
      site:transfer(1, function () admin:transfer(1) end)
      site:wait("both changes", function () return heard[3] end)
      assert.same({ { 1, true, term }, { 1, false, term },
        { 1, true, term + 2 } }, heard)
    end)

  it("hears of it although on_log raises errors", function ()
    start(1, { on_log = function () error "broken" end })
    start(2)
    assert(client_of(2):propose "who")
    local node = site.nodes[1]
    repeat
      local is_drained = pcall(node.step, node)
    until is_drained
    node.on_log = nil
    assert.same({ { 1, true, site:status(1).term } }, heard)
  end)

  it("calls the cluster with a follower's own certificate", function ()
    start_all()
    local client = client_of(3)
    assert.same({ true, "3" }, { client:propose "who" })
    assert.same({ true, "x" }, { client:query "x" })
    assert.equal(3, select(2, assert(client:status(1))).id)
    site:stop(3) -- the client knows the other members too
    assert.same({ true, "3" }, { client:propose "who" })
  end)

  it("knows its cluster although its member stops before any call", function ()
    start_all()
    local client = client_of(3)
    site:stop(3)
    assert.same({ true, "3" }, { client:propose "who" })
  end)

  it("reads from its own member, again after a failure", function ()
    start_all()
    local client = client_of(3)
    local function reads_at_home()
      assert(client:query("x", { read = "stale" }))
      return site:status(3).reads_stale > 0
    end
    site:wait("the machine", function ()
      return site:status(3).machine_version > 0
    end)
    assert.is_true(reads_at_home())
    site:stop(3)
    assert(client:query("x", { read = "stale" }))
    start(3)
    site:wait("a read at member 3", reads_at_home)
  end)

  it("gets no more rights than those of the role write", function ()
    start_all()
    local plain = assert(raft.client { site.addresses[1], tls = site:crt(3),
      timeout = "60s" })
    table.insert(site.clients, plain)
    assert.equal("denied", (select(3, plain:propose "who")))
    local reader = assert(raft.client { site.addresses[1], is_embedded = true,
      tls = site:crt "read", timeout = "60s" })
    table.insert(site.clients, reader)
    assert.equal("denied", (select(3, reader:propose "who")))
  end)

  it("loses those rights when its member is removed", function ()
    start_all()
    local client = client_of(3)
    assert(client:propose "who")
    assert(raft.admin(site:dir_of(1)):set { voters = "1,2" })
    site:stop(3)
    assert.equal("denied", (select(3, client:propose("who",
      { timeout = "2s" }))))
  end)

  it("needs no certificate without TLS, and takes no addresses", function ()
    start_all { tls = false }
    assert.is_true((client_of(2):propose "who"))
    for given, text in pairs { [{ "a:1" }] = "node:client: expected",
      [{ timeot = "1s" }] = ".*timeout" } do
      assert.matches("embedded_spec.lua:%d+: " .. text, (select(2,
        pcall(function () site.nodes[2]:client(given) end))))
    end
  end)
end)
