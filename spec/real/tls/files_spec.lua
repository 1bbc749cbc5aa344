-- SPDX-License-Identifier: MIT
--
-- Tests creating certificate folders, the errors for invalid files in them, and
-- replacing those files while a member runs.

local Site = require "spec.real.tls.site"
local command_line = require "spec.support.command_line"
local raft = require "raft"

local read, write = Site.read, Site.write

describe("certificates", function ()
  local site

  before_each(function () site = Site.new(2) end)
  after_each(function () site:close() end)

  local function cert(line)
    local words = { "cert" }
    for word in (line .. " --tls " .. site.tls):gmatch "%S+" do
      words[#words + 1] = word
    end
    local code, out, err = command_line.run(words)
    return code .. " " .. out .. err
  end

  -- Replaces the CA with a root CA and an intermediate CA, both made by
  -- openssl.
  local function intermediate()
    local code, out = site:sh("openssl req -x509 -noenc -newkey ed25519"
      .. " -subj /CN=root -keyout ca.key -out ca.crt")
    assert.equal(0, code, out)
    return site:openssl("middle", { "basicConstraints=CA:TRUE" })
  end

  it("have private keys that are never overwritten", function ()
    assert.matches("^0 ", cert "member 3 --host a.example,::1 --host 10.0.0.1")
    local _, keys = site:sh "cat *.key"
    for _, line in ipairs { "authority", "member 3", "client read --role read" }
    do
      assert.matches("^1 .*%.key exists and is never overwritten", cert(line))
    end
    assert.matches("^0 ", cert "member 3 --renew")
    assert.same({ 0, keys }, { site:sh "cat *.key" })
    assert.same({ 0, "600\n" }, { site:sh "stat -c %a *.key | sort -u" })
    assert.matches("URI:urn:luaraft:spec:member:3, DNS:a.example, IP Address:"
      .. "0:0:0:0:0:0:0:1, IP Address:10.0.0.1", select(2,
      site:sh "openssl x509 -in member-3.crt -noout -text"), 1, true)
  end)

  it("are not made from wrong arguments", function ()
    for line, expected in pairs {
      ["client ../x --role read"] = "^2 .*expected a letter",
      ["client member-1 --role read"] = "^2 .*not that of a member",
      ["client x"] = "^2 .*expected either %-%-role",
      ["client x --role root"] = "^2 .*backup",
      ["member 3 --host a.example:7101"] = "^2 .*without a port",
      ["member 3 --valid 0s"] = "^2 .*from 1s",
      ["member 3 --renew"] = "^1 .*member%-3.crt: No such file",
      ["revoke nobody"] = "^1 .*for client%-nobody .* got none",
    } do
      assert.matches(expected, cert(line))
    end
  end)

  it("stay revoked, and a revoked key is not renewed", function ()
    assert.matches('^0 .*"revoked":1', cert "revoke 2")
    assert.matches('^0 .*"revoked":1', cert "revoke read")
    assert.matches("^1 .*was revoked", cert "member 2 --renew")
    local _, out = site:sh("openssl verify -CAfile ca.crt -CRLfile revoked.crl"
      .. " -crl_check member-1.crt member-2.crt client-read.crt")
    assert.matches("member-1.crt: OK", out, 1, true)
    assert.equal(2, (select(2, out:gsub("certificate revoked", ""))))
  end)

  it("are not revoked by two commands at a time", function ()
    write(site.tls .. "/revoked.crl.lock", "")
    assert.matches("^1 .*revoked.crl.lock exists", cert "revoke read")
  end)

  it("stay revoked if the list disappears", function ()
    local reader = site:bundle("reader", site:crt "read")
    assert(raft.cert.revoke { tls = site.tls, name = "read" })
    assert(site:start(1))
    assert(os.remove(site.tls .. "/revoked.crl"))
    assert.equal("denied", (select(3, site:ask(reader, "status"))))
  end)

  it("are revoked with their intermediate authority", function ()
    local middle = read(intermediate())
    local crt = site:openssl("x",
      { "subjectAltName=URI:urn:luaraft:spec:read:x" }, "middle")
    write(crt, read(crt) .. middle)
    write(site.tls .. "/index", "")
    write(site.tls .. "/config", "[x]\ndatabase=index\ndefault_md=default\n")
    local ca = "openssl ca -config config -name x -cert ca.crt -keyfile ca.key"
    local code, out = site:sh(ca .. " -revoke middle.crt && " .. ca
      .. " -gencrl -crldays 1 -out revoked.crl")
    assert.equal(0, code, out)
    assert.matches("whose CA was revoked",
      (select(2, site:ask(crt, "status"))))
  end)

  it("are revoked by a list in DER format, if its signature holds", function ()
    assert(raft.cert.revoke { tls = site.tls, name = "read" })
    assert.equal(0, (site:sh "openssl crl -in revoked.crl -outform DER -out d"))
    local function answer(list)
      write(site.tls .. "/revoked.crl", list)
      return (select(2, site:ask(site:crt "read", "status")))
    end
    local list = read(site.tls .. "/d")
    assert.matches("was revoked", answer(list))
    assert.matches("a CA in ca.crt has signed",
      answer(list:sub(1, -2) .. string.char(255 - list:byte(-1))))
  end)

  it("that do not fit give one line with file and subject", function ()
    local function refused(crt, expected, file, text)
      local dir = site:bundle("bad", crt)
      if file then
        write(dir .. "/" .. file, text or "")
      end
      if file and not text then
        os.remove(dir .. "/" .. file)
      end
      local _, message, code = site:start(1, { tls = dir })
      assert.equal("denied", code, expected)
      assert.matches("^[^\n]*/bad/" .. expected .. "[^\n]*$", message)
    end
    local own, ours = site:crt(1), "tls.crt: subject CN=1,OU=member,O=spec: "
    refused(site:crt(2), "tls.crt: subject CN=2,OU=member,O=spec: expected the"
      .. " certificate of member 1, got that of member 2")
    refused(site:crt "admin", "tls.crt: .* got that of client admin")
    refused(site:foreign() .. "/member-1.crt", ours .. ".* CA in ca.crt")
    refused(site:forge("old", { role = "member", name = "1", seconds = 0 }),
      ours .. "expected a valid certificate, got one that expired at")
    refused(site:openssl("x", { "subjectAltName=URI:urn:luaraft:b:member:1" }),
      "tls.crt: subject CN=x: .* of cluster spec, got one of cluster b")
    refused(site:openssl("x", { "subjectAltName=URI:urn:luaraft:spec:member:1",
      "extendedKeyUsage=serverAuth" }), "tls.crt: .* key usage clientAuth")
    refused(own, ours .. ".* got another key", "tls.key", raft.core.cert_key())
    refused(own, "tls.key: expected a readable file: No such", "tls.key")
    refused(own, "tls.key: expected a private key", "tls.key", read(own))
    refused(own, "tls.crt: .* a damaged one", "tls.crt", read(own):sub(1, 200))
    refused(own, "ca.crt: expected a certificate in PEM", "ca.crt", "")
    assert(raft.cert.revoke { tls = site:foreign(), name = 1 })
    refused(own, "revoked.crl: expected a list that a CA in ca.crt",
      "revoked.crl", read(site:foreign() .. "/revoked.crl"))
    assert(raft.cert.revoke { tls = site.tls, name = 1 })
    refused(own, ours .. ".* was revoked", "revoked.crl",
      read(site.tls .. "/revoked.crl"))
    assert.matches("of one client, got 2: .* such as client%-admin.crt",
      (select(2, raft.client { site.addresses[1], tls = site.tls })))
  end)

  it("of another PKI work: an intermediate, a BOM, CRLF", function ()
    local middle = intermediate()
    for stem, name in pairs { ["member-1"] = "member:1", x = "read:a%20b" } do
      local crt = site:openssl(stem,
        { "subjectAltName=URI:urn:luaraft:spec:" .. name }, "middle")
      write(crt, "\239\187\191" .. (read(crt) .. read(middle)):gsub("\n",
        "\r\n"))
    end
    assert(site:start(1))
    assert.matches("got a b with the role read",
      (select(2, site:ask(site.tls .. "/x.crt", "members"))))
  end)

  it("are reread for the next connection, unless they are broken", function ()
    local own = site:bundle("own", site:crt(1))
    local reader = site:bundle("reader", site:crt "read")
    assert(site:start(1, { tls = own }))
    assert(raft.cert.revoke { tls = site.tls, name = 1 })
    assert.matches("CN=1.* was revoked",
      (select(2, site:ask(site:crt "admin", "status"))))
    site:bundle("own", site:forge("new",
      { role = "member", name = "1", seconds = 5000 }))
    assert(site:ask(site:crt "admin", "status"))
    write(own .. "/tls.key", "half a file")
    assert(raft.cert.revoke { tls = site.tls, name = "read" })
    write(own .. "/revoked.crl", read(site.tls .. "/revoked.crl"))
    assert.equal("denied", (select(3, site:ask(reader, "status"))))
    site:traced(1, "own/tls.key: expected a private key", "server.warning")
    local status = assert(site:ask(site:crt "admin", "status"))
    local days = (status.authority_expires - status.certificate_expires) / 86400
    assert.equal(3649, math.floor(days))
    local _, page = command_line.run { "status", "--long", "--to",
      site.addresses[1], "--tls", site:crt "admin" }
    assert.matches("certificate expires "
      .. os.date("!%Y-%m-%d %H:%M", status.certificate_expires), page, 1, true)
  end)

  it("of a new authority replace the old ones without a restart", function ()
    local own = site:bundle("own", site:crt(1))
    local new = read(site:foreign() .. "/ca.crt")
    assert(site:start(1, { tls = own }))
    write(site.tls .. "/ca.crt", read(site.tls .. "/ca.crt") .. new)
    site:bundle("own", site:foreign() .. "/member-1.crt")
    assert(site:ask(site:foreign(), "status"))
    assert(site:client(site:crt "read"):status(1))
    write(own .. "/ca.crt", new)
    assert.equal("denied", (select(3, site:ask(site:crt "read", "status"))))
    site:traced(1, "got one signed by a former CA")
  end)
end)
