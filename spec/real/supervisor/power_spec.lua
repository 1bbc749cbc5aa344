-- SPDX-License-Identifier: MIT
--
-- Tests what the supervisor's power loss leaves of a program's files, and
-- compares that with a real power loss of ext4 on a loop device.

local Cluster = require "spec.real.cluster"
local core = require "raft.core"
local handle = require "raft.internal.chaos.supervisor.handle"
local whole_file = require "spec.support.whole_file"

local PYTHON = "/usr/bin/python3"
local STORIES = "spec/real/supervisor/stories.py"

local o, n, zero = "o", "n", "\0"

-- What each file of stories.py holds after the power loss.
local SURVIVES = {
  never = "", overwrite = "old", append = o:rep(4096), writev = o:rep(4096),
  sync_file_range = "", mmap = "old", sendfile = "", fallocate = zero:rep(8),
  link = "old", after_rename = "old", mmap_syncfs = "old", mmap_rename = "old",
  fsync = "new", fdatasync = "new", other_descriptor = "new", syncfs = "new",
  o_sync = "new", o_dsync = "new", rwf_dsync = "new", msync = "new",
  mmap_fsync = "new", rename = "new", replace = "new",
  exchange = "new", replace_mapped = "new", o_direct = n:rep(4096),
  mmap_grown = "old\0\0", mmap_cut = "ol", mmap_truncate = "old\0\0",
  mmap_fallocate = "old\0\0", mmap_grown_synced = "ned\0\0",
  noappend = "new" .. o:rep(39997),
  pwrite_append = o:rep(40000) .. "new",
  emptied = "", ftruncate = "old", regrown = n .. zero:rep(4),
  vectors = o .. n:rep(39999), copy_file_range = "new" .. o:rep(39997),
  hole = zero:rep(32768) .. o:rep(32767) .. n, threads = n:rep(500000),
}

-- ext4 starts to write these files without waiting, so either can be found.
local RACES = { rename = "", replace = "", sync_file_range = "new",
                exchange = "", replace_mapped = "" }

local read = whole_file.read

local function check_files(dir, races)
  local wrong = {}
  for name, expected in pairs(SURVIVES) do
    local text = read(dir .. "/" .. name)
    if text ~= expected and text ~= races[name] then
      wrong[name] = ("%d bytes: %q"):format(#text, text:sub(1, 12))
    end
  end
  assert.same({}, wrong)
end

local REAL = [[
  cd %s
  truncate -s 64M image
  mkfs.ext4 -q -b 4096 image
  mount -o loop,data=ordered,commit=600 image data
  /usr/bin/python3 "$OLDPWD/%s" data
  # FS_IOC_SHUTDOWN with NOLOGFLUSH drops the page cache and the open journal.
  /usr/bin/python3 -c "import fcntl, os
fcntl.ioctl(os.open(\"data\", 0), 0x8004587d, bytes([2, 0, 0, 0]))"
  umount data
  mount -o loop image data
  cp -R data found]]

describe("a power loss under the supervisor #once", function()
  local dir, disk

  before_each(function()
    dir = Cluster.folder()
    Cluster.sh("mkdir " .. dir .. "/data")
    disk = handle.new { dir = dir .. "/data", shared = dir .. "/shared",
      with_clock = false }
  end)

  after_each(function()
    Cluster.sh("rm -rf " .. dir)
  end)

  local function run(words)
    words = disk:command(words)
    words.log = dir .. "/log"
    local process = assert(core.process_start(words))
    local how, code = process:ended(60e6)
    disk:stop(process)
    process:close()
    assert.equal("exit", how)
    return code, read(words.log)
  end

  local function sh(line)
    assert.same({ 0, "" }, { run { "sh", "-ec", "cd " .. dir .. "/data; "
      .. line } })
  end

  it("keeps what was made durable, and loses the rest", function()
    assert.same({ 0, "" }, { run { PYTHON, STORIES, dir .. "/data" } })
    assert.equal("new", read(dir .. "/data/never"))
    assert.is_true(#core.file_list(dir .. "/shared/copies") < 150)
    disk:lose_power()
    check_files(dir .. "/data", {})
  end)

  it("keeps what a sync has seen after any series of changes", function()
    assert.same({ 0, "" }, { run { PYTHON,
      "spec/real/supervisor/shuffle.py", dir .. "/data" } })
    disk:lose_power()
    local wrong, count = {}, 0
    for _, name in ipairs(core.file_list(dir .. "/data")) do
      if tonumber(name) then
        count = count + 1
        wrong[name] = read(dir .. "/data/" .. name)
          ~= read(dir .. "/data.synced/" .. name) or nil
      end
    end
    assert.same({ 150, {} }, { count, wrong })
  end)

  local it_with_loop = Cluster.sh "unshare -m losetup -f && mkfs.ext4 -V" == 0
    and it or pending

  it_with_loop("leaves what ext4 leaves on a real device", function()
    local code, said = Cluster.sh(("unshare -m sh -ec '%s'"):format(
      REAL:format(dir, STORIES)))
    assert.equal(0, code, said)
    check_files(dir .. "/found", RACES)
  end)

  it("keeps synced stores to a mapped file that has a new name", function()
    for name, story in pairs {
      moved = 'map(os.open("../x", NEW)); os.rename("../x", "moved")',
      linked = 'map(os.open("x", NEW)); os.link("x", "linked"); os.unlink("x")',
      unnamed = 'map(os.open(".", os.O_TMPFILE | os.O_RDWR)); sweep()\n'
        .. 'os.link(f"/proc/self/fd/{fd}", "unnamed", src_dir_fd=fd); sweep()',
    } do
      assert.same({ 0, "" }, { run { PYTHON, "-c", ([[
import mmap, os, sys
NEW = os.O_RDWR | os.O_CREAT
def map(opened):
    global fd, memory
    fd = opened
    os.write(fd, b"o" * 40000)
    memory = mmap.mmap(fd, 0)
def sweep():
    open("sweep", "w")
    os.truncate("sweep", 0)
    os.unlink("sweep")
os.chdir(sys.argv[1])
%s
os.pwrite(fd, b"n", 0)
os.fsync(fd)
os.pwrite(fd, b"n", 0)
memory[-3:] = b"new"
memory.flush() if sys.argv[2] == "linked" else os.fsync(fd)]]):format(story),
        dir .. "/data", name } })
      disk:lose_power()
      assert.equal("new", read(dir .. "/data/" .. name):sub(-3), name)
    end
  end)

  it("lets a program with LeakSanitizer exit as usual #slow", function()
    assert.equal(0, (Cluster.sh(("echo 'int main (void) { return 0; }' |"
      .. " gcc -fsanitize=address -x c -o %s/data/tool -"):format(dir))))
    sh "./tool; ASAN_OPTIONS=detect_leaks=1 ./tool; LSAN_OPTIONS= ./tool"
  end)

  it("remembers unsynced writes from before a restart", function()
    sh "echo 1 > lost; echo 1 > late; echo 1 > all; echo 1 > replaced"
    sh "sync late; echo 2 >> late; echo 2 > replaced"
    disk:lose_power()
    assert.equal("", read(dir .. "/data/lost"))
    assert.equal("1\n", read(dir .. "/data/late"))
    assert.equal("2\n", read(dir .. "/data/replaced"))
    sh "echo 3 >> all; sync"
    disk:lose_power()
    assert.equal("3\n", read(dir .. "/data/all"))
  end)

  it("keeps what others write while the program is down", function()
    sh "echo 1 > configuration"
    Cluster.sh(("cd %s/data; echo 2 >> configuration; echo 2 > new")
      :format(dir))
    sh "echo 3 >> new"
    disk:lose_power()
    assert.equal("1\n2\n", read(dir .. "/data/configuration"))
    assert.equal("2\n", read(dir .. "/data/new"))
  end)

  it("counts the bytes that it drops, and notices the first write", function()
    sh "echo 1 > ../outside"
    assert.is_false(disk:has_followed())
    sh "printf abcd > a; sync a; printf aXcYef 1<> a; ln a b; echo 12 > c"
    assert.is_true(disk:has_followed())
    assert.equal(4 + 3, disk:lose_power().bytes)
    assert.equal(0, disk:lose_power().bytes)
  end)

  local it_with_mounts = Cluster.sh "unshare -rm true" == 0 and it or pending

  it_with_mounts("follows new files behind a bind mount", function()
    sh("mkdir sub ../view; unshare -rm sh -ec 'mount --bind sub ../view;"
      .. " cd ../view; mkdir new; echo 1 > new/a; sync new/a; echo 2 >> new/a'")
    disk:lose_power()
    assert.equal("1\n", read(dir .. "/data/sub/new/a"))
  end)

  it("leaves files outside the directory alone", function()
    sh "echo 1 > ../data2; ln -s ../data2 link; echo 2 >> link"
    disk:lose_power()
    assert.equal("1\n2\n", read(dir .. "/data2"))
  end)

  it("denies the interfaces that it cannot follow", function()
    assert.same({ 0, "38\n38\n" }, { run { PYTHON, "-c", [[
import ctypes, os
libc = ctypes.CDLL(None, use_errno=True)
for number in 425, {"x86_64": 206, "aarch64": 0}[os.uname().machine]:
    libc.syscall(number, 0, 0)
    print(ctypes.get_errno())]] } })
  end)

  local it_on_x86 = Cluster.sh "test $(uname -m) = x86_64" == 0 and it
    or pending

  it_on_x86("lets signals interrupt only calls that can wait", function()
    assert.same({ 0, "failed: []\na full pipe: EINTR\n" }, { run { PYTHON,
      "spec/real/supervisor/signals.py", dir .. "/data" } })
  end)

  local it_with_strace = Cluster.sh "strace true" == 0 and it or pending

  it_with_strace("goes on without tracing a program under strace", function()
    sh "strace -o /dev/null sh -c 'echo 1 > a'"
    assert.equal(2, disk:lose_power().bytes)
  end)

  it("exits as the program does", function()
    assert.equal(7, (run { "sh", "-c", "exit 7" }))
    assert.equal(128 + 15, (run { "sh", "-c", "kill $$" }))
    assert.equal(127, (run { dir .. "/missing" }))
  end)
end)
