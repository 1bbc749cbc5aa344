-- SPDX-License-Identifier: MIT
--
-- The rules that all commands share: for the files that they write, and for the
-- data directories that they make.

local Cluster = require "spec.real.cluster"
local raft = require "raft"

describe("commands #long", function ()
  local cluster

  lazy_setup(function ()
    cluster = Cluster.new { steady = true, member = { machine = "raft.kv" } }
    cluster:start_all()
    cluster:ready()
    assert(cluster:client {}:propose { "set", "password", "swordfish" })
  end)

  lazy_teardown(function ()
    cluster:close()
  end)

  -- Runs shell code in a new directory, and returns its output. The code must
  -- succeed. It has the command luaraft, and the first member's address in $to.
  local function sh(code)
    local status, out = Cluster.sh(([[
      set -e; umask 022; root=$PWD; to=%s; top=%s
      luaraft() { "$root/scripts/luaraft" "$@"; }
      refused() { if luaraft "$@" 2>&1; then exit 1; fi; }
      RAFT_BUILD=$(cd "$RAFT_BUILD" && pwd); export RAFT_LUA=%s
      cd "$(mktemp -d "$top/XXXXXX")"; mkdir tmp; export TMPDIR=$PWD/tmp
      %s
      rmdir tmp]]):format(cluster.addresses[1], cluster.dir,
      rawget(_G, "jit") and "jit" or _VERSION:match "%d.%d", code))
    assert.equal(0, status, out)
    return out
  end

  it("send a backup through pipes, and leave no file", function ()
    assert.equal("d\ntmp\n", sh [[
      luaraft backup --to $to - 2> /dev/null |
        luaraft restore - --id 1 --dir d --members 1=$to > /dev/null 2>&1
      grep -rq swordfish d; ls]])
    sh [[
      ln -s /proc/self/fd/1 stdout; mkfifo fifo
      luaraft backup --to $to stdout > got 2> json
      test -L stdout; grep -q checksum json; luaraft backup --verify got
      luaraft backup --to $to fifo & luaraft backup --verify fifo; wait $!
      test -p fifo
      luaraft backup --to $to - | true]]
    assert.matches("restore: -: expected", sh [[
      luaraft backup --to $to saved > /dev/null
      head -c -9 saved | refused restore - --id 1 --dir d --members 1=$to
      test ! -e d]], 1, true)
  end)

  it("follow links, also to a file that is still missing", function ()
    sh [[
      mkdir far; ln -s far/next link; ln -s saved far/next; ln -s far/m metrics
      luaraft backup --to $to link; luaraft metrics --to $to --file metrics
      test -L link; test -L far/next; test -L metrics; grep -q raft_ far/m
      luaraft backup --verify far/saved]]
    sh [[
      luaraft cert authority --tls t; luaraft cert member 1 --tls t
      mv t/member-1.crt kept; cp kept old; ln -s ../kept t/member-1.crt
      luaraft cert member 1 --tls t --renew
      test -L t/member-1.crt; if cmp kept old; then exit 1; fi]]
  end)

  it("write nothing but the file to stdout, if its name is -", function ()
    local firsts = sh [[
      echo 'local raft = require "raft"; print "noise"; return raft.scenario {
        workload = raft.workload.register {}, duration = "100ms" }' > s.lua
      for option in --record --history --view; do
        luaraft sim s.lua --seed 1 $option - > out 2> err
        grep -q noise err; if grep -q ^noise out; then exit 1; fi
        head -n 1 out | cut -c 1-2
      done
      luaraft metrics --to $to --file - > out; head -c 2 out; test ! -e ./-]]
    assert.matches('^[%l-]+\n{"\n<!\n# $', firsts)
  end)

  it("make a data directory in a new volume, and only there", function ()
    sh [[
      luaraft backup --to $to saved
      mkdir -p empty a/lost+found b/lost+found c/lost+found used/mine
      luaraft restore saved --id 1 --dir empty --members 1=$to
      luaraft restore saved --id 1 --dir a --members 1=$to
      luaraft init --id 1 --dir b --members 1=$to
      luaraft join --id 9 --dir c --to $to
      luaraft wal --dir a verify; test -d a/lost+found
      refused restore saved --id 1 --dir used --members 1=$to
      refused init --id 1 --dir used --members 1=$to
      test "$(ls used)" = mine
      mkdir locked
      if flock locked "$root/scripts/luaraft" restore saved --id 1 \
        --dir locked --members 1=$to; then exit 1; fi
      rmdir locked]]
  end)

  it("keep the state from other users", function ()
    assert.equal("", sh [[
      luaraft backup --to $to saved > /dev/null
      luaraft restore saved --id 1 --dir new/a --members 1=$to > /dev/null 2>&1
      luaraft init --id 1 --dir new/b/ --members 1=$to > /dev/null
      find saved new/* -perm /077; find new -maxdepth 0 ! -perm 755]])
    assert.same({ 0, "" }, { Cluster.sh(("find %s -perm /077 ! -name '*.log'")
      :format(cluster:dir_of(1))) })
  end)

  it("take no other member's directory for a repeated join", function ()
    local leader = cluster:leader()
    local voter = leader % 3 + 1
    sh(([[
      join="join --to $to --learner --admin %s"
      luaraft join --id 9 --dir d --to $to
      refused $join --id 8 --dir d --listen ${to%%:*}:8
      refused $join --id %d --dir %s --listen %s]]):format(
      cluster:dir_of(leader), voter, cluster:dir_of(voter),
      cluster.addresses[voter]))
  end)

  it("repeat a join that failed, or whose outcome is unknown", function ()
    local leader = cluster:leader()
    local out = sh(([[
      join="join --id 4 --dir d --to $to --learner --listen ${to%%:*}:7 --admin"
      refused $join %s; luaraft $join %s; luaraft $join %s
      refused ${join%%:7*}:8 --admin %s
      luaraft init --id 4 --dir other --members 4=$to
      refused join --id 4 --dir other --to $to --learner --listen ${to%%:*}:7 \
        --admin %s]]):format(cluster:dir_of(leader % 3 + 1),
      cluster:dir_of(leader), cluster:dir_of(leader), cluster:dir_of(leader),
      cluster:dir_of(leader)))
    assert.matches("not_leader", out, 1, true)
    local _, now = assert(raft.admin(cluster:dir_of(leader)):members())
    assert.same({ 4, 4, true },
      { #now.members, now.members[4].id, now.members[4].learner })
  end)
end)
