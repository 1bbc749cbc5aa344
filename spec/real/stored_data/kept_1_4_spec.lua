-- SPDX-License-Identifier: MIT
--
-- Opens what version 1.4.0 stored under semantics 8. Never change the archive;
-- spec/fixture/services/1.4.0/make.lua says what it holds.

local Cluster = require "spec.real.cluster"
local Member = require "spec.real.stored_data.kept_member"
local Site = require "spec.real.membership.site"
local kept = require "spec.services.kept"
local raft = require "raft"
local whole_file = require "spec.support.whole_file"

local BOOKS = 120

describe("a service of version 1.4.0", function()
  local member, client

  before_each(function()
    member = Member.unpack("1.4.0", "catalog")
  end)

  after_each(function()
    member:close()
  end)

  local function ask(...)
    return (select(2, assert(client:query { ... })))
  end

  -- Each task must meet each of its books exactly once.
  local function finish_tasks()
    local ends = Cluster.now() + 60
    while ask("timers.tasks").tasks[2] do
      assert(Cluster.now() < ends, "the tasks do not end")
      client:sleep "20ms"
    end
    assert.same({ running = true, waiting = true }, ask("get", "ended"))
    local books = ask("books.mirror").records
    assert.equal(BOOKS, #books)
    for n, book in ipairs(books) do
      assert.same({ 1, n % 3 == 0 and 1 or nil },
        { book.running, book.waiting })
    end
    assert.equal(BOOKS / 10, ask("search", "ԵՐԵՎԱՆ"))
  end

  it("has a rebuild and three tasks in its snapshot", function()
    local rig = kept.rig(member.folder .. "/data")
    finally(function() rig.machine:close() end)
    local tasks = rig:ask("timers.tasks").tasks
    assert.matches("moved", tasks[1].error)
    assert.same({ "running", "books", "records.index" },
      { tasks[2].key, tasks[3].waits, tasks[4].kind })
    assert.is_true(tasks[2].done > 0 and tasks[4].done > 0)
    assert.equal(2, rig:ask("get", "migrations"))
  end)

  it("has the same limit and batches, and continues a mirror", function()
    client = member:serve "directory"
    assert.is_nil(member:status().replay_differs_from)
    assert.same({ member.known.rounds, member.known.done },
      { ask("get", "rounds"), ask("get", "done") })
    assert.is_table(ask("books.mirror", member.known.cursor).records[1])
    finish_tasks()
  end)

  for _, source in ipairs { "directory", "backup" } do
    it("keeps its tasks in an upgrade, #long from its " .. source, function()
      client = member:serve(source)
      member:upgrade()
      assert.equal("position_lost",
        (select(3, client:query { "books.mirror", member.known.cursor })))
      finish_tasks()
    end)
  end

  it("remembers that it has gone back #long", function()
    member:serve "backup"
    local file = member.dir .. "/second.lua"
    whole_file.write(file,
      (whole_file.read(member.file):gsub("version = 1", "version = 2")))
    local _, report = assert(raft.admin(member.data):upgrade { machine = file,
      dry_run = true, commands = 1, limit_time = "1us" })
    assert.equal(2, report.repeated_migration)
  end)
end)

describe("a cluster of version 1.4.0", function()
  it("gets its state from its witness, and finishes a join", function()
    local site, addresses = Site.new(), {}
    finally(function() site:close() end)
    assert.same({ 0, "" }, { Cluster.sh(
      "tar xzmf spec/fixture/services/1.4.0.tar.gz -C " .. site.dir) })
    assert(raft.core.file_look(site.dir .. "/site/4/joining"))
    for id = 1, 4 do
      addresses[id] = site:at(id)
    end
    for id = 2, 4 do
      assert(site:run(id, { dir = site.dir .. "/site/" .. id, machine = false,
        witness = id == 3, addresses = addresses, join = site:at(2) }))
    end
    site:wait("the join", function() return site:members(4) == "1 2 3 4" end)
    assert.equal(1, site:status(2).snapshots_installed)
    local client = site:client_of(2)
    assert.same({ true, 1 }, { client:query { "get", "a" } })
    assert.same({ true, 2 }, { client:query { "get", "b" } })
  end)
end)
