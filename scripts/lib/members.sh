# SPDX-License-Identifier: MIT
#
# Functions for scripts/demo and scripts/bench. "members_run FILE ARGUMENT..."
# runs scripts/FILE, a Lua program that starts members. The program gets a
# temporary directory as its first argument. When the calling script ends for
# any reason, members_end kills the processes named in the *.pid files of that
# directory, and removes the directory. The caller must set RAFT_BUILD, the
# build directory.

. scripts/lib/lua54.sh
LUA_PATH="lua/?.lua;lua/?/init.lua;scripts/lib/?.lua;;"
LUA_CPATH="$RAFT_BUILD/lua-5.4/?.so;;"
export RAFT_BUILD LUA_PATH LUA_CPATH
unset LUA_INIT LUA_PATH_5_4 LUA_CPATH_5_4 || true

members_end() {
  trap - EXIT
  if [ -n "${runner:-}" ]; then
    kill "$runner" 2> /dev/null || true
  fi
  for file in "$work"/*.pid "$work"/*/*.pid; do
    if [ -e "$file" ]; then
      kill -KILL "$(cat "$file")" 2> /dev/null || true
    fi
  done
  for name in $(ip netns list 2> /dev/null \
                | grep -o "^luaraft-${runner:-none}-[0-9a-z]*"); do
    ip netns del "$name"
  done
  rm -rf "$work"
}

members_run() {
  work=$(mktemp -d "${TMPDIR:-/tmp}/luaraft.XXXXXX")
  trap members_end EXIT
  trap 'exit 129' HUP
  trap 'exit 130' INT
  trap 'exit 143' TERM
  # Lua runs in the background, because a shell delays its traps until a
  # foreground command ends.
  file=$1
  shift
  lua5.4 "scripts/$file" "$work" "$@" &
  runner=$!
  wait "$runner"
}
