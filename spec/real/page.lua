-- SPDX-License-Identifier: MIT
--
-- page.lua - runs the commands of a page of the manual with real members, in a
-- directory of their own.

local Cluster = require "spec.real.cluster"
local workshop = require "spec.support.workshop"

local page = {}

-- A wrapper that runs luaraft in the checkout, where the manual's machine files
-- are. It is a script rather than a shell function, so that the pid of a
-- page's background job ("luaraft serve … &") is the member's pid.
--
-- Some pages store the leader's id in a shell variable, and would fail if the
-- leader then changed. For such a page, the wrapper gives the members longer
-- timeouts, so that a short stall causes no election.
local SHIM = [[
#!/bin/sh
dir=$PWD
cd "$CHECKOUT" || exit 1
for word in "$@"; do
  case $word in
    data/* | *.prom) set -- "$@" "$dir/$word" ;;
    *) set -- "$@" "$word" ;;
  esac
  shift
done
if [ $1 = serve ] && grep -q '^leader=' "$dir/page"; then
  set -- "$@" --timings '{"election_timeout":"2s"}' \
    --limits '{"sync_stall":"1h"}'
fi
case $1 in
  init | bootstrap | restore) ;;
  serve) echo $$ "$@" >> "$dir/served"; exec >> "$dir/log" 2>&1 ;;
  *) $LUA spec/real/await_served.lua "$dir/served" || exit 1 ;;
esac
[ $1 = propose ] || exec $LUA scripts/luaraft "$@"
# The next command may kill members.
$LUA scripts/luaraft "$@" && $LUA spec/real/await_served.lua "$dir/served"
]]

local RUN = [[
export CHECKOUT=$PWD LUA=%s
cd %s && chmod +x luaraft && : > served
PATH=$PWD:$PATH timeout 180 bash -m -e -o pipefail page < /dev/null > out 2>&1
code=$?
kill -KILL $(cut -d ' ' -f 1 served) 2> /dev/null
cat out
(exit $code)]]

--- Returns the shell blocks of a manual page. Their loopback addresses are
-- replaced with 'host', by default a random one, to avoid port conflicts.
function page.blocks(path, host)
  local file = assert(io.open(path, "rb"))
  local blocks = {}
  host = host or Cluster.host()
  for block in file:read "*a":gmatch "\n```sh\n(.-\n)```" do
    blocks[#blocks + 1] = block:gsub("127%.%d+%.%d+%.%d+", host)
  end
  file:close()
  assert(#blocks > 0, path)
  return blocks
end

--- Returns the shell blocks of a page that leaves the start of its members to
-- docs/deploy.md, joined, after the commands that start them there.
-- @param machine what the members serve, with any further flags of serve
function page.after_start(path, machine)
  local host = Cluster.host()
  local start = page.blocks("docs/deploy.md", host)[1]
    :match "^.-\nluaraft bootstrap[^\n]*\n"
  local before, after = start:match "^(.- serve )raft%.kv(.*)$"
  return before .. machine .. after .. table.concat(page.blocks(path, host))
end

--- Returns the whole first example of docs/deploy.md, which stores 3 apples,
-- followed by the blocks of the given pages.
function page.after_apples(...)
  local host = Cluster.host()
  local blocks = { page.blocks("docs/deploy.md", host)[1] }
  for _, path in ipairs { ... } do
    for _, block in ipairs(page.blocks(path, host)) do
      blocks[#blocks + 1] = block
    end
  end
  return blocks
end

--- Runs commands until one fails, and ends the members that they have started.
-- @return the exit code, and what the commands have printed
function page.run(commands)
  local dir = Cluster.folder()
  workshop.write(SHIM, dir .. "/luaraft")
  -- After each "luaraft serve … &", insert a wait until the wrapper script has
  -- written the member's pid to the file "served".
  workshop.write(commands:gsub("(luaraft serve [^&]* &)\n",
    '%1\nuntil grep -q "^$! " served; do sleep 0.01; done\n'), dir .. "/page")
  local code, out = Cluster.sh(RUN:format(Cluster.COMMAND:match "%S+", dir))
  Cluster.sh("rm -rf " .. dir)
  return code, out
end

return page
