-- SPDX-License-Identifier: MIT
--
-- Runs the commands of docs/reference/kubernetes.md with processes as pods, and
-- those of docs/deploy/compose. Each runs in namespaces of its own.

local Cluster = require "spec.real.cluster"
local web = require "spec.real.http.web"

-- 'voters IDS' waits for exactly these voters, and prints the value of x.
local PRELUDE = [[
root=$PWD; cd "$(dirname "$0")"
export RAFT_BUILD=$(cd $root; realpath ${RAFT_BUILD:-build/gcc}) RAFT_LUA=%s
export PATH=$root/scripts:$PATH; unset LUA_PATH LUA_CPATH
arguments='%s' files='%s' ready='%s' live='%s' uris='%s'
. $root/spec/real/http/pods.sh
to="--to luaraft-1:7101 --tls tls/client-operator.crt --timeout 30s"
voters() {
  until luaraft members $to | awk '/ voter/ { print $1 }' | xargs | grep -x "$*"
  do sleep 0.2; done
  for n in $(seq $replicas); do probe luaraft-$n "$ready"; done
  echo "== $*: $(luaraft query $to '["get","x"]')"
}
]]

-- 'without_peers DOMAIN ID ID ID' starts a cluster as the manifests of 1.10
-- without --peers did, with a certificate for each id, and sets x.
local WITHOUT_PEERS = [[
without_peers() {
  local domain=$1 members= n
  shift
  luaraft cert authority
  luaraft cert client operator --role admin
  for n in 1 2 3; do
    luaraft cert member ${!n} --host $prefix$n$domain
    members+=,${!n}=$prefix$n$domain:7101
  done
  for n in 1 2 3; do
    mkdir volume-$n
    luaraft init --id ${!n} --dir volume-$n/member --members ${members#,}
  done
  install -D -t secret tls/ca.crt tls/member-*
  arguments="serve raft.kv --dir=/data/member --listen=[::]:7101 --tls=/tls \
    --forward --http=[::]:8080" start_pods
  luaraft propose $to '["set","x",1]'
  voters "$@"
}
]]

-- These members are on different hosts, so a follower redirects to the same
-- HTTP port on the leader's host.
local REDIRECT = [[
luaraft cert client reader --role read
until for n in 1 2 3; do
  curl -isk --noproxy '*' --cert tls/client-reader.crt \
    --key tls/client-reader.key --json '["size"]' \
    https://luaraft-$n.luaraft-members.default.svc:8080/query
done | grep '^Location: https://luaraft-.*:8080/query'; do sleep 0.2; done
]]

describe("the deployment with --peers: #once", function ()
  if Cluster.sh "unshare -rmnpf --mount-proc ip link" ~= 0 then
    pending "needs ip, and namespaces"
    return
  end

  local given, blocks

  setup(function ()
    given, blocks = web.python "kustomize", {}
    for block in web.read "docs/reference/kubernetes.md"
      :gmatch "\n```sh\n(.-\n)```" do
      blocks[#blocks + 1] = block
    end
    blocks[3] = blocks[2] .. blocks[3] -- the bootstrap, and the first client
    table.remove(blocks, 2)
  end)

  -- Returns the lines that begin with "== ".
  local function run(commands)
    local dir = Cluster.folder()
    finally(function () Cluster.sh("rm -rf " .. dir) end)
    local script = PRELUDE:format(
      rawget(_G, "jit") and "jit" or _VERSION:match "%d.%d",
      given.arguments:gsub("=1min", "=5s"), given.files, given.ready,
      given.live, given.uris) .. commands
    web.write(dir .. "/log", "")
    local code, out = Cluster.sh("timeout -s KILL 240 unshare -rmnp"
      .. " --mount-proc --kill-child bash -e "
      .. web.write(dir .. "/script", script))
    assert.equal(0, code, out .. web.read(dir .. "/log"))
    local lines = {}
    for line in out:gmatch "== ([^\n]*)" do
      lines[#lines + 1] = line
    end
    return lines
  end

  -- Returns the script of the service "setup", for the members' TLS directory.
  local function compose_setup(tls)
    return "(" .. given.setup:gsub("/etc/luaraft/tls", tls)
      :gsub("/setup/client", "client") .. ")\n"
  end

  -- scripts/platforms/kubernetes runs blocks[6], the evictions.
  it("pods replace a volume, and scale #long", function ()
    assert.same({ "1 2 3: 1", "1 2 4: 1", "1 2 4 5 6: 1", "1 2 4: 1" },
      run(blocks[1] .. blocks[2] .. "voters 1 2 3\n" .. blocks[3]
        .. "voters 1 2 4\n" .. blocks[4] .. "voters 1 2 4 5 6\n" .. blocks[5]
        .. "voters 1 2 4\n"))
  end)

  it("pods restore a backup, and recover #long", function ()
    assert.same({ "1 2 3: 2", "1 2 3: 1", "1 4 5: 1" },
      run(blocks[1] .. blocks[2] .. [[
        luaraft backup $to kv.backup
        luaraft propose $to '["set","x",2]'
        voters 1 2 3
      ]] .. blocks[7] .. blocks[8] .. blocks[10] .. [[
        voters 1 2 3
        kubectl delete pvc/data-luaraft-2 pvc/data-luaraft-3
        probe luaraft-2 "$live"
      ]] .. blocks[7] .. blocks[9] .. blocks[10] .. "voters 1 4 5\n"))
  end)

  it("pods accept a secret like cert-manager's", function ()
    assert.same({ "1 2 3: 1" }, run([[
      luaraft cert authority
      openssl req -config /dev/null -x509 -CA tls/ca.crt -CAkey tls/ca.key \
        -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj / \
        -addext subjectAltName=critical,$uris \
        -addext keyUsage=critical,digitalSignature \
        -addext extendedKeyUsage=serverAuth,clientAuth \
        -keyout tls.key -out tls.crt
      files="tls/ca.crt tls.crt tls.key"
      kubectl apply -k .
      ]] .. blocks[2] .. "voters 1 2 3\n"))
  end)

  it("pods take over the volumes of members without --peers #long", function ()
    local step = [[
      hosts=$(printf %s, luaraft{,.default{,.svc{,.cluster.local}}})localhost
      luaraft cert member 100 --any-id --host $hosts
      kubectl delete --cascade=foreground statefulset/luaraft secret/luaraft-tls
      kubectl apply -k .
    ]]
    -- The third host has once lost its volume, so it has the id 4.
    assert.same({ "1 2 4: 1", "1 2 4: 1", "1 4 5: 1" }, run(WITHOUT_PEERS
      .. "without_peers .luaraft-members.default.svc 1 2 4\n" .. REDIRECT .. [[
        openssl rand -hex 24 > token
        files="${files//member-1/member-100} token"
        arguments+=" --http-token-file=/tls/token"
      ]] .. step .. [[
        voters 1 2 4
        for name in luaraft{,.default{,.svc{,.cluster.local}}}; do
          curl -fsS --noproxy '*' --cacert tls/ca.crt -u ":$(cat token)" \
            --connect-to ::luaraft-1: https://$name:7101/metrics > metrics
          grep ^raft_term metrics
        done
        kubectl delete pvc/data-luaraft-2
        voters 1 4 5
      ]]))
  end)

  it("Compose takes over the volumes of members without --peers #long",
    function ()
      local member = given.member:gsub("%${[%u_]+:%-(.-)}", "%1")
        :gsub(" /data", "=/data"):gsub(" /etc/luaraft/tls", "=/tls")
        :gsub("0%.0%.0%.0", "[::]")
      assert.same({ "1 2 3: 1", "1 2 3: 1", "1 2 4: 1" },
        run(WITHOUT_PEERS .. "arguments='" .. member .. "'\n" .. [[
          prefix=member
          without_peers "" 1 2 3
          stop_pods 1 2 3
          rm -r tls secret
          mkdir secret client
        ]] .. compose_setup "secret" .. [[
          to="--to member1:7101 --tls client --timeout 30s"
          start_pods
          voters 1 2 3
          stop_pods 3
          rm -r volume-3
          start_pods
          voters 1 2 4
        ]]))
    end)

  it("Compose's setup makes and renews certificates", function ()
    local setup = compose_setup "members"
    assert.same({ "ca.crt member-1.crt member-1.key",
      "ca.crt client-operator.crt client-operator.key revoked.crl", "renewed" },
      run("mkdir members client new; touch new/ca.key\n" .. setup .. [[
        echo == $(ls members)
        cp -R members before
        luaraft cert revoke operator
      ]] .. setup .. [[
        echo == $(ls client)
        cmp before/member-1.key members/member-1.key
        cmp -s before/member-1.crt members/member-1.crt || echo == renewed
      ]]))
  end)
end)
