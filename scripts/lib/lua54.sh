# SPDX-License-Identifier: MIT
#
# Scripts and specs start Lua 5.4 as lua5.4. If it has another name on this
# host, this puts a link on the PATH. Source it in the root of the checkout.

for other_lua in lua lua-5.4 lua54; do
  if command -v lua5.4 > /dev/null; then
    break
  fi
  # The variable silences scripts/lua, which may be on the PATH.
  case $(RAFT_ASKS_VERSION=1 "$other_lua" -v 2> /dev/null) in
    "Lua 5.4"*)
      mkdir -p build/bin
      ln -sf "$(command -v "$other_lua")" build/bin/lua5.4
      PATH=$PWD/build/bin:$PATH
      ;;
  esac
done
