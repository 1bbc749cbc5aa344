-- SPDX-License-Identifier: MIT
--
-- Tests the options create, join and admit of raft.node, and node:leave.

local Site = require "spec.real.membership.site"
local join = require "raft.internal.member.node.membership.join"
local raft = require "raft"

local site

local function code_of(_, _, code)
  return code
end

local function with_site(name, body)
  describe(name, function ()
    before_each(function () site = Site.new() end)
    after_each(function () site:close() end)
    body()
  end)
end

with_site("raft.join with the option listen", function ()
  it("starts a member that has no address in its log yet", function ()
    site:grow(1)
    assert(raft.join { id = 2, dir = site:dir_of(2), to = { site:at(1) },
      listen = site:at(2) })
    for _ = 1, 2 do
      assert.equal(site:at(2), assert(site:start(2, { tls = false })):address())
      site:stop(2)
    end
    assert(site:start(2, { tls = false }))
    assert(raft.admin(site:dir_of(1)):set { voters = { 1, { 2, site:at(2) } } })
    site:wait("the stored address to go", function ()
      return not raft.core.file_look(site:dir_of(2) .. "/moved.json")
    end)
    site:stop(2)
    assert.equal(site:at(2), assert(site:start(2, { tls = false })):address())
  end)

  it("forgets that address although the member has 'addresses'", function ()
    site:grow(1)
    assert(raft.join { id = 2, dir = site:dir_of(2), to = { site:at(1) },
      listen = site:at(2) })
    assert(site:start(2, { tls = false, listen = site:at(2),
      addresses = { site:at(1) } }))
    assert(raft.admin(site:dir_of(1)):set { voters = { 1, { 2, site:at(2) } } })
    site:wait("the stored address to go", function ()
      return not raft.core.file_look(site:dir_of(2) .. "/moved.json")
    end)
  end)
end)

with_site("create", function ()
  it("refuses a used directory, and a cluster that answers", function ()
    site:grow(1)
    site:traced(1, "anyone who reaches", "member.admit")
    assert.equal("exists", code_of(site:run(2, { create = true })))
    site:stop(1)
    assert.equal("not_empty", code_of(site:run(1, { create = true })))
    assert(site:run(1))
    assert.same({ true, 1 }, { site:client_of(1):query { "get", "x" } })
  end)

  it("takes a joiner that tests its port for no cluster", function ()
    local joiner = assert(io.popen(([[timeout 60 lua5.4 -E -e '
      local server = assert(require("socket").bind("%s", 7102))
      print "listens"; io.flush()
      local peer = server:accept()
      peer:receive(1); server:close(); peer:close()']]):format(site.host)))
    assert.equal("listens", joiner:read "*l")
    local node, message = site:run(1, { create = true, join = site:at(2) })
    joiner:close()
    assert(node, message)
  end)

  it("can be repeated if the member did not start", function ()
    assert.is_nil((site:run(1, { create = true, machine = "missing.lua" })))
    assert.equal("1", site:grow(1))
  end)

  it("is the only way to found a cluster", function ()
    assert(site:run(1, { join_timeout = "1ms" }))
    assert.equal("busy", code_of(site.nodes[1]:status()))
    assert.equal("unreachable", (site:fate(1)))
    assert.is_true(join.is_empty(site:dir_of(1)))
    assert.error_matches(function ()
      site:run(2, { listen = "0.0.0.0:7100" })
    end, "needs the option listen")
  end)
end)

with_site("a second founder", function ()
  it("ends when the peers of an earlier founder call #long #all", function ()
    site:grow(2)
    site:stop(1)
    assert(site:run(1, { create = true, dir = site:dir_of "again" }))
    assert.equal("wiped", (site:fate(1)))
  end)

  it("ends also if init has made its directory", function ()
    site:grow(2)
    site:stop(1)
    local dir = site:dir_of "again"
    assert(require "raft".init { dir = dir, id = 1, name = "spec",
      members = { site:at(1) } })
    assert(site:run(1, { dir = dir }))
    assert.equal("wiped", (site:fate(1)))
  end)

  it("tells a joiner of the first founder what to do", function ()
    site:grow(1)
    assert(raft.join { id = 2, dir = site:dir_of(2), to = { site:at(1) } })
    site:stop(1)
    assert(site:run(1, { create = true, dir = site:dir_of "again" }))
    assert(site:run(2))
    local advice = "remove member 2, and join with a new id and directory"
    site:traced(1, advice, "replica.refused")
    site:traced(2, advice, "replica.refused_by")
    assert.are_not.equal(site:status(1).cluster_id, site:status(2).cluster_id)
  end)

  it("makes a cluster of its own, which stops no real member", function ()
    site:grow(2)
    local id = site:status(1).cluster_id
    site:stop(1)
    site:stop(2)
    assert(site:run(1, { create = true, dir = site:dir_of "again" }))
    assert.are_not.equal(id, site:status(1).cluster_id)
    assert(site:run(3))
    site:settle()
    assert(site:run(2))
    site:traced(2, "cluster", "replica.refused_by")
    site:stop(1)
    assert(site:run(1))
    site:wait("a call from the other cluster", function ()
      return site:status(1).greetings_refused > 1
    end)
    assert.same({ true, 1 }, { site:client_of(2):query { "get", "x" } })
  end)
end)

with_site("a joiner", function ()
  it("is refused without admit", function ()
    site:grow(1, { admit = false })
    assert(site:run(2))
    assert.same({ "denied", "cannot join: the leader, member 1, runs without"
      .. " the option admit" }, { site:fate(2) })
    assert.equal("1", site:members())
  end)

  it("fails at once if it could not listen", function ()
    site:grow(1)
    assert.equal("address_in_use",
      code_of(site:run(2, { listen = site:at(1) })))
    local listen = stub(raft.core, "socket_listen").returns(nil, "a stub")
    finally(function () listen:revert() end)
    assert.equal("denied", code_of(join.prepare { listen = "host:7100" }))
  end)
end)

with_site("at its first start, a joiner", function ()
  it("takes a directory with a .keep for empty", function ()
    local dir = site:dir_of(2)
    assert(raft.core.file_directory(dir))
    assert(raft.core.file_store(dir .. "/.keep", ""))
    assert(raft.core.file_store(dir .. "/.gitkeep", ""))
    assert.equal("1 2", site:grow(2))
    assert.truthy(raft.core.file_look(dir .. "/.keep"))
  end)

  it("asks for an empty directory if it finds other files", function ()
    assert(raft.core.file_directory(site:dir_of(2)))
    assert(raft.core.file_store(site:dir_of(2) .. "/notes", ""))
    assert.matches("give an empty directory", (select(2, site:run(2))))
  end)

  it("warns of a wildcard address in another spelling", function ()
    local prepare = stub(join, "prepare").returns(true) -- so nothing listens
    finally(function () prepare:revert() end)
    for host, is_wildcard in pairs { ["0"] = true, ["0X0.00"] = true,
        ["[::ffff:0.0.0.0]"] = true, ["10.0.0.0"] = false, ["x0"] = false,
        ["[::1]"] = false } do
      local is_warned = false
      local node = assert(raft.node { dir = site:dir_of(2), join = site:at(1),
        machine = "raft.kv", listen = host .. ":7200",
        on_log = function (record)
          is_warned = is_warned or record.kind == "member.wildcard"
        end })
      node:step "1ms"
      node:close()
      assert.equal(is_wildcard, is_warned, host)
    end
  end)

  it("takes a mount point for empty, but nothing unreadable", function ()
    assert(raft.core.file_directory(site:dir_of(2)))
    assert(raft.core.file_directory(site:dir_of(2) .. "/lost+found"))
    assert.equal("1 2", site:grow(2))
    local list = stub(raft.core, "file_list") -- root may read everything
    finally(function () list:revert() end)
    assert.is_false(join.is_empty(site:dir_of(2)))
  end)

  it("enters a restored cluster #long #all", function ()
    local file, dir = site.dir .. "/backup", site:dir_of "restored"
    site:grow(1)
    assert(raft.backup.save { to = site:at(1), file = file })
    site:stop(1)
    assert(raft.backup.restore { file = file, dir = dir, id = 1, name = "new",
      members = { site:at(1) } })
    assert(site:run(1, { dir = dir }))
    assert(site:run(2))
    assert.equal("1 2", site:settle())
    assert(site.nodes[1]:leave())
    assert.same({ true, 1 }, { site:client_of(2):query { "get", "x" } })
  end)
end)

with_site("after a failure, a joiner", function ()
  it("replaces a lost directory, but no running member #long #all", function ()
    assert.equal("1 2 3", site:grow(3))
    site:stop(3)
    assert(site:run(4, { listen = site:at(3) }))
    assert(site:run(3))
    assert.matches("is still running", (select(2, site:fate(4))))
    site:stop(3)
    assert(site:run(5, { listen = site:at(3) }))
    assert.matches("^1 [23] 4$", site:settle())
  end)

  it("finds room among abandoned joins #long #all", function ()
    site:grow(1, { check_quorum = "500ms" })
    for id = 2, 15 do
      assert.equal("ok", site:set_self(nil, id, "learner", site:at(id + 20)))
    end
    assert.equal("invalid", site:set_self(nil, 16, "learner", site:at(2)))
    assert.equal("busy", site:set_self(nil, 2, "voter"))
    assert(site:run(2))
    assert.matches("^1 %(3%) .* 16$", site:settle())
  end)

  for _, restarts in ipairs { false, true } do
    it("takes the id of a member that was never added"
      .. (restarts and ", after a restart #long #all" or ""), function ()
      site:grow(1)
      assert(raft.join { id = 2, dir = site:dir_of(9), to = { site:at(1) },
        limits = { segment_bytes = 65536 } })
      assert(site:run(9))
      site:traced(9, "", "link_up")
      assert(site:client_of(1):propose { "set", "x", 2 })
      site:stop(9)
      if restarts then
        site:stop(1)
        assert(site:run(1))
      end
      assert(site:run(2))
      assert.equal("1 2", site:settle())
    end)
  end
end)

with_site("a learner", function ()
  it("stays one if it was demoted", function ()
    site:grow(2)
    assert(raft.admin(site:dir_of(1)):set { voters = { 1 }, learners = { 2 } })
    site:stop(2)
    assert.is_nil(assert(site:run(2)).jobs[1])
    site:stop(2)
    Site.write(site:dir_of(2) .. "/joining", "") -- as if killed before step 4
    assert(site:run(2))
    assert.equal("1 (2)", site:settle())
  end)

  it("stays one if only its own log knows that it has voted", function ()
    site:grow(2)
    site:stop(2)
    Site.write(site:dir_of(2) .. "/joining", "")
    assert(raft.admin(site:dir_of(1)):set { voters = { 1 }, learners = { 2 } })
    site:stop(1)
    assert(site:run(2))
    assert(site:run(1))
    assert.equal("1 (2)", site:settle())
    assert.is_nil(raft.core.file_look(site:dir_of(2) .. "/joining"))
  end)

  it("is stopped if it was added, and has lost its directory", function ()
    site:grow(1)
    for n = 2, 3 do
      assert(raft.join { id = 2, dir = site:dir_of(n), to = { site:at(1) },
        limits = { segment_bytes = 65536 } })
    end
    assert(site:run(2))
    site:traced(2, "", "link_up")
    assert(raft.admin(site:dir_of(1)):set { voters = { 1 },
      learners = "2=" .. site:at(2) })
    site:traced(1, "", "link_up")
    site:stop(2)
    assert.equal("conflict", site:set_self(nil, 2, "learner", site:at(2)))
    assert(site:run(3))
    assert.equal("wiped", (site:fate(3)))
  end)

  it("gets an answer to each wrong request", function ()
    site:grow(1)
    assert.equal("ok", site:set_self(nil, 2, "learner", site:at(2)))
    for _, row in ipairs {
      { "conflict", 1, "learner", site:at(1) },
      { "conflict", 2, "learner", site:at(3) },
      { "invalid", 4, "learner", site:at(4) },
      { "invalid", 3, "learner", "no port" },
      { "malformed", 3, "king", site:at(3) },
    } do
      assert.equal(row[1], site:set_self(nil, row[2], row[3], row[4]))
    end
    assert.matches('"reader"', (select(2, site:ask(nil, "set_self", { 3 }))))
    assert.equal("not_found", site:set_self(nil, 3, "voter"))
    assert.equal("not_found", site:set_self(nil, 3, "none"))
    assert.equal("1 (2)", site:members())
  end)
end)

with_site("with TLS, a member", function ()
  before_each(function () site.is_secure = true end)

  it("changes only itself, and cannot return", function ()
    assert.equal("1 2 3", site:grow(3))
    for _, who in ipairs { 2, "write" } do
      assert.equal("denied", site:set_self(site:crt(who), 3, "none"))
    end
    assert.equal("denied", site:set_self(nil, 3, "none"))
    assert.not_matches("member.admit", site.logs[1])
    assert(site.nodes[3]:leave())
    site:stop(3)
    assert(site:run(3, { dir = site:dir_of "again" }))
    assert.matches("never used again", (select(2, site:fate(3))))
  end)

  it("lets its client wait until it has joined", function ()
    site:grow(1)
    local node = assert(site:run(2))
    local client = site:client_of(2)
    local make = raft.core.node_join
    local spy = stub(raft.core, "node_join").invokes(function (given)
      site:stop(1) -- so the joiner lacks the entry that adds it
      return make(given)
    end)
    finally(function () spy:revert() end)
    site:wait("its start", function () return node:fd() end)
    assert.not_equal("denied",
      code_of(client:query({ "get", "x" }, { timeout = "300ms" })))
    assert(site:run(1))
    assert.same({ true, 1 }, { client:propose { "set", "x", 2 } })
  end)
end)

with_site("node:leave", function ()
  it("removes all but the last voter, and each says why it ended", function ()
    site:grow(3)
    local results = {}
    for n = 1, 2 do
      site.nodes[n]:leave(function (...) results[n] = { ... } end)
    end
    assert.same({ "removed", "removed" }, { site:fate(1), (site:fate(2)) })
    assert.same({ { true }, { true } }, results)
    assert.equal("invalid", code_of(site.nodes[3]:leave()))
    assert.same({ true, 1 }, { site:client_of(3):query { "get", "x" } })
    local node = site.nodes[1]
    for _, method in ipairs { node.status, node.client, node.snapshot } do
      local _, message, code = method(node)
      assert.same({ "removed", "closed" }, { message:match "removed", code })
    end
    node:close()
    assert.error_matches(function () node:status() end, "closed: .*removed")
  end)

  it("never asks another cluster", function ()
    site:grow(2)
    site:stop(1)
    site:stop(2)
    assert(site:run(3, { create = true }))
    assert(site:run(2, { join = site:at(3) }))
    assert.matches("belongs to another cluster",
      (select(2, site.nodes[2]:leave { timeout = "1ms" })))
  end)

  it("leaves the others their live majority", function ()
    site:grow(3)
    site:stop(3)
    assert.is_nil((site.nodes[2]:leave { timeout = "1ms" }))
    assert.equal("1 2 3", site:members())
    assert(site:client_of(1):propose { "set", "x", 2 })
  end)
end)

with_site("node:stop", function ()
  it("hands over the leadership", function ()
    site:grow(2)
    assert(site.nodes[1]:stop())
    assert.equal("leader", site:status(2).role)
  end)
end)
