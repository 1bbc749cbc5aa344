-- SPDX-License-Identifier: MIT
--
-- Tests which revocation lists a member accepts and keeps, and what a revoked
-- client is told.

local Site = require "spec.real.tls.site"
local raft = require "raft"

local read, write = Site.read, Site.write

describe("a revocation list", function ()
  local site, own

  before_each(function () site = Site.new(3) end)
  after_each(function () site:close() end)

  local function sh(command)
    local code, out = site:sh(command)
    assert(code == 0, out)
    return out
  end

  local function code_of(tls)
    return select(3, site:ask(tls, "status")) or "accepted"
  end

  describe("of the clients' intermediate", function ()
    local user, other

    -- Returns a list in which 'issuer' revokes the certificates 'stems'.
    local function list_of(issuer, stems, time)
      write(site.tls .. "/index", "")
      write(site.tls .. "/config", "[x]\ndatabase=index\ndefault_md=default\n")
      local ca = ("openssl ca -config config -name x -cert %s.crt -keyfile"
        .. " %s.key "):format(issuer, issuer)
      for _, stem in ipairs(stems) do
        sh(ca .. "-revoke " .. stem .. ".crt")
      end
      sh(ca .. "-gencrl -crldays 1 -out list -crl_lastupdate "
        .. (time or "20240102000000Z"))
      return read(site.tls .. "/list")
    end

    local function issue(stem, name, issuer)
      local crt = site:openssl(stem,
        { "subjectAltName=URI:urn:luaraft:spec:" .. name }, issuer)
      write(crt, read(crt) .. read(site.tls .. "/" .. issuer .. ".crt"))
      return crt
    end

    before_each(function ()
      sh("openssl req -x509 -noenc -newkey ed25519 -subj /CN=root"
        .. " -keyout ca.key -out ca.crt")
      site:openssl("servers", { "basicConstraints=CA:TRUE" })
      site:openssl("people", { "basicConstraints=CA:TRUE" })
      own = site:bundle("own", issue("member-1", "member:1", "servers"))
      user = issue("user", "read:user", "people")
      other = issue("other", "read:other", "people")
    end)

    it("revokes, also after a restart and in place of an older", function ()
      assert(site:start(1, { tls = own }))
      assert.equal("accepted", code_of(user))
      write(own .. "/revoked.crl", list_of("people", { "user" }))
      assert.equal("denied", code_of(user))
      site:stop(1)
      assert(site:start(1, { tls = own }))
      assert.same({ "denied", "accepted" }, { code_of(user), code_of(other) })
      write(own .. "/revoked.crl", list_of("servers", {}))
      assert.equal("denied", code_of(user))
      write(own .. "/revoked.crl", list_of("people", {}, "20240101000000Z"))
      assert.equal("denied", code_of(user))
      write(own .. "/revoked.crl", list_of("people", {}, "20240103000000Z"))
      assert.equal("accepted", code_of(user))
    end)

    it("is ignored with a warning if another key has signed it", function ()
      sh("openssl req -x509 -noenc -newkey ed25519 -subj /CN=people"
        .. " -keyout fake.key -out fake.crt")
      write(own .. "/revoked.crl", list_of("fake", { "user" }))
      assert(site:start(1, { tls = own }))
      assert.equal("accepted", code_of(user))
      site:traced(1, "expected a list that CN=people has signed",
        "server.warning")
    end)
  end)

  describe("of luaraft cert", function ()
    local function revoke(name, tls)
      local _, result = assert(raft.cert.revoke { tls = tls or site.tls,
        name = name })
      return read(result.list), result.warning
    end

    before_each(function () own = site:bundle("own", site:crt(1)) end)

    it("has a number, and is not replaced by an older one", function ()
      local reader = site:bundle("reader", site:crt "read")
      local first, second = revoke(2), revoke "read"
      assert.matches("CRL Number: *\n +2\n.*Authority Key Identifier: *\n"
        .. " +[%akeyid:]*%x%x:", sh "openssl crl -in revoked.crl -noout -text")
      write(own .. "/revoked.crl", second)
      assert(site:start(1, { tls = own }))
      write(own .. "/revoked.crl", first)
      assert.equal("denied", code_of(reader))
      site:traced(1, "got an older one", "server.warning")
    end)

    it("names a certificate once, with its first date", function ()
      local serial = sh("openssl x509 -noout -serial -in " .. site:crt(2))
      write(site.tls .. "/index", ("R\t%s\t%s\t%s\tunknown\t/CN=2\n"):format(
        "400101000000Z", "200101000000Z", serial:match "=(%x+)"))
      write(site.tls .. "/config", "[x]\ndatabase=index\ndefault_md=default\n")
      sh("openssl ca -config config -name x -cert ca.crt -keyfile ca.key"
        .. " -gencrl -crldays 1 -out revoked.crl")
      for _, id in ipairs { 2, 3, 2, 3 } do
        revoke(id)
      end
      local text = sh "openssl crl -in revoked.crl -noout -text"
      assert.equal(2, (select(2, text:gsub("Serial Number", ""))))
      assert.matches("Revocation Date: Jan  1 00:00:00 2020", text)
    end)

    it("counts although its file has a foreign list too", function ()
      local reader = site:bundle("reader", site:crt "read")
      assert(site:start(1, { tls = own }))
      write(site.tls .. "/revoked.crl", (revoke(1, site:foreign())))
      local lists, warning = revoke "read"
      assert.matches("remove that list", warning)
      write(own .. "/revoked.crl", lists)
      assert.equal("denied", code_of(reader))
    end)

    it("denies a client while members are down", function ()
      local reader = site:bundle("reader", site:crt "write")
      revoke "write"
      assert(site:start(1))
      local client = site:client(reader)
      local function denied(timeout)
        local _, message, code = client:propose({}, { timeout = timeout })
        return code == "denied" and message:find "it was revoked"
      end
      -- One member's files may be outdated, so the client tries until its
      -- deadline.
      site:wait("a denial", function () return denied "200ms" end)
      assert(site:start(2))
      local call = client:send_query({}, { timeout = "1h" })
      site:wait("an early denial", function ()
        client:step "10ms"
        return call:is_done()
      end)
      assert.equal("denied", (select(3, call:wait())))
    end)
  end)
end)
