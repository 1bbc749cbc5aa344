-- SPDX-License-Identifier: MIT
--
-- Tests a member on a full copy-on-write file system: btrfs in a file. Needs
-- root.

local Cluster = require "spec.real.cluster"

local SCRIPT = [[
  luaraft="%s" dir=%s to=%s:7101
  mkdir $dir/t
  mount -t tmpfs tmpfs $dir/t # other specs wait for the real disk
  dir=$dir/t
  truncate -s 300M $dir/image
  mkfs.btrfs -q $dir/image > /dev/null
  mkdir $dir/m
  mount -o loop $dir/image $dir/m
  $luaraft init --id 1 --dir $dir/m/1 --members 1=$to > /dev/null
  $luaraft serve raft.kv --dir $dir/m/1 2> $dir/log & pid=$!
  $luaraft propose --to $to --timeout 20s '["add","x",1]'
  %s
  for size in 64k 4k; do
    dd if=/dev/zero of=$dir/m/$size bs=$size 2> /dev/null || echo full
  done
  sync -f $dir/m
  %s
  kill $pid
  wait $pid
  echo "exit code $?"
  umount $dir/m]]

describe("a member on a full copy-on-write disk #once #all", function ()
  -- Runs the shell code 'before', fills the disk, and then runs 'commands'.
  local function run(before, commands)
    if Cluster.sh "command -v mkfs.btrfs && grep btrfs /proc/filesystems"
        ~= 0 or Cluster.sh "unshare -m losetup -f" ~= 0 then
      pending "there is no btrfs here"
      return
    end
    local dir = Cluster.folder()
    finally(function () Cluster.sh("rm -r " .. dir) end)
    local file = assert(io.open(dir .. "/run.sh", "w"))
    file:write(SCRIPT:format(Cluster.COMMAND, dir, Cluster.host(), before,
      commands))
    file:close()
    return select(2, Cluster.sh(("unshare -m sh %s/run.sh"):format(dir)))
  end

  it("still writes where space is reserved", function ()
    local out = run("", [[
      for i in 1 2 3; do
        $luaraft propose --to $to --timeout 20s '["add","x",1]'
      done]])
    assert.equal("1\nfull\nfull\n2\n3\n4\nexit code 0\n", out)
  end)

  it("answers reads until there is space again", function ()
    -- After a btrfs snapshot, even overwriting a block needs free space.
    local out = run("btrfs subvolume snapshot $dir/m $dir/m/copy > /dev/null",
      [[
      propose() {
        $luaraft propose --to $to --timeout ${2:-2s} "$1" 2>&1
      }
      # Some blocks may still have space, and one command finds the disk full.
      tries=0
      until propose '["set","y",1]' | grep -o '(disk_full)$' ||
          [ $tries = 20 ]; do
        tries=$((tries + 1))
      done
      $luaraft query --to $to --timeout 20s '["get","x"]'
      rm $dir/m/64k $dir/m/4k
      sync -f $dir/m
      tries=0
      until propose '["add","x",1]' 60s > $dir/last || [ $tries = 100 ]; do
        tries=$((tries + 1))
        sleep 0.1
      done
      cat $dir/last]])
    assert.equal("1\nfull\nfull\n(disk_full)\n1\n2\nexit code 0\n", out)
  end)
end)
