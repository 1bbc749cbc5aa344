-- SPDX-License-Identifier: MIT
--
-- Tests the host names that HTTP knows without --http-hosts. Each script has a
-- network and a file of hosts of its own.

local Cluster = require "spec.real.cluster"
local page = require "spec.real.page"
local web = require "spec.real.http.web"

local PRELUDE = [[
ip link set lo up
export PATH="$PWD/scripts:$PATH"
export RAFT_BUILD="$(realpath "${RAFT_BUILD:-build/gcc}")"
cd "$1"
echo 127.0.0.1 raft.example moved.example > hosts
mount --bind hosts /etc/hosts
await() { until "$@" > /dev/null 2>&1; do kill -0 $!; sleep 0.1; done; }
ask() { curl -qsf --noproxy '*' -o /dev/null -w '%{http_code} ' "$@"; }
write() {
  ask 127.0.0.1:7100/propose -H "Host: $1:7100" -d '["set","x",1]' \
    -H 'Content-Type: application/json'
}
]]

describe("HTTP knows #once", function ()
  if Cluster.sh "unshare -rmnpf --mount-proc true" ~= 0 then
    pending "needs namespaces"
    return
  end

  local function expect(wanted, script)
    local dir = Cluster.folder()
    finally(function () Cluster.sh("rm -rf " .. dir) end)
    local _, out = Cluster.sh(("timeout -s KILL 120 unshare -rmnp --mount-proc"
      .. " --kill-child sh -e %s %s 2> %s/log"):format(
      web.write(dir .. "/script", PRELUDE .. script), dir, dir))
    assert.equal(wanted, out, web.read(dir .. "/log"))
  end

  it("the name in the command of docs/reference/spares.md", function ()
    local command = page.blocks "docs/reference/spares.md"[1]
    expect("200 421 ", "IP=127.0.0.1\n" .. command:sub(1, -2) .. [[ --create &
      await write localhost
      write raft.example
      write moved.example]])
  end)

  it("--advertise before the move, beside the longest lists", function ()
    local join = {}
    for i = 1, 64 do
      join[i] = ("a"):rep(123) .. (i + 10) .. ":1"
    end
    expect("200 200 ", ([[
      luaraft init --id 1 --dir d --members 1=127.0.0.1:1,2=127.0.0.1:2 >&2
      luaraft serve raft.kv --dir d --listen 127.0.0.1:7100 --join %s \
        --advertise moved.example:7100 --http-hosts %s,raft.example &
      await ask 127.0.0.1:7100/status
      ask moved.example:7100/status
      ask raft.example:7100/status]]):format(table.concat(join, ","),
      ("a"):rep(2034)))
  end)

  it("a name of --join beside an IPv6 address", function ()
    expect("200 ", [[
      luaraft init --id 1 --dir d --members 1=127.0.0.1:7100 >&2
      luaraft serve raft.kv --dir d --join '[::1]:1,Raft.Example.:7100' &
      await write localhost
      write raft.example]])
  end)

  it("a name that an operator gives the running member", function ()
    expect("200 200 ", [[
      luaraft init --id 1 --dir d --members 1=raft.example:7100 >&2
      luaraft serve raft.kv --dir d --listen 127.0.0.1:7100 &
      await write localhost
      luaraft members --dir d --voters 1=moved.example:7100 >&2
      write moved.example
      write raft.example]])
  end)
end)
