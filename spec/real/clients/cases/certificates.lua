-- SPDX-License-Identifier: MIT
--
-- certificates.lua - the files from which list.lua composes TLS folders.

local raft = require "raft"
local rig = require "spec.real.clients.rig"
local web = require "spec.real.http.web"

local certificates = {}

-- Another PKI: the authority "root", and its intermediate "issuer". The file
-- "expired" is an earlier certificate of that intermediate.
local OPENSSL = [[
issue() { # FILE ISSUER EXTENSION
  openssl req -config /dev/null -x509 -newkey ed25519 -noenc -subj /CN=$1 \
    ${2:+-CA $2.crt -CAkey $2.key} -keyout $1.key -out $1.crt -addext $3
}
ca() { # AUTHORITY ARGUMENTS
  touch $1.db
  printf '%s\n' '[ca]' default_ca=a '[a]' database=$1.db copy_extensions=copy \
    rand_serial=yes policy=b '[b]' commonName=supplied > ca.cnf
  name=$1; shift
  openssl ca -config ca.cnf -md default -cert $name.crt -keyfile $name.key "$@"
}
authority='basicConstraints=critical,CA:true
  -addext keyUsage=keyCertSign,cRLSign'
uri=subjectAltName=URI:urn:luaraft:spec
stale='-gencrl -crl_lastupdate 200101000000Z -crl_nextupdate 200108000000Z'
issue root '' "$authority"
issue issuer root "$authority"
issue issuer-member issuer $uri:member:1
issue issuer-app issuer $uri:write:app
issue root-member root $uri:member:1
issue root-app root $uri:write:app
cat issuer.crt | tee -a issuer-member.crt >> issuer-app.crt
openssl req -config /dev/null -new -key issuer.key -subj /CN=issuer \
  -addext $authority > expired.csr
ca root -batch -notext -preserveDN -outdir . -in expired.csr \
  -startdate 200101000000Z -enddate 200108000000Z > expired.crt
# These certificates have the key of issuer-member. A "false" authority has the
# name and the key identifier of the true one.
leaf() { # FILE ISSUER ARGUMENTS
  file=$1 signer=$2; shift 2
  openssl req -config /dev/null -x509 -key issuer-member.key -subj /CN=leaf \
    ${signer:+-CA $signer.crt -CAkey $signer.key} -out $file.crt \
    -addext $uri:member:1 "$@"
}
key_id() {
  echo subjectKeyIdentifier=$(openssl x509 -in $1.crt -noout \
    -ext subjectKeyIdentifier | tail -1 | tr -d ' ')
}
issue false-root '' "$authority -subj /CN=root -addext $(key_id root)"
issue false-issuer false-root \
  "$authority -subj /CN=issuer -addext $(key_id issuer)"
issue sibling root "$authority"
for signer in issuer false-root false-issuer sibling new/ca issuer-app; do
  leaf $signer-leaf $signer
done
leaf self-signed ''
leaf for-clients issuer -addext extendedKeyUsage=clientAuth
openssl req -config /dev/null -new -key issuer-member.key -subj /CN=leaf \
  -addext $uri:member:1 > leaf.csr
ca issuer -batch -notext -preserveDN -outdir . -in leaf.csr \
  -startdate 200101000000Z -enddate 200108000000Z > expired-leaf.crt
rm root.db issuer.db
ca root -gencrl -crldays 7 > root-none.crl
ca issuer -gencrl -crldays 7 > issuer-none.crl
ca root -revoke issuer.crt
ca root -gencrl -crldays 7 > root-issuer.crl
ca issuer -revoke issuer-member.crt
ca issuer -gencrl -crldays 7 > issuer-member.crl
ca old/ca $stale > old/stale-none.crl
ca old/ca -revoke old/member-1.crt
ca old/ca $stale > old/stale-member.crl
]]

--- Makes all files in 'dir'. luaraft cert makes the authorities "old" and
-- "new", and "next", which is "old" for a restored cluster. A list is named
-- after its issuer and the last certificate that it revokes.
function certificates.make(dir)
  local old = dir .. "/old"
  assert(raft.cert.authority { tls = old, name = "spec" })
  assert(raft.cert.authority { tls = dir .. "/new", name = "spec" })
  assert(raft.cert.authority { tls = dir .. "/next", name = "next",
    from = old })
  assert(raft.cert.client { tls = old, name = "reader", role = "read" })
  for _, tls in ipairs { old, dir .. "/new", dir .. "/next" } do
    assert(raft.cert.member { tls = tls, id = 1 })
    assert(raft.cert.client { tls = tls, name = "app", role = "write" })
    assert(raft.cert.client { tls = tls, name = "intern", role = "write" })
    assert(raft.cert.revoke { tls = tls, name = "intern" })
    web.write(tls .. "/intern.crl", web.read(tls .. "/revoked.crl"))
    assert(raft.cert.revoke { tls = tls, name = 1 })
    web.write(tls .. "/member.crl", web.read(tls .. "/revoked.crl"))
  end
  rig.sh("(set -e; cd %s\n%s)", dir, OPENSSL)
end

--- Fills the directory 'path' as 'folder' of list.lua says.
function certificates.install(dir, folder, path)
  local function join(names, ending, file)
    os.remove(path .. file)
    if names then
      web.write(path .. file, (names:gsub("(%S+) ?", function (name)
        return web.read(dir .. "/" .. name .. ending)
      end)))
    end
  end
  raft.core.file_directory(path)
  join(folder.ca, ".crt", "/ca.crt")
  join(folder[1], ".crt", "/tls.crt")
  join(folder.key or folder[1], ".key", "/tls.key")
  join(folder.lists, ".crl", "/revoked.crl")
end

return certificates
