-- SPDX-License-Identifier: MIT
--
-- Tests when the hosts of a restored or recovered cluster, and the members that
-- it has replaced, refuse clients.

local Cluster = require "spec.real.cluster"
local Site = require "spec.real.peers.site"
local raft = require "raft"
local request = require "raft.internal.member.admin.request"
local web = require "spec.real.http.web"

describe("after a rescue,", function ()
  local site

  before_each(function ()
    site = Site.new()
    site.options = { tls = false }
  end)

  after_each(function () site:close() end)

  local function client_at(timeout, ...)
    local options = { timeout = timeout }
    for i, n in ipairs { ... } do
      options[i] = site:at(n)
    end
    table.insert(site.clients, (assert(raft.client(options))))
    return site.clients[#site.clients]
  end

  local function get_x(...)
    return select(2, assert(client_at("60s", ...):query { "get", "x" }))
  end

  local function has_trouble(n, name)
    for _, trouble in ipairs(site:status(n).troubles) do
      if trouble.name == name then
        return true
      end
    end
    return false
  end

  local function assert_refuses(n, trouble, reason)
    site:wait(trouble, function () return has_trouble(n, trouble) end)
    local client = client_at("1s", n)
    assert.matches(reason, (select(2, client:propose { "set", "x", 9 })))
    assert.matches(reason,
      (select(2, client:query({ "get", "x" }, { read = "stale" }))))
    assert.equal(503, web.get(site:at(n) .. "/health").status)
  end

  -- Starts a member without the option 'peers'.
  local function start(n, more)
    local given = { tls = false, listen = site:at(n) }
    for name, value in pairs(more or {}) do
      given[name] = value
    end
    assert(site:start(n, given))
  end

  describe("a restored host", function ()
    before_each(function ()
      local file = site.dir .. "/backup"
      start(9, { create = true, name = "old" })
      assert(site:client_of(9):propose { "set", "x", 1 })
      assert.equal(0, (Cluster.sh(("%s backup --dir %s %s"):format(
        Cluster.COMMAND, site:dir_of(9), file))))
      site:stop(9)
      assert(raft.backup.restore { file = file, dir = site:dir_of(1), id = 1,
        name = "spec", members = { site:at(1) } })
    end)

    it("refuses clients until it first has two voters", function ()
      for _ = 1, 2 do
        assert(site:run(1))
        site:wait("a leader", function () return site:leader() end)
        site:run_for(1) -- the program of the host may admit clients
        assert_refuses(1, "single_voter", "waits for a second voter")
        site:stop(1)
      end
      assert(site:run(1))
      assert(site:run(2))
      site:await "1 2"
      assert.equal(1, get_x(1))
      site:stop(2)
      site:stop(1)
      assert(site:run(1))
      assert.is_false(has_trouble(1, "single_voter"))
    end)

    it("can be backed up while it is alone #all", function ()
      assert(site:run(1))
      site:wait("a leader", function () return site:leader() end)
      assert_refuses(1, "single_voter", "waits for a second voter")
      local code, out = Cluster.sh(("%s backup --dir %s %s/again 2>&1"):format(
        Cluster.COMMAND, site:dir_of(1), site.dir))
      assert.equal(0, code, out)
    end)

    it("serves without peers, and keeps serving with them #all", function ()
      start(1)
      assert.equal(1, get_x(1))
      site:stop(1)
      assert(site:run(1))
      assert.equal(1, get_x(1))
    end)

    it("serves if it is meant to be the only voter #all", function ()
      assert(site:run(1, { voters = 1 }))
      assert.equal(1, get_x(1))
    end)

    it("awaits no vote as one of three restored voters #all", function ()
      Cluster.sh("rm -r " .. site:dir_of(1))
      assert(raft.backup.restore { file = site.dir .. "/backup", id = 1,
        dir = site:dir_of(1), name = "spec", members = site.addresses })
      assert(site:run(1))
      assert.is_nil(site:status(1).awaits_vote)
    end)

    describe("that has served alone and got a learner", function ()
      before_each(function ()
        start(1)
        assert.equal(1, get_x(1)) -- a change needs a commit in this term
        assert(raft.admin(site:dir_of(1)):set { voters = { 1 },
          learners = { { 2, site:at(2) } } })
      end)

      local function assert_serves_after_change()
        site:stop(1)
        local found = assert(raft.core.directory_look { dir = site:dir_of(1) })
        assert.equal(found.configuration_index, found.last)
        assert(site:run(1))
        assert.is_false(has_trouble(1, "single_voter"))
        assert.equal(1, get_x(1))
      end

      it("serves if its log ends with that change", function ()
        assert_serves_after_change()
      end)

      it("serves if its log ends with the learner's removal #all", function ()
        assert(raft.admin(site:dir_of(1)):set { voters = { 1 }, learners = {} })
        assert_serves_after_change()
      end)

      -- That entry has 'recovered' and one voter, like a restored log's last.
      it("lets the learner serve if it starts with only entry 1 #all",
      function ()
        local _, first = assert(request.at(site:at(1), nil, "first_entry", {},
          60 * 1000 * 1000))
        assert(raft.core.node_join { dir = site:dir_of(2), id = 2,
          first = first })
        assert(site:run(2))
        assert.is_false(has_trouble(2, "single_voter"))
        assert.is_nil(site:status(2).awaits_vote)
        assert.same({ true, 1 },
          { client_at("60s", 2):query({ "get", "x" }, { read = "follower" }) })
      end)
    end)
  end)

  describe("an old member", function ()
    -- Runs a cluster with the same id in the directories from 'first' on.
    local function run_and_stop(first)
      for id = 1, 3 do
        assert(raft.init { id = id, dir = site:dir_of(first + id - 1),
          name = "spec", members = site.addresses })
        start(id, { dir = site:dir_of(first + id - 1) })
      end
      assert(site:client_of(1):propose { "set", "x", "old" })
      for id = 1, 3 do
        site:wait("links", function () return site:status(id).links_up == 2 end)
        assert(site:client_of(id):query({ "get", "x" }, { read = "follower" }))
      end
      for id = 1, 3 do
        site:stop(id)
      end
    end

    local function recover(from)
      assert(raft.recover { dir = site:dir_of(from), into = site:dir_of(4),
        lost = { 2, 3 }, accept_loss = true })
    end

    local function await_refusals(n, count)
      site:wait("refusals", function ()
        return site:status(n).greetings_refused >= count
      end)
    end

    before_each(function () run_and_stop(1) end)

    it("refuses clients once it has met its successor", function ()
      recover(1)
      start(1, { dir = site:dir_of(4) })
      assert(site:client_of(1):propose { "set", "x", "new" })
      start(2)
      start(3)
      for n = 2, 3 do
        assert_refuses(n, "superseded", "a recovery has replaced")
        assert.equal(site:at(1), site:status(n).successor)
      end
      assert.equal("new", get_x(2, 3, 1))

      site:stop(1) -- the successor may merely restart
      site:run_for(1)
      assert_refuses(2, "superseded", "a recovery has replaced")

      start(1) -- the operator takes the recovery back
      for n = 2, 3 do
        site:wait("the old cluster", function ()
          return not has_trouble(n, "superseded")
        end)
      end
      assert.equal("old", get_x(2))
    end)

    it("serves beside a drill that connects from elsewhere #all", function ()
      recover(1)
      start(2)
      start(3)
      start(4, { advertise = site:at(4) })
      assert(site:client_of(4):propose { "set", "x", "drill" })
      assert(raft.admin(site:dir_of(4)):set { voters = { 1 },
        learners = { { 4, site:at(2) } } })
      await_refusals(2, 2)
      assert.is_false(has_trouble(2, "superseded"))
      assert.equal("old", get_x(2, 3))
    end)

    it("serves beside the successor of a twin with its id #all", function ()
      run_and_stop(5)
      recover(5)
      start(1, { dir = site:dir_of(4) })
      start(2)
      start(3)
      site:traced(2, "expected cluster", "refused_by")
      assert.is_false(has_trouble(2, "superseded"))
      assert.equal("old", get_x(2, 3))
    end)
  end)
end)
