-- SPDX-License-Identifier: MIT
--
-- Runs the commands shown in docs/reference/http.md and
-- docs/reference/kubernetes-by-hand.md.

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
sleep() { command sleep 0.05; }
kubectl() {
  if [ $1 = exec ]; then
    local pod=${2#luaraft-}
    shift 5
    "${@//VOLUME/data-$pod}"
  fi
}
]]

local PODS = [[
start_pod() { %s; exec luaraft %s --http 0.0.0.0:8080; }
for id in 1 2 3; do start_pod & pod_3=$!; done
for id in 1 2 3; do for url in %s; do
  curl -fk --retry-connrefused "$url"
done; done
for name in luaraft{,.default{,.svc{,.cluster.local}}}; do
  openssl verify -CAfile tls/ca.crt -verify_hostname $name tls/member-$id.crt
  curl --cacert tls/ca.crt --connect-to ::0.0.0.0: -u ":$(cat secret/token)" \
    https://$name:7101/metrics | grep ^raft_term
done
luaraft cert client reader --role read
for id in 1 2 3; do
  curl -k --cert tls/client-reader.crt --key tls/client-reader.key -f \
    --retry-connrefused -i --json '["size"]' https://0.0.0.0:8080/query
done
rm tls/client-reader.*
]]

local LOSE_VOLUME = [[
kill $pod_3; wait $pod_3 || true
rm -r data-3
id=1; curl -k "https://0.0.0.0:7101/health?linear" > /dev/null
id=3; start_pod &
]]

local READ_AT_NEW_MEMBER = [[
$admin
echo "x is $(luaraft query --to 0.0.0.0:7101 --tls tls '["get","x"]')"
]]

local function blocks_of(page)
  local blocks = {}
  for block in web.read(page):gmatch "\n```sh\n(.-\n)```" do
    blocks[#blocks + 1] = block
  end
  return blocks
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
    local commands = table.concat(blocks_of "docs/reference/http.md")
    local text = run((commands:gsub("127[%d.]+", Cluster.host())))
    assert.matches('"result":3}.*"result":4}.*"result":4}.*"result":6}.*'
      .. '"result":true}.*"result":0}.*raft_term', text)
  end)

  it("the Kubernetes page start, use and replace members", function ()
    local pod = web.python "manifest"
    local net = Cluster.host():match "^.*%."
    local blocks = blocks_of "docs/reference/kubernetes-by-hand.md"
    -- With these timings, a busy computer causes no election amid the steps.
    local arguments = pod.arguments
      .. [[ --timings '{"election_timeout":"1s","check_quorum":"1h"}']]
    table.insert(blocks, 3, (PODS:format(pod.wait, arguments, pod.probes)
      :gsub("/data/", "data-$id/")))
    table.insert(blocks, 5, LOSE_VOLUME)
    local commands = table.concat(blocks) .. READ_AT_NEW_MEMBER
    local text = run((commands:gsub("luaraft%-([$%w]+)%.$domain", net .. "%1")
      :gsub("0%.0%.0%.0", net .. "$id"):gsub("/data/", "VOLUME/")
      :gsub("localhost:7101", net .. "1:7101")
      :gsub("luaraft:7101", net .. "1:7101")
      :gsub("([= ])/tls", "%1secret"):gsub("lua5.4 /usr/local/bin/", "")))
    assert.equal(1, select(2, text:gsub("waiting for data%-./initialised", "")))
    assert.matches("\n4 +[%d.]+3:7101 +voter.*x is 1", text)
    assert.equal(9, select(2, text:gsub('{"healthy":true[,}]', "")))
    -- These members are on different hosts, so a follower redirects to the same
    -- HTTP port on the leader's host.
    assert.matches("Location: https://[%d.]+:8080/query", text)
  end)
end)
