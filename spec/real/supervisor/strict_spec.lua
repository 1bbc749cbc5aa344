-- SPDX-License-Identifier: MIT
--
-- Tests what each kind of power loss leaves on a strict disk.

local Cluster = require "spec.real.cluster"
local core = require "raft.core"
local handle = require "raft.internal.chaos.supervisor.handle"
local input = require "raft.internal.support.input"

local LOSE, UNDO, CUT = 1, 2, 3
local ALL = math.huge

describe("a power loss of a strict disk #once", function()
  local dir, disk

  before_each(function()
    dir = Cluster.folder()
    Cluster.sh("mkdir " .. dir .. "/data")
    disk = handle.new { dir = dir .. "/data", shared = dir .. "/shared",
      with_clock = false, is_strict = true }
  end)

  after_each(function()
    Cluster.sh("rm -rf " .. dir)
  end)

  local function sh(line)
    local words = disk:command { "sh", "-ec", "cd " .. dir .. "/data; "
      .. line }
    words.log = dir .. "/log"
    local process = assert(core.process_start(words))
    local _, code = process:ended(60e6)
    disk:stop(process)
    process:close()
    assert.same({ 0, "" }, { code, (input.read(words.log)) })
  end

  -- 'amount' is the number of changes to undo, or of sectors to keep.
  local function crash(way, amount)
    return disk:lose_power(function(bound)
      local drawn = math.min(way or amount, bound)
      way = nil
      return drawn
    end)
  end

  -- Returns the contents of each file, and true for each other name.
  local function contents()
    local found = {}
    for name in select(2, Cluster.sh("cd " .. dir .. "/data; find . -mindepth 1"
        )):gmatch "%./([^\n]+)" do
      found[name] = input.read(dir .. "/data/" .. name) or true
    end
    return found
  end

  it("empties a file that was renamed without a sync", function()
    sh "printf old > a; sync; printf new > tmp; mv tmp a; sync ."
    assert.equal(3, crash(UNDO, ALL).bytes)
    assert.same({ a = "" }, contents())
  end)

  local STORY = "printf 1 > a; printf 2 > b; printf 3 > c; sync;"
    .. " printf x >> b; mv a b; mkdir d/; mv c d/c; ln d/c e; rm d/c; mv d f"

  for count, expected in ipairs {
    { b = "1", d = true, e = "3" },
    { b = "1", d = true, ["d/c"] = "3", e = "3" },
    { b = "1", d = true, ["d/c"] = "3" },
    { b = "1", c = "3", d = true },
    { b = "1", c = "3" },
  } do
    it("undoes the newest changes of names: " .. count, function()
      sh(STORY)
      assert.equal(count, #crash(UNDO, count).undone)
      assert.same(expected, contents())
    end)
  end

  it("brings back only the synced bytes, also after a restart", function()
    sh(STORY)
    sh "printf 4 > new"
    crash(UNDO, ALL)
    assert.same({ a = "1", b = "2", c = "3" }, contents())
    assert.same({}, crash(UNDO, ALL).undone)
    assert.equal("", select(2, Cluster.sh("ls " .. dir .. "/shared/victims")))
  end)

  it("skips calls that have failed", function()
    sh "touch a b; sync; touch c; mv -n a b 2>&- || :; ! link no d 2>&-"
    assert.equal(1, #crash(UNDO, ALL).undone)
    assert.same({ a = "", b = "" }, contents())
  end)

  for _, saver in ipairs { "sync other", "sync .", "sync", ": > other",
      "truncate -s 9 other", "rmdir empty", "mv other ..",
      "dd if=/dev/zero of=other count=1 oflag=dsync conv=notrunc status=none",
      "seq 300 | xargs touch" } do
    it("keeps the names from before: " .. saver, function()
      sh("echo 1 > other; mkdir empty; sync; touch a; " .. saver .. "; touch b")
      crash(UNDO, ALL)
      assert.same({ "" }, { contents().a, contents().b })
    end)
  end

  it("keeps the names if others change a file meanwhile", function()
    sh "touch a"
    Cluster.sh("echo 1 > " .. dir .. "/data/a")
    crash(UNDO, ALL)
    assert.same({ a = "1\n" }, contents())
  end)

  it("undoes names behind a bind mount", function()
    if Cluster.sh "unshare -rm true" ~= 0 then
      return pending "needs mount namespaces"
    end
    sh("echo 1 > a; sync; mkdir ../view;"
      .. " unshare -rm sh -ec 'mount --bind . ../view; cd ../view; mv a b'")
    crash(UNDO, ALL)
    assert.same({ a = "1\n" }, contents())
  end)

  it("cuts unsynced writes at a multiple of 512 bytes", function()
    local function fill(letter, count)
      return ("printf %%%ds | tr ' ' %s"):format(count, letter)
    end
    sh(("%s > grown; %s > changed; sync; %s >> grown; %s 1<> changed;"
      .. " echo 1 > small"):format(fill("o", 700), fill("o", 3000),
      fill("n", 2000), fill("n", 2000)))
    local loss = crash(CUT, 2)
    assert.same({ grown = ("o"):rep(700) .. ("n"):rep(836), small = "",
      changed = ("n"):rep(1024) .. ("o"):rep(1976) }, contents())
    assert.same({ { path = disk.dir .. "/changed", at = 1024 },
                  { path = disk.dir .. "/grown", at = 1536 } }, loss.cuts)
    assert.equal(976 + 1164 + 2, loss.bytes)
  end)

  it("loses a plain write that follows one with O_DSYNC", function()
    sh "printf 1 | dd of=a oflag=dsync status=none; printf 2 >> a"
    crash(LOSE)
    assert.same({ a = "1" }, contents())
  end)

  it("lets a signal interrupt a call that opens a FIFO", function()
    sh [[mkfifo fifo; timeout 20 /usr/bin/python3 -c "import os, signal
signal.signal(signal.SIGALRM, lambda *_: os._exit(0))
signal.setitimer(signal.ITIMER_REAL, 0.05, 0.05)
open('fifo', 'w')"]]
  end)
end)
