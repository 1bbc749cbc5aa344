-- SPDX-License-Identifier: MIT
--
-- Opens what version 1.5.0 stored. Never change the archive;
-- spec/fixture/services/1.5.0/make.lua says what it holds.

local Cluster = require "spec.real.cluster"
local Member = require "spec.real.stored_data.kept_member"
local Runs = require "spec.real.chaos_runs"
local Site = require "spec.real.membership.site"
local inspect = require "raft.inspect"
local kept = require "spec.services.kept"
local raft = require "raft"
local version = require "raft.internal.member.upgrade.version"
local whole_file = require "spec.support.whole_file"

local BOOKS, SPARE = 600, 50
local MS = 1000

describe("a service of version 1.5.0", function()
  local member, rig

  before_each(function()
    member, rig = Member.unpack("1.5.0", "shelves"), nil
  end)

  after_each(function()
    if rig then
      rig.machine:close()
    end
    member:close()
  end)

  local function open_snapshot(is_upgraded)
    rig = kept.rig(member.folder .. "/data")
    local tasks = rig:ask("timers.tasks").tasks
    assert.matches("closed", tasks[2].error) -- "early" has only the mark yet
    assert.equal("records.index", tasks[5].kind)
    assert.is_true(tasks[5].done > 22 and tasks[5].done < 599)
    if is_upgraded then
      rig.index = rig.index + 1
      assert(rig.machine:prepare { number = 3, index = rig.index,
        time = rig.time, code = assert(version.collect(
          { machine = member.file }, { code = rig.machine:code() })) })
      assert(rig.machine:switch())
      assert.equal(#tasks, #rig:ask("timers.tasks").tasks) -- none for "signs"
    end
  end

  local function count_done()
    local done = 0
    for _, task in ipairs(rig:ask("timers.tasks").tasks) do
      done = done + task.done
    end
    return done
  end

  -- Runs all tasks to their end. Returns the errors by key.
  local function finish_tasks()
    for _ = 1, BOOKS do
      rig:apply { elapsed = 10 * MS }
    end
    local errors = {}
    for _, task in ipairs(rig:ask("timers.tasks").tasks) do
      errors[task.key] = task.error:match "has moved" or task.error
    end
    return errors
  end

  for _, how in ipairs { "as it is", "after an upgrade" } do
    it("keeps its pace, readers and rule for words " .. how, function()
      open_snapshot(how ~= "as it is")
      local done = count_done()
      rig:apply { elapsed = 5000 * MS } -- only a stored pace heeds this delay
      assert.equal(done + 1, count_done())
      finish_tasks()
      rig:run "open"
      assert(rig:run("timers.retry", { kind = "count" }))
      local errors = { early = "has moved", late = "has moved" }
      local visits = { all = BOOKS, spared = BOOKS / 3 }
      if how ~= "as it is" then -- they have read nothing, and use the new index
        errors, visits.early, visits.late = {}, BOOKS / 3 - 1, BOOKS / 3 - 1
      end
      assert.same(errors, finish_tasks())
      assert.same(visits, rig:ask("get", "visits"))
      assert.same({ 1, 0 }, { rig:ask("search", "և"), rig:ask("search", "եւ") })
    end)
  end

  it("replays the same batches", function()
    local client = member:serve "directory"
    assert.is_nil(member:status().replay_differs_from)
    assert.same({ true, member.known.done }, { client:query { "get", "done" } })
  end)

  it("keeps its rule for words in an upgrade of its backup #long", function()
    local client = member:serve "backup"
    member:upgrade()
    assert.same({ true, 1 }, { client:query { "search", "և" } })
    assert.same({ true, 0 }, { client:query { "search", "եւ" } })
  end)
end)

describe("a cluster of version 1.5.0", function()
  local site

  before_each(function()
    site = Site.new()
    assert.same({ 0, "" }, { Cluster.sh("tar xzmf spec/fixture/services/"
      .. "1.5.0.tar.gz --strip-components=1 -C " .. site.dir .. " site") })
  end)

  after_each(function()
    site:close()
  end)

  local function start(...)
    local addresses = {}
    for _, id in ipairs { 1, 2, 3, 4, SPARE } do
      addresses[id] = site:at(id)
    end
    for _, id in ipairs { ... } do
      assert(site:run(id, { machine = false, addresses = addresses,
        voters = 3, join = { site:at(1), site:at(2) } }))
    end
  end

  it("knows a moved member, and gives a free seat to its spare", function()
    start(1, 2, SPARE)
    local leader = site:wait("a leader", function()
      local id = site:status(1).leader
      return site.nodes[id or 0] and math.floor(id)
    end)
    assert.same({ true, 1 }, { site:client_of(leader):query { "get", "a" } })
    local members = site:status(1).members
    assert.equal("127.27.0.1:7202", members[2].address)
    assert.is_true(members[4].spare)
    assert(raft.admin(site:dir_of(leader)):set { voters = { 1, 2 },
      learners = { SPARE } })
    site:wait("the seat", function() return site:members() == "1 2 50" end)
    assert.equal(100, site:status(1).members[3].priority)
  end)

  it("knows its peers, and refuses one that its log has forgotten", function()
    local _, directory = assert(inspect.open(site:dir_of(1)))
    directory.survey:close()
    local is_logged = {}
    for _, peer in ipairs(directory.log.peers) do
      is_logged[peer.member] = true
    end
    assert.is_true(is_logged[2] and is_logged[3] and is_logged[SPARE])
    assert.is_nil(is_logged[4])
    start(1)
    assert.is_true(site:status(1).known_peers >= 3)
    assert(os.remove(site:dir_of(4) .. "/joining")) -- so that it only greets
    start(2, 4)
    assert.equal("removed", (site:fate(4)))
  end)
end)

describe("a failure that luaraft chaos 1.5.0 has saved #once", function()
  it("repeats its action and its custom faults", function()
    local runs = Runs.new()
    finally(function() runs:close() end)
    runs:write("own", whole_file.read "spec/fixture/runs_1.5.0/own.lua")
    local code, said = runs:run(runs:write("replay",
      whole_file.read "spec/fixture/runs_1.5.0/own-replay.txt"))
    assert.equal(1, code, said)
    assert.matches("first 686118, second 325246", said)
    assert.matches("succeeded: tidy: 1 of 1", said)
  end)
end)
