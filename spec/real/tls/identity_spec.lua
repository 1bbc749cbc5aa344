-- SPDX-License-Identifier: MIT
--
-- Tests authentication. Only member 1 of three runs. Python's ssl module and
-- openssl s_client connect to it, posing as clients and as other members.

local Site = require "spec.real.tls.site"
local raft = require "raft"

describe("a member with TLS", function ()
  local site, got

  -- Each row has a name, a connection attempt, the expected response, and the
  -- expected text in the member's trace.
  local REFUSED = {
    { "no certificate", function () return {} end,
      "[30, 'status: expected TLS with a client certificate",
      "status: expected TLS with a client certificate" },
    { "another authority",
      function () return { crt = site:foreign() .. "/client-admin.crt" } end,
      "ALERT_UNKNOWN_CA", "from 127.0.0.1: subject CN=admin,OU=admin,O=spec:"
        .. " expected a certificate signed by a CA in ca.crt, got one signed by"
      .. " CN" },
    { "a client in plain text", function () return { plain = true } end,
      "[30, 'status: expected TLS", "status: expected TLS" },
    { "another cluster", function ()
        return { crt = site:openssl("other",
          { "subjectAltName=URI:urn:luaraft:other:admin:x" }) }
      end, "ALERT_BAD_CERTIFICATE",
      "expected a certificate of cluster spec, got one of cluster other" },
    { "a certificate for another purpose", function ()
        return { crt = site:openssl("web", { "subjectAltName=DNS:a.example" }) }
      end, "ALERT_BAD_CERTIFICATE", "CLUSTER:ROLE:NAME, got none" },
    { "a certificate with two identities", function ()
        return { crt = site:openssl("two", { "subjectAltName=URI:urn:luaraft:"
          .. "spec:read:x,URI:urn:luaraft:spec:admin:x" }) }
      end, "ALERT_BAD_CERTIFICATE", "got several" },
    { "a zero byte in a name", function ()
        return { crt = site:openssl("zero",
          { "subjectAltName=URI:urn:luaraft:spec%00x:admin:x" }) }
      end, "ALERT_BAD_CERTIFICATE", "got a malformed one" },
    { "a certificate that a client has signed", function ()
        local crt = site:openssl("promoted",
          { "subjectAltName=URI:urn:luaraft:spec:admin:x" }, "client-read")
        Site.write(crt, Site.read(crt) .. Site.read(site:crt "read"))
        return { crt = crt }
      end, "ALERT", "subject CN=promoted: expected" },
    { "an expired certificate", function ()
        return { crt = site:forge("old",
          { role = "admin", name = "old", seconds = 0 }) }
      end, "ALERT_CERTIFICATE_EXPIRED", "got one that expired at 2" },
    { "a revoked certificate", function ()
        local crt = site:issue("stolen", "admin")
        assert(raft.cert.revoke { tls = site.tls, name = "stolen" })
        return { crt = crt }
      end, "ALERT_CERTIFICATE_REVOKED", "got one that was revoked at 2" },
    { "a member as another member (CVE-2021-37219)",
      function () return { crt = site:crt(3), send = site:greeting(2) } end,
      "'refused', [30,",
      "expected the certificate of member 2, got that of member 3" },
    { "a client as a member", function ()
        return { send = site:greeting(2), crt = site:forge("named-2",
          { role = "admin", name = "2", seconds = 3600 }) }
      end, "'refused', [30,", "of member 2, got that of client 2" },
    { "a member without a certificate",
      function () return { send = site:greeting(2) } end,
      "'refused', [30,", "of member 2, got no certificate" },
    { "a member in plain text",
      function () return { plain = true, send = site:greeting(2) } end,
      "'refused', [30,", "of member 2, got plain text" },
  }

  lazy_setup(function ()
    site = Site.new(3)
    assert(site:start(1))
    local attempts = {}
    for i, case in ipairs(REFUSED) do
      attempts[i] = raft.map(case[2]())
    end
    table.insert(attempts, { crt = site:crt "read" })
    table.insert(attempts, { crt = site:crt(3), send = site:greeting(3) })
    got = site:outsider(attempts)
  end)

  lazy_teardown(function () site:close() end)

  for i, case in ipairs(REFUSED) do
    it("refuses and traces " .. case[1], function ()
      assert.matches(case[3], got[i], 1, true)
      site:traced(1, case[4])
    end)
  end

  it("accepts a client and a member with their own certificates", function ()
    assert.matches("'cluster_name': 'spec'", got[#REFUSED + 1], 1, true)
    assert.matches("[2, 'hello'", got[#REFUSED + 2], 1, true)
  end)

  local function s_client(flags)
    return site:sh(("printf '\\224\\0\\1\\246status\\220' | openssl s_client"
      .. " -connect %s -CAfile ca.crt -verify_ip %s -verify_return_error"
      .. " -ign_eof -msg %s"):format(site.addresses[1], site.host, flags))
  end

  it("speaks TLS 1.3 without tickets, and ends with close_notify", function ()
    local code, out = s_client ""
    assert.equal(0, code, out)
    assert.matches("expected TLS with a client certificate", out, 1, true)
    assert.matches("<<< TLS 1.3, Alert [^\n]*close_notify", out)
    assert.is_nil((out:find("NewSessionTicket", 1, true)))
  end)

  it("refuses and traces TLS 1.2", function ()
    local _, out = s_client "-tls1_2"
    assert.matches("alert protocol version", out, 1, true)
    site:traced(1, "expected TLS 1.3: unsupported protocol")
  end)

  it("does not talk to member 3 at the address of member 2", function ()
    assert(site:start(3, { listen = site.addresses[2],
      addresses = { [1] = site.host .. ":7199" } }))
    finally(function () site:stop(3) end)
    site:traced(1, "to " .. site.addresses[2] .. ": subject CN=3,OU=member,"
      .. "O=spec: expected the certificate of member 2, got that of member 3")
  end)

  it("does not fall back to plain text, nor does a client", function ()
    assert(site:start(2, { tls = false }))
    finally(function () site:stop(2) end)
    site:stop(1)
    assert(site:start(1))
    site:traced(1, "to " .. site.addresses[2] .. ": no answer to a TLS")
    site:traced(2, "got plain text", "replica.refused_by")
    assert.equal(0, site:status(1).links_up)
    local _, message, code = site:client(site:crt "read"):status(2)
    assert.equal("unreachable", code)
    assert.matches("does it run without --tls?", message, 1, true)
  end)

  it("does not blame TLS for a peer that only hangs up", function ()
    local log = site.dir .. "/hangs.log"
    site:stop(1)
    local peer = assert(raft.core.process_start { "/usr/bin/python3", "-uc", [[
import socket, sys
server = socket.create_server((sys.argv[1], 7102))
while True:
    with server.accept()[0] as connection:
        connection.recv(9999)
    print("closed")
]], site.host, log = log })
    finally(function () peer:close() end)
    assert(site:start(1))
    site:wait("three attempts", function ()
      return raft.core.file_look(log) and #Site.read(log) >= 3 * #"closed\n"
    end)
    assert.equal(0, site:status(1).denied)
  end)

  it("is refused by a client of another authority", function ()
    local client = site:client(site:foreign(), { site.addresses[1] })
    local _, message, code = client:propose { "set", "x", 1 }
    assert.equal("denied", code)
    assert.matches("^subject CN=1,OU=member,O=spec: expected a cert", message)
  end)

  it("cannot be imitated with the certificate of a client", function ()
    local crt = site:openssl("imitator",
      { "subjectAltName=URI:urn:luaraft:spec:read:x" })
    local at = site.host .. ":7198"
    local server = assert(raft.core.process_start {
      "openssl", "s_server", "-accept", at, "-cert", crt, "-key",
      (crt:gsub("crt$", "key")), log = site.dir .. "/imitator.log" })
    finally(function () server:close() end)
    local _, message = site:client(site:crt "read", { at }):query {}
    assert.matches("of a member, got that of client x", message, 1, true)
  end)
end)
