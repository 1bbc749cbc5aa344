-- SPDX-License-Identifier: MIT
--
-- Opens what version 1.6.0 stored. Never change the archive;
-- spec/fixture/services/1.6.0/make.lua says what it holds.

local Cluster = require "spec.real.cluster"
local Member = require "spec.real.stored_data.kept_member"
local Site = require "spec.real.membership.site"
local kept = require "spec.services.kept"
local old_version = require "spec.support.old_version"
local raft = require "raft"
local shell = require "raft.internal.support.shell"
local version = require "raft.internal.member.upgrade.version"
local whole_file = require "spec.support.whole_file"

local BOOKS = 600
local MS = 1000
local OLD_FILE = "spec/fixture/services/1.5.0/shelves.lua"

describe("a service of version 1.6.0", function()
  local member

  before_each(function()
    member = Member.unpack("1.6.0", "shelves")
  end)

  after_each(function()
    member:close()
  end)

  for _, how in ipairs { "as it is", "after an upgrade" } do
    it("finishes a task after a long batch " .. how, function()
      local rig = kept.rig(member.folder .. "/data")
      finally(function() rig.machine:close() end)
      assert(rig.machine:restore { whole_file.read(member.folder .. "/late") })
      if how ~= "as it is" then
        rig.index = rig.index + 1
        assert(rig.machine:prepare { number = 4, index = rig.index,
          time = rig.time, code = assert(version.collect(
            { machine = kept.renamed(OLD_FILE, member.dir) },
            { code = rig.machine:code() })) })
        assert(rig.machine:switch())
      end
      assert.is_true(rig:ask("get", "visits").again < BOOKS)
      for _ = 1, BOOKS do
        rig:apply { elapsed = 10 * MS }
      end
      assert.equal(BOOKS, rig:ask("get", "visits").again)
    end)
  end

  it("replays the same batches", function()
    local client = member:serve "directory"
    assert.is_nil(member:status().replay_differs_from)
    assert.same({ true, member.known.done }, { client:query { "get", "done" } })
  end)

  it("continues its task from its backup", function()
    local client = member:serve "backup"
    for _ = 1, 600 do
      if select(2, assert(client:propose { "note" })) > member.known.done then
        return
      end
      client:sleep "100ms"
    end
    error "the task does not advance"
  end)

  local function warning_about_old_file()
    local text
    member.node = assert(raft.node { dir = member.folder .. "/data",
      limits = kept.LIMITS, listen = Cluster.host() .. ":7101",
      machine = OLD_FILE,
      on_log = function(record)
        if record.kind == "machine.file" then
          text = record.text
        end
      end })
    for _ = 1, 6000 do
      assert(member.node:step "10ms")
      if text then
        break
      end
    end
    member.node:close()
    return text
  end

  it("starts with its old file, and says which name is gone", function()
    assert.matches("shelves.lua:52: S.question was removed",
      warning_about_old_file(), 1, true)
  end)

  it("recognises an outdated file by the library that it has saved", function()
    local collect = version.collect
    finally(function() version.collect = collect end)
    function version.collect(given) -- the only such file has S.question
      return old_version(given, 8)
    end
    assert.matches("it was version 2", warning_about_old_file())
    shell.run("rm %s/data/library-*", member.folder)
    assert.not_matches("it was version", warning_about_old_file())
  end)
end)

describe("a cluster of version 1.6.0", function()
  it("keeps its id, and returns a lent seat #long #once", function()
    local site = Site.new()
    finally(function() site:close() end)
    shell.run("tar xzmf spec/fixture/services/1.6.0.tar.gz"
      .. " --strip-components=1 -C %s site", site.dir)
    local addresses = { site:at(1), site:at(2), site:at(3), site:at(4) }
    local function start(id)
      assert(site:run(id, { machine = false, addresses = addresses,
        voters = 3, swap_after = "1min", join = addresses }))
    end
    for _, id in ipairs { 1, 2, 4 } do
      start(id)
    end
    local leader = site:wait("a leader", function()
      local id = site:status(1).leader
      return site.nodes[id or 0] and math.floor(id)
    end)
    assert.same({ true, 1 }, { site:client_of(leader):query { "get", "a" } })
    assert.equal("1 2 (3) 4", site:members())
    start(3)
    site:wait("the seat", function() return site:members() == "1 2 3 (4)" end)
    assert.equal(kept.known(site.dir).cluster, site:status(3).cluster)
  end)
end)
