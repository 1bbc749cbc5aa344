-- SPDX-License-Identifier: MIT
--
-- The client for JavaScript reads chains and revocation lists itself. These
-- are the corners of that code; cases/list.lua has the usual folders.

local Cluster = require "spec.real.cluster"
local certificates = require "spec.real.clients.cases.certificates"
local rig = require "spec.real.clients.rig"

-- "twin" has the name of "issuer" and an RSA key. Its list, signed with PSS,
-- has the serial numbers of both their members.
local FILES = [[
openssl req -config /dev/null -x509 -newkey rsa:2048 -noenc -subj /CN=issuer \
  -CA root.crt -CAkey root.key -keyout twin.key -out twin.crt \
  -addext basicConstraints=critical,CA:true
openssl req -config /dev/null -x509 -key issuer-member.key -subj /CN=member \
  -CA twin.crt -CAkey twin.key -out twin-member.crt \
  -addext subjectAltName=URI:urn:luaraft:spec:member:1
twin='openssl ca -config ca.cnf -md sha384 -cert twin.crt -keyfile twin.key'
$twin -revoke twin-member.crt
$twin -revoke issuer-member.crt
$twin -gencrl -crldays 7 -sigopt rsa_padding_mode:pss > twin.crl
head -3 root-issuer.crl > cut.crl
openssl ca -config ca.cnf -md default -cert root.crt -keyfile root.key -batch \
  -notext -preserveDN -outdir . -in expired.csr \
  -startdate 29990101000000Z -enddate 29990108000000Z > future.crt
openssl x509 -in issuer-member.crt > leaf.crt
]]

local CASES = {
  pss = { "denied", sends = "twin-member.crt twin.crt", lists = "twin" },
  rsa = { "trusted", sends = "twin-member.crt twin.crt", lists = "root-none" },
  other_signature = { "trusted", lists = "twin" },
  root_on_bun = { "trusted" },
  cut_list = { "denied", lists = "cut" },
  future_authority = { "denied", ca = "future" },
  revoked_behind_expired = { "denied", lists = "root-issuer",
    sends = "leaf.crt expired.crt issuer.crt" },
}

describe("the client for JavaScript #once", function ()
  it("judges unusual chains and revocation lists", function ()
    local dir, folders, expected, got = Cluster.folder(), {}, {}, {}
    finally(function ()
      rig.sh("rm -r %s", dir)
    end)
    certificates.make(dir)
    rig.sh("(set -e; cd %s\n%s)", dir, FILES)
    for name, case in pairs(CASES) do
      local path = dir .. "/" .. name
      certificates.install(dir,
        { "root-app", ca = case.ca or "root", lists = case.lists }, path)
      rig.sh("(cd %s; cat %s > %s/member.crt; cp issuer-member.key %s)", dir,
        case.sends or "issuer-member.crt", name, name .. "/member.key")
      folders[#folders + 1], expected[path] = path, case[1]
    end
    local code, out = Cluster.sh(("timeout 60 %s %s %s"):format(
      os.getenv "SPEC_NODE" or "node",
      "spec/real/clients/javascript/chains.mjs", table.concat(folders, " ")))
    assert(code == 0, out)
    for line in out:gmatch "[^\n]+" do
      got[table.remove(folders, 1)] = line
    end
    assert.same(expected, got)
  end)
end)
