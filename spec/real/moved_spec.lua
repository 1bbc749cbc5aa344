-- SPDX-License-Identifier: MIT
--
-- All members of a cluster get new addresses at the same time.

local Cluster = require "spec.real.cluster"

local LUA = rawget(_G, "jit") and "luajit" or "lua" .. _VERSION:match "%d.%d"

local MOVE = [[
  luaraft="%s scripts/luaraft" dir=%s old=%s new=%s
  members() { echo "1=$1:7101,2=$1:7102,3=$1:7103"; }
  serve() {
    pids=
    for id in 1 2 3; do
      $luaraft serve raft.kv --dir $dir/$id "$@" 2> $dir/log & pids="$pids $!"
    done
  }
  to() { echo "$1:7101,$1:7102,$1:7103"; }
  # Adds 1, and waits until every member has applied that.
  add() {
    $luaraft propose --to $(to $1) --timeout 60s '["add","x",1]'
    for id in 1 2 3; do
      $luaraft query --to $1:710$id --timeout 60s --read follower \
        '["get","x"]' > /dev/null
    done
  }
  for id in 1 2 3; do
    $luaraft init --id $id --dir $dir/$id --members $(members $old) > /dev/null
  done
  serve
  add $old
  kill $pids; wait $pids

  serve --addresses $(members $new)
  add $new
  leader=$($luaraft members --dir $dir/1 |
    sed -n 's/^\([0-9]*\) .*leader$/\1/p')
  $luaraft members --dir $dir/$leader --voters $(members $new) > /dev/null
  echo "stored $?"
  add $new
  kill $pids; wait $pids

  serve
  add $new
  kill $pids; wait $pids]]

describe("a cluster that moves to other addresses #once", function ()
  it("connects again, and stores the addresses", function ()
    local dir = Cluster.folder()
    finally(function () Cluster.sh("rm -r " .. dir) end)
    local code, out = Cluster.sh(MOVE:format(LUA, dir, Cluster.host(),
      Cluster.host()))
    assert.same({ 0, "1\n2\nstored 0\n3\n4\n" }, { code, out })
  end)
end)
