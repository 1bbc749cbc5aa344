-- SPDX-License-Identifier: MIT
--
-- Tests data directories that are removed, read-only, or shared between
-- computers.

local Cluster = require "spec.real.cluster"
local needs = require "spec.support.needs"
local raft = require "raft"

describe("a data directory #long", function ()
  local folder, dir, address, node, client

  before_each(function ()
    folder, address = Cluster.folder(), Cluster.host() .. ":7101"
    dir, node = folder .. "/1", nil
    assert(raft.init { id = 1, dir = dir, members = { address } })
    client = raft.client { address, timeout = "30s" }
  end)

  after_each(function ()
    client:close()
    if node then
      node:close()
    end
    Cluster.sh("rm -rf " .. folder)
  end)

  local function start()
    node = assert(raft.node { dir = dir, machine = "raft.kv",
      heartbeat = "5ms", election_timeout = "10ms", election_spread = "1ms" })
    assert(client:propose { "set", "x", 1 })
  end

  local function assert_stops()
    local ends, ok, message, code = Cluster.now() + Cluster.WAIT, true, nil, nil
    while ok and Cluster.now() < ends do
      ok, message, code = node:step "100ms"
    end
    assert.equal("io", code)
    assert.matches("files of this member were removed", message)
  end

  local has_extents = Cluster.sh("test -x /usr/sbin/filefrag && stat -f -c %T"
    .. " ${TMPDIR:-/tmp} | grep -qxE 'ext2/ext3|xfs'") == 0
  needs.it(has_extents, "filefrag, and ext4 or XFS", it, pending)(
    "has zeros written ahead of its log after a restart too", function ()
    start()
    node:close()
    start()
    local value = ("x"):rep(30000)
    for _ = 1, 10 do -- beyond the 64 blocks of zeros from the first start
      assert(client:propose { "set", "x", value })
    end
    local _, blocks = Cluster.sh(("/usr/sbin/filefrag -es -b4096 %s/log-*1 |"
      .. " awk -F: '/^ *[0-9]+:/ && !/unwritten/ { n += $4 } END { print n }'")
      :format(dir))
    assert.is_true(tonumber(blocks) > 2 * 64, blocks)
  end)

  -- Runs a script in a mount namespace. @return what it printed
  local function with_mounts(script)
    local _, out = Cluster.sh(("luaraft='%s' folder=%s unshare -m sh -c '%s'")
      :format(Cluster.COMMAND, folder, script))
    return out
  end

  local function can(command)
    return Cluster.sh("unshare -m " .. command) == 0
  end

  it("may move, but no write goes into removed files", function ()
    start()
    assert(os.rename(dir, dir .. ".moved"))
    assert(client:propose { "set", "x", 2 })
    Cluster.sh(("rm %s.moved/*"):format(dir))
    assert.is_nil((client:propose({ "set", "x", 3 }, { timeout = "300ms" })))
    assert_stops()
  end)

  it("that is removed is noticed even by an idle member", function ()
    Cluster.sh("rm -r " .. dir)
    assert(raft.init { id = 1, dir = dir,
      members = { address, (address:gsub("1$", "2")) } })
    node = assert(raft.node { dir = dir, machine = "raft.kv" })
    repeat -- by the first election timeout, the startup writes are done
      assert(node:step "10ms")
    until select(2, assert(node:status())).role ~= "follower"
    Cluster.sh("rm -r " .. dir)
    assert_stops()
  end)

  it("on a read-only file system is reported as read-only", function ()
    if not can "true" then
      return pending "mounting needs root"
    end
    local out = with_mounts([[
      mount --bind -o ro $folder $folder
      $luaraft serve raft.kv --dir $folder/1
      $luaraft init --id 1 --dir $folder/2 --members 1=]] .. address)
    assert.matches("serve: [^\n]*the file system is read%-only", out)
    assert.matches("init: [^\n]*the file system is read%-only", out)
  end)

  -- Two mounts of bindfs are like two clients of NFS: they share the locks of
  -- files, but not those of directories.
  it("on a network file system is locked for other computers #all", function ()
    if not can "sh -c 'bindfs --version && : < /dev/fuse'" then
      return pending "needs root, FUSE and bindfs"
    end
    local out = with_mounts([[
      for host in a b; do
        mkdir $folder/$host
        bindfs --multithreaded --enable-lock-forwarding $folder/1 \
          $folder/$host
      done
      $luaraft serve raft.kv --dir $folder/a 2> $folder/log & first=$!
      $luaraft query --timeout 30s "[\"get\",\"x\"]" --to ]] .. address .. [[

      $luaraft serve raft.kv --dir $folder/b
      $luaraft serve raft.kv --dir $folder/1
      kill $first; wait
      umount $folder/a $folder/b]])
    assert.equal(2, select(2, out:gsub("%(locked%)", "")), out)
    start()
  end)
end)
