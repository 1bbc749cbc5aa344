-- SPDX-License-Identifier: MIT
--
-- Runs the commands shown in docs/reference/http.md and
-- docs/reference/kubernetes.md.

local Cluster = require "spec.real.cluster"
local web = require "spec.real.http.web"

-- This prelude repeats each curl call until it succeeds. A call can fail for
-- two reasons: on a busy computer the leader may change, and idempotency keys
-- are refused until the last member has started. curl's own --retry would wait
-- at least a second between attempts.
local PRELUDE = [[
set -e
trap 'kill -KILL $(jobs -p); wait' EXIT
export PATH=$PWD:$PATH no_proxy='*'
chmod +x luaraft
curl() {
  until command curl -fs "$@" --retry 0; do sleep 0.05; done
}
kubectl() {
  if [ $1 = exec ]; then shift 5; "$@"; fi
}
]]

local PODS = [[
for id in 1 2 3; do %s; luaraft %s --http 0.0.0.0:8080 & done
for id in 1 2 3; do for url in %s; do
  curl -fk --retry-connrefused "$url"
done; done
curl --cacert tls/ca.crt --connect-to ::0.0.0.0: -u ":$(cat secret/token)" \
  https://luaraft.default.svc:7101/metrics | grep ^raft_term
luaraft cert client reader --role read
for id in 1 2 3; do
  curl -k --cert tls/client-reader.crt --key tls/client-reader.key -f \
    --retry-connrefused -i --json '["size"]' https://0.0.0.0:8080/query
done
]]

local function commands_of(page)
  local blocks = {}
  for block in web.read(page):gmatch "\n```sh\n(.-\n)```" do
    blocks[#blocks + 1] = block
  end
  return table.concat(blocks)
end

-- Runs shell commands in a new directory. @return what they printed
local function run(commands)
  local dir, _, root = Cluster.folder(), web.run { "pwd" }
  finally(function ()
    Cluster.sh("rm -rf " .. dir)
  end)
  local function absolute(paths)
    return (paths:gsub("[^;]+", function (path)
      return path:find "^/" and path or root .. "/" .. path
    end))
  end
  web.write(dir .. "/luaraft", ("#!/bin/sh\nexport LUA_PATH='%s' LUA_CPATH='%s'"
    .. "\nexec %s '%s/scripts/luaraft' \"$@\"\n"):format(
    absolute(package.path), absolute(package.cpath),
    Cluster.COMMAND:match "%S+", root))
  web.write(dir .. "/page", PRELUDE .. commands)
  local ok, text = web.run { "-C", dir, "timeout", "120", "bash", "page" }
  assert.is_true(ok, text)
  return text
end

describe("the commands of #once", function ()
  it("docs/reference/http.md print what it says", function ()
    local text = run((commands_of "docs/reference/http.md":gsub("127[%d.]+",
      Cluster.host())))
    assert.matches('"result":3}.*"result":4}.*"result":4}.*"result":6}.*'
      .. '"result":true}.*"result":0}.*raft_term', text)
  end)

  it("the Kubernetes page make members that pass their probes", function ()
    local pod = web.python "manifest"
    local net = Cluster.host():match "^.*%."
    local commands = commands_of "docs/reference/kubernetes.md"
      .. PODS:format(pod.wait, pod.arguments, pod.probes)
    local text = run((commands:gsub("luaraft%-([$%w]+)%.$domain", net .. "%1")
      :gsub("0%.0%.0%.0", net .. "$id"):gsub("/data/", "data-$id/")
      :gsub("=/tls", "=secret"):gsub("lua5.4 /usr/local/bin/", "")))
    assert.equal(9, select(2, text:gsub('{"healthy":true[,}]', "")))
    -- These members are on different hosts, so a follower redirects to the same
    -- HTTP port on the leader's host.
    assert.matches("Location: https://[%d.]+:8080/query", text)
  end)
end)
