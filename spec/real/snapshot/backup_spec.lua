-- SPDX-License-Identifier: MIT
--
-- Tests backing up running members and restoring the backups.

local Cluster = require "spec.real.cluster"
local Site = require "spec.real.tls.site"
local command_line = require "spec.support.command_line"
local raft = require "raft"
local whole_file = require "spec.support.whole_file"

local backup, core = raft.backup, raft.core

-- Three values of this size make a backup too large to download in one request.
local LARGE = ("0123456789"):rep(80000)

local read = whole_file.read
local write = whole_file.write

describe("a backup", function ()
  local old, client, file, saved

  lazy_setup(function ()
    old = Cluster.new { steady = true, member = { machine = "raft.kv" } }
    old:start_all()
    old:ready()
    client, file = old:client {}, old.dir .. "/state.backup"
    for i = 1, 3 do
      assert(client:propose { "set", "large" .. i, LARGE })
    end
    local follower = old:leader() % 3 + 1
    assert(client:propose { "set", "x", "before" })
    saved = select(2, assert(backup.save { file = file,
      to = { old.host .. ":1", old.addresses[follower] } }))
    assert.equal(follower, saved.member)
    assert(client:propose { "set", "x", "after" })
  end)

  lazy_teardown(function ()
    old:close()
  end)

  it("says what it contains, and is private", function ()
    assert.same({ true, saved }, { backup.verify(file) })
    assert.same({ "spec", old:status(1).cluster_id, #read(file), 1 },
      { saved.name, saved.cluster, saved.bytes, saved.machine_version })
    assert.matches("^%-rw%-%-%-%-%-%-%-",
      (select(2, Cluster.sh("ls -l " .. file))))
  end)

  it("reports progress while a member is silent #once", function ()
    local id, steps = saved.member, {}
    old:kill(id, "STOP")
    finally(function () old:kill(id, "CONT") end)
    assert(backup.save { file = old.dir .. "/late", to = old.addresses[id],
      on_step = function (format, ...)
        steps[#steps + 1] = format:format(...)
        if #steps == 1 then
          old:kill(id, "CONT")
        end
      end })
    assert.equal("waiting for the snapshot of " .. old.addresses[id], steps[1])
  end)

  it("becomes another cluster beside the running one", function ()
    local new = Cluster.new {} -- the backup contains the machine's code
    finally(function () new:close() end)
    for id = 1, 3 do
      Cluster.sh("rm -r " .. new:dir_of(id))
      assert(backup.restore { file = file, dir = new:dir_of(id), id = id,
        members = new.addresses })
    end
    local name = ("/snapshot-%016.0f"):format(saved.index)
    assert.is_nil(read(new:dir_of(1) .. name):find(old.addresses[1], 1, true))
    new:start_all()
    local _, status = new:ready()
    assert.same({ "spec-restored", 0 },
      { status.cluster_name, status.sessions })
    assert.are_not.equal(saved.cluster, status.cluster_id)
    local other = new:client {}
    assert.same({ true, "before" }, { other:query { "get", "x" } })
    assert.is_true(select(2, other:query { "get", "large3" }) == LARGE)
    assert(other:propose { "set", "x", "restored" })
    local all = new:settle()
    assert.same({ all[1].state_hash, all[1].state_hash },
      { all[2].state_hash, all[3].state_hash })
    assert.same({ true, "after" }, { client:query { "get", "x" } })
  end)

  it("becomes a cluster whose members can get the leader's state", function ()
    local new = Cluster.new { steady = true }
    finally(function () new:close() end)
    for id = 1, 3 do
      Cluster.sh("rm -r " .. new:dir_of(id))
      assert(backup.restore { file = file, dir = new:dir_of(id), id = id,
        members = new.addresses })
    end
    new:start_all()
    new:ready()
    assert(new:client {}:propose { "set", "x", "restored" })
    new:ready()
    for id = 2, 3 do
      new:kill(id)
      new:wait_end(id)
    end
    Cluster.sh("rm " .. new:dir_of(2) .. "/snapshot-*")
    new:start(2)
    new:start(3, nil, { replace_state = true })
    for id = 2, 3 do
      new:wait("a new state", function ()
        assert(new:is_running(id), new:log_of(id))
        return (new:status(id) or {}).snapshots_installed == 1
      end)
    end
    local all = new:settle()
    assert.same({ all[1].state_hash, all[1].state_hash },
      { all[2].state_hash, all[3].state_hash })
  end)

  it("restores to a different cluster than a later backup does", function ()
    local later, ids = write(old.dir .. "/later", read(file)), {}
    assert(backup.save { file = later, to = old.addresses })
    for id, from in ipairs { file, later } do
      ids[id] = select(2, assert(backup.restore { file = from, id = id,
        dir = old.dir .. "/mixed/" .. id, members = old.addresses })).cluster
    end
    assert.are_not.equal(ids[1], ids[2])
  end)

  it("that is damaged is neither verified nor restored", function ()
    local bytes, dir = read(file), old.dir .. "/never"
    for message, damaged in pairs {
      ["the file ends at offset"] = bytes:sub(1, -2),
      ["the head at offset 0"] = bytes:sub(1, 99) .. "x" .. bytes:sub(101),
      ["the block at offset"] = bytes:sub(1, 2e6) .. "x" .. bytes:sub(2e6 + 2),
      ["another kind of file"] = "print 'hello'",
    } do
      local path = write(old.dir .. "/damaged", damaged)
      local code, _, err = old:luaraft("backup --verify %s", path)
      assert.equal(1, code)
      assert.matches("/damaged: .*" .. message, err)
      assert.equal("corrupt", select(3, backup.restore { file = path,
        dir = dir, id = 1, members = old.addresses }))
      assert.is_nil(core.file_look(dir))
    end
  end)

  it("destroys nothing", function ()
    local notes = write(old.dir .. "/notes", "mine")
    assert.equal("exists",
      select(3, backup.save { file = notes, to = old.addresses }))
    assert.equal("mine", read(notes))
    assert.equal("unreachable",
      select(3, backup.save { file = file, to = old.host .. ":1" }))
    assert.same({ true, saved }, { backup.verify(file) })
    assert.is_nil(table.concat(core.file_list(old.dir)):find "%.part")
    assert.equal("exists", select(3, backup.restore { file = file,
      dir = old:dir_of(1), id = 1, members = old.addresses }))
  end)

  it("is restored under a new name and for one of the members", function ()
    for _, given in ipairs { { id = 1, name = "spec" }, { id = 4 } } do
      given.file, given.dir, given.members = file, file .. ".d", old.addresses
      assert.equal("invalid", select(3, backup.restore(given)))
    end
    assert.equal(2, (old:luaraft("backup %s", file)))
  end)
end)

describe("a backup with TLS", function ()
  local site, file

  before_each(function ()
    site = Site.new(1)
    file = site.dir .. "/saved"
  end)

  after_each(function () site:close() end)

  local function save(role, to)
    return command_line.run { "backup", "--to", to or site.addresses[1],
      "--tls", site:crt(role), file }
  end

  it("needs the role backup, and says so once", function ()
    assert(site:start(1))
    local at = site.addresses[1]
    local code, _, err = save("write", ("%s:1,%s,%s"):format(site.host, at, at))
    assert.equal(1, code)
    assert.matches(":1: [^;]*; [^;]*backup or admin[^;]*%(denied%)", err)
  end)

  it("restores an upgraded database, but not into the old one", function ()
    Cluster.sh("cp scripts/machines/sqlite*.lua " .. site.dir)
    local shop = write(site.dir .. "/shop.lua",
      read "docs/reference/upgrades.md":match "```lua\n(local SQLite.-)```")
    local function start(id, database)
      return site:start(id, { machine = site.dir .. "/sqlite.lua",
        machine_options = { path = site.dir .. database }, sandbox = false,
        tls = id == 1 and site.tls })
    end
    assert(start(1, "/old.db"))
    local client = site:client(site:crt "write")
    assert(client:propose "CREATE TABLE stock (name)")
    assert(client:propose "INSERT INTO stock VALUES ('tea')")
    assert(raft.admin(site:dir_of(1)):upgrade { machine = shop })
    assert.matches('"machine_version":2', (select(2, save "backup")))
    assert(client:propose "DELETE FROM stock")
    client:close()
    site:stop(1)
    assert(backup.restore { file = file, dir = site:dir_of(2), id = 1,
      members = site.addresses })
    assert.matches("another cluster", (select(2, start(2, "/old.db"))))
    assert(start(2, "/new.db"))
    assert.same({ true, { { name = "tea", price = 0 } } },
      { site:client(nil):query "SELECT * FROM stock" })
  end)
end)
