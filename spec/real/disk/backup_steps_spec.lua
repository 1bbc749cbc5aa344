-- SPDX-License-Identifier: MIT
--
-- Backups reach the disk and leave it in steps, so that a log need not wait.

local Cluster = require "spec.real.cluster"
local raft = require "raft"
local whole_file = require "spec.support.whole_file"

local core, MIB = raft.core, 1024 * 1024

describe("a backup of several MiB", function ()
  local cluster, dir, file, calls, trigger

  lazy_setup(function ()
    cluster = Cluster.new { count = 1, member = { machine = "raft.kv" } }
    dir, file = cluster:dir_of(1), cluster.dir .. "/saved"
    calls, trigger = cluster.dir .. "/calls", cluster.dir .. "/fail"
    cluster:start(1)
    local client = cluster:client()
    for i = 1, 3 do
      assert(client:propose { "set", "k" .. i, ("x"):rep(800000) })
    end
    client:close()
    cluster:preload("file_calls",
      ("SPEC_CALLS=%s SPEC_FAIL_SYNCS=%s"):format(calls, trigger))
  end)

  lazy_teardown(function () cluster:close() end)

  before_each(function ()
    os.remove(trigger)
    assert(raft.backup.save { dir = dir, file = file })
  end)

  -- Returns the exit code, the number of truncations, and the output.
  local function luaraft(words)
    whole_file.write(calls, "")
    local code, out = Cluster.sh(("%s%s %s --dir %s"):format(
      cluster.environment, Cluster.COMMAND, words, dir))
    return code, select(2, whole_file.read(calls):gsub("ftruncate", "")), out
  end

  local function upgrade(number)
    local path = cluster.dir .. "/next.lua"
    whole_file.write(path, 'return require "raft.kv" -- ' .. number)
    return luaraft("upgrade --add-rollback " .. path)
  end

  it("is flushed and synced after each MiB", function ()
    local sync, sizes = core.file_sync, {}
    finally(function () core.file_sync = sync end)
    function core.file_sync(open)
      assert(sync(open))
      for _, name in ipairs(core.file_list(cluster.dir)) do
        if name:find "^saved.part" then
          sizes[#sizes + 1] = #whole_file.read(cluster.dir .. "/" .. name)
        end
      end
      return true
    end
    assert(raft.backup.save { dir = dir, file = file })
    assert.same({ MIB, 2 * MIB, #whole_file.read(file) }, sizes)
  end)

  it("fails with a sync, unless it goes to a device #once", function ()
    whole_file.write(trigger, "")
    assert.equal(1, (luaraft("backup " .. file)))
    assert(raft.backup.verify(file))
    assert.equal(0, (luaraft "backup /dev/null"))
    assert.matches("be saved first: .*Input/output error",
      (select(3, upgrade(0))))
  end)

  it("is not truncated when replaced, as it may be mounted #once", function ()
    local code, truncations = luaraft("backup " .. file)
    assert.same({ 0, 0 }, { code, truncations })
  end)

  it("stays whole for another link or a reader", function ()
    Cluster.sh(("ln %s %s.link"):format(file, file))
    local _, saved = assert(raft.backup.save { dir = dir, file = file })
    assert(raft.backup.verify(file .. ".link"))
    local reader = assert(io.open(file, "rb"))
    assert(raft.backup.save { dir = dir, file = file })
    assert.equal(saved.bytes, #reader:read "*a")
    reader:close()
  end)

  it("precedes its upgrade, and is freed in steps #long #all", function ()
    for number, steps in ipairs { 0, 0, 2 } do
      local before = cluster:status(1).machine_version
      local _, truncations, out = upgrade(number)
      local _, saved = assert(raft.backup.verify(out:match '"backup":"(.-)"'))
      assert.same({ before, steps }, { saved.machine_version, truncations })
    end
  end)

  it("is freed at once if a member upgrades itself #long #all", function ()
    local own = Cluster.new { count = 1 }
    finally(function () own:close() end)
    local path = own.dir .. "/own.lua"
    local function backup(number)
      return ("%s/before-version-%d.backup"):format(own:dir_of(1), number)
    end
    whole_file.write(path, 'return require "raft.kv"')
    own:start(1, nil, { machine = path })
    own:ready()
    own:kill(1)
    own:wait_end(1)
    for number = 0, 2 do -- the first is removed, and the last is replaced
      whole_file.write(backup(number), whole_file.read(file))
    end
    whole_file.write(path, 'return require "raft.kv" -- changed')
    local slowly = { spy.on(core, "backup_remove"),
      spy.on(core, "backup_publish") }
    local node = assert(raft.node { dir = own:dir_of(1), machine = path,
      upgrade = true, on_log = function () end })
    own:wait("the removal", function ()
      return not core.file_look(backup(0))
    end, node)
    node:close()
    for _, one in ipairs(slowly) do
      one:revert()
    end
    assert.same({ 0, 0 }, { #slowly[1].calls, #slowly[2].calls })
    assert.is_true(select(2, raft.backup.verify(backup(2))).bytes < MIB)
  end)
end)
