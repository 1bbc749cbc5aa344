-- SPDX-License-Identifier: MIT
--
-- A backup never destroys the only copy of other data.

local Cluster = require "spec.real.cluster"
local earlier = require "raft.internal.support.backup.earlier"
local raft = require "raft"
local whole_file = require "spec.support.whole_file"

local backup, core = raft.backup, raft.core
local read, write = whole_file.read, whole_file.write

local function damaged(bytes, at)
  return bytes:sub(1, at) .. "XXXX" .. bytes:sub(at + 5)
end

describe("a backup over an earlier file", function ()
  local cluster, folder, file, id
  local other, other_id -- backups of another cluster, oldest first
  local count, originals = 0, {}

  local function set(of, times)
    local client = of:client()
    for i = 1, times do
      assert(client:propose { "set", "x", i })
    end
    client:close()
  end

  local function save(of, path)
    return select(2, assert(backup.save { dir = (of or cluster):dir_of(1),
      file = path or file }))
  end

  -- Starts a cluster of one. Clusters on the same host have the same id.
  local function start(host)
    local new = Cluster.new { count = 1, host = host,
      member = { machine = "raft.kv" } }
    new:start(1)
    set(new, 1)
    return new
  end

  local function names()
    local found = {}
    for _, name in ipairs(core.file_list(folder)) do
      if name:find "^saved" then
        table.insert(found, name:sub(#"saved" + 1))
      end
    end
    table.sort(found)
    return found
  end

  local function replace(name, fn)
    originals[name] = originals[name] or core[name]
    core[name] = fn
  end

  local function restore_core()
    for name, fn in pairs(originals) do
      core[name] = fn
    end
  end

  local function new_folder(name)
    count = count + 1
    folder = ("%s/%d/%s"):format(cluster.dir, count, name or "safe")
    file = folder .. "/saved"
    Cluster.sh("mkdir -p " .. folder)
  end

  lazy_setup(function ()
    local first = start()
    other = {}
    for i = 1, 3 do
      set(first, 1)
      other_id = save(first, first.dir .. "/saved").cluster
      other[i] = read(first.dir .. "/saved")
    end
    first:close()
    cluster = start()
    id = cluster:status(1).cluster_id
  end)

  lazy_teardown(function () cluster:close() end)
  before_each(function () new_folder() end)
  after_each(restore_core)

  it("keeps nothing of an empty file or an earlier state", function ()
    write(file, "")
    for times = 0, 2 do
      set(cluster, times % 2)
      assert.is_nil(save().kept)
    end
    assert.same({ "" }, names())
  end)

  it("keeps another cluster, and warns", function ()
    write(file, other[1])
    local code, out, err = cluster:luaraft("backup --dir %s %s",
      cluster:dir_of(1), file)
    assert.equal(0, code)
    assert.matches('"kept":', out)
    assert.matches("warning: .* kept in .*/saved." .. other_id, err)
    assert.equal(other[1], read(file .. "." .. other_id))
    assert.equal(id, select(2, backup.verify(file)).cluster)
  end)

  it("keeps the latest state of each cluster", function ()
    for _, case in ipairs { { 2, 2 }, { 1, 2 }, { 3, 3 }, { 3, 3 } } do
      os.remove(file)
      write(file, other[case[1]])
      assert.equal(other[case[2]], read(save().kept))
      assert.same({ "", "." .. other_id }, names())
    end
  end)

  it("trusts no damaged file, and replaces none of the user's", function ()
    local stem = file .. "." .. other_id
    write(stem, damaged(other[3], 600))
    write(stem .. "-2", "notes")
    Cluster.sh(("ln -s saved %s-3"):format(stem))
    write(file, other[1])
    assert.equal(stem .. "-4", save().kept)
    write(file, damaged(other[2], 600))
    assert.equal(stem .. "-5", save().kept)
    write(file, damaged(other[2], 99))
    assert.equal(file .. ".unknown", save().kept)
    assert.same({ "notes", other[1] },
      { read(stem .. "-2"), read(stem .. "-4") })
  end)

  it("keeps a later state than that of --stale #once", function ()
    local three = Cluster.new { member = { machine = "raft.kv" } }
    finally(function () three:close() end)
    three:start_all()
    set(three, 1)
    three:settle()
    assert(backup.save { dir = three:dir_of(3), file = file })
    three:kill(3)
    three:wait_end(3)
    set(three, 3)
    save(three)
    local later = read(file)
    for member = 1, 2 do
      three:kill(member)
      three:wait_end(member)
    end
    three:start(3)
    local info = three:wait("a stale backup", function ()
      local ok, saved = backup.save { dir = three:dir_of(3), file = file,
        stale = true }
      return ok and saved
    end)
    assert.equal(later, read(info.kept))
  end)

  it("keeps each log of a cluster that was made again #once", function ()
    local host, saved, upgraded = Cluster.host(), {}, {}
    local machine = write(folder .. "/next.lua", 'return require "raft.kv" --')
    for life = 1, 3 do
      local again = start(host)
      local ok, problem = pcall(function ()
        set(again, 5 * life) -- so that no index reveals the new log
        saved[life] = save(again)
        upgraded[life] = select(2, assert(raft.admin(again:dir_of(1)):upgrade {
          machine = machine, backup_dir = folder, add_rollback = true }))
      end)
      again:close()
      assert(ok, problem)
    end
    for life = 1, 2 do
      assert.equal(saved[life].checksum,
        select(2, backup.verify(saved[life + 1].kept)).checksum)
      assert.equal(upgraded[life].backup_index,
        select(2, backup.verify(upgraded[life + 1].backup_kept)).index)
    end
  end)

  it("keeps a file whose index, term or time alone is later", function ()
    local head = core.backup_head
    finally(function () core.backup_head = head end)
    for _, field in ipairs { "index", "term", "time" } do
      core.backup_head = function (bytes)
        local found = { cluster = field, index = 1, term = 1, time = 1 }
        found[field] = bytes:find "^later" and 2 or 1
        return found
      end
      local new = os.tmpname()
      local old = new .. ".old"
      assert(core.file_store(old, ("later"):rep(200), true))
      local _, kept = earlier.keep(old, new)
      os.remove(old)
      os.remove(new)
      assert.equal(old .. "." .. field, kept)
      assert(os.remove(kept))
    end
  end)

  it("keeps a backup of an earlier release", function ()
    Cluster.sh("tar xzmf spec/fixture/services/1.1.0.tar.gz -C " .. folder)
    local _, found = Cluster.sh("find " .. folder .. " -name backup")
    local _, old = assert(backup.verify(found:match "[^\n]+"))
    local bytes = read(old.file)
    assert.equal(old.file .. "." .. old.cluster, save(nil, old.file).kept)
    assert.equal(bytes, read(old.file .. "." .. old.cluster))
  end)

  for _, links in ipairs { "with", "without" } do
    it("loses nothing at any step, " .. links .. " hard links", function ()
      local stem, steps, failing
      -- A crash leaves the files as they are now.
      local function assert_safe()
        assert(backup.verify(file))
        assert(backup.verify(stem))
        assert.is_true(read(file) == other[2] or read(stem) == other[2])
      end
      for _, name in ipairs { "backup_create", "backup_publish", "file_store",
                              "file_sync" } do
        local perform = core[name]
        replace(name, function (...)
          assert_safe()
          steps = steps + 1
          if steps == failing then
            return nil, "No space left on device", "disk_full"
          end
          return perform(...)
        end)
      end
      if links == "without" then
        replace("backup_link", function () return false end)
      end
      failing = 0
      repeat
        new_folder()
        stem = write(file .. "." .. other_id, other[1])
        write(file, other[2])
        steps, failing = 0, failing + 1
        local ok = backup.save { dir = cluster:dir_of(1), file = file }
        assert_safe()
        assert.equal(steps < failing, ok == true)
        assert.same({ "", "." .. other_id }, names())
      until ok
      assert.equal(links == "with" and 5 or 7, steps)
      if links == "without" then
        assert.matches("^%-rw%-%-%-%-%-%-%-",
          (select(2, Cluster.sh("ls -l " .. stem))))
      end
    end)
  end

  it("works where a directory cannot be synced #once", function ()
    cluster:preload("file_calls", "SPEC_CALLS=/dev/null")
    for name, expected in pairs { EINVAL = 0, ENOTSUP = 0, failing = 1,
                                  EROFS = 1 } do
      new_folder(name)
      write(file, other[1])
      assert.equal(expected, (Cluster.sh(("%s%s backup --dir %s %s"):format(
        cluster.environment, Cluster.COMMAND, cluster:dir_of(1), file))))
      assert.equal(expected == 1, read(file) == other[1])
    end
  end)

  it("succeeds if the member's snapshot is damaged", function ()
    local snapshot = ("%s/snapshot-%016.0f"):format(cluster:dir_of(1),
      save().index)
    write(snapshot, damaged(read(snapshot), 600))
    assert.is_nil(save().kept)
    assert.equal(read(snapshot), read(file))
    cluster:wait("the report", function ()
      return cluster:log_of(1):find "the block at offset 512 is damaged"
    end)
  end)

  it("blames the snapshot if the damage persists", function ()
    local ask = core.ask
    replace("ask", function (address, method, ...)
      local result, message, code = ask(address, method, ...)
      if method == "backup_read" and result ~= "" then
        result = damaged(result, 600)
      end
      return result, message, code
    end)
    local _, message, code = backup.save { dir = cluster:dir_of(1),
      file = file }
    assert.equal("corrupt", code)
    assert.matches("/1: the snapshot of entry %d+: the block", message)
  end)
end)
