-- SPDX-License-Identifier: MIT
--
-- Runs the commands of docs/reference/kubernetes.md with processes as pods, and
-- the setup of docs/deploy/compose. Each runs in namespaces of its own.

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

  it("Compose's setup makes and renews certificates", function ()
    local setup = "(" .. given.setup:gsub("/etc/luaraft/tls", "members")
      :gsub("/setup/client", "client") .. ")\n"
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
