-- SPDX-License-Identifier: MIT
--
-- Tests that certificates are tried in a handshake when they are made and when
-- they are loaded.

local Site = require "spec.real.tls.site"
local command_line = require "spec.support.command_line"
local raft = require "raft"

local read, write = Site.read, Site.write

local MEMBER = "subjectAltName=URI:urn:luaraft:spec:member:1"
local K1 = "ec -pkeyopt ec_paramgen_curve:secp256k1"

describe("a certificate #long", function ()
  local site

  before_each(function () site = Site.new(1) end)
  after_each(function () site:close() end)

  -- Makes STEM.crt and STEM.key with `openssl req`, and returns the first path.
  local function request(stem, flags)
    local code, out = site:sh(("openssl req -config /dev/null -x509 -noenc"
      .. " -subj /O=spec/CN=%s -keyout %s.key -out %s.crt -newkey %s")
      :format(stem, stem, stem, flags))
    assert(code == 0, out)
    return ("%s/%s.crt"):format(site.tls, stem)
  end

  local function hosts(count)
    local list = {}
    for i = 1, count do
      list[i] = ("h%d.%s.example"):format(i, ("x"):rep(50))
    end
    return list
  end

  it("is due 14 days before its end, or in its last quarter", function ()
    for valid, hours in pairs { ["365d"] = 14 * 24, ["167h"] = 42 } do
      assert(raft.cert.member { tls = site.tls, id = 1, valid = valid,
        renew = true })
      assert(site:start(1))
      local status = site:status(1)
      assert.near(hours * 3600,
        status.certificate_expires - status.certificate_renew_by, 2)
      assert.equal(60 * 86400,
        status.authority_expires - status.authority_renew_by)
      for _, trouble in ipairs(status.troubles) do
        assert.not_matches("expiring", trouble.name)
      end
      site:stop(1)
    end
  end)

  describe("that is loaded", function ()
    it("does not replace a working one if no handshake works", function ()
      assert(site:start(1, { tls = site:bundle("own", site:crt(1)) }))
      local function stays(crt, warning)
        site:bundle("own", crt)
        site:traced(1, warning, "server.warning")
        local status = assert(site:ask(site:crt "read", "status"))
        assert.is_true(status.certificate_expires > os.time() + 300 * 86400)
      end
      stays(site:forge("large", { role = "member", name = "1", seconds = 900,
        hosts = table.concat(hosts(600), ",") }), "(limit greeting_bytes)")
      local k1 = request("k1", K1 .. " -CA ca.crt -CAkey ca.key -addext "
        .. MEMBER)
      stays(k1, "CN=k1,O=spec: a TLS 1.3 handshake with it and its key"
        .. " (secp256k1) fails")
      assert.equal("denied", (select(3, raft.client { "a:1", tls = k1 })))
    end)

    it("does not replace a working one if it is revoked", function ()
      local stolen = site:bundle("stolen", site:crt(1))
      assert(raft.cert.revoke { tls = site.tls, name = 1 })
      site:forge("member-1", { role = "member", name = "1", seconds = 900 })
      assert(site:start(1))
      write(site:crt(1), read(stolen .. "/tls.crt"))
      write(site.tls .. "/member-1.key", read(stolen .. "/tls.key"))
      assert(site:ask(site:crt "read", "status"))
    end)

    it("works among more authorities than a handshake can name", function ()
      local own, all = site:bundle("own", site:crt(1)), {}
      local order = { key = assert(raft.core.cert_key()), seconds = 900 }
      for i = 1, 700 do
        all[i] = assert(raft.core.cert_authority(("x"):rep(63), order))
      end
      write(own .. "/ca.crt", read(own .. "/ca.crt") .. table.concat(all))
      assert(site:start(1, { tls = own }))
      assert(site:ask(site:crt "read", "status"))
    end)

    it("is refused with the name of the authority at fault", function ()
      request("ca", "ed25519 -addext basicConstraints=CA:TRUE")
      local middle = site:openssl("middle", { "basicConstraints=CA:TRUE",
        "extendedKeyUsage=clientAuth" })
      local crt = site:openssl("member-1", { MEMBER }, "middle")
      write(crt, read(crt) .. read(middle))
      assert.matches("also serverAuth %(CA CN=middle%)",
        (select(2, site:start(1))))
    end)
  end)

  describe("that luaraft cert makes", function ()
    local function member(flags)
      local code, _, err = command_line.run { "cert", "member", "2", "--tls",
        site.tls, flags and flags[1], flags and flags[2] }
      return code .. " " .. err
    end

    it("is not stored if its authority cannot be used", function ()
      request("ca", "ed25519 -addext basicConstraints=CA:FALSE")
      assert.matches("^1 .*the new certificate.*CA CN=ca,O=spec",
        member())
      local key = assert(raft.core.cert_key())
      write(site.tls .. "/ca.key", key)
      local authority, _, expires = assert(raft.core.cert_authority("spec",
        { key = key, seconds = 0 }))
      write(site.tls .. "/ca.crt", authority)
      site:wait("the authority to expire", function ()
        return os.time() > expires
      end)
      assert.matches("^1 .*whose CA expired at", member())
      assert.is_nil((raft.core.file_look(site.tls .. "/member-2.key")))
    end)

    it("does not replace the old one if its key cannot be used", function ()
      local old = read(request("member-1", K1 .. " -CA ca.crt -CAkey ca.key"
        .. " -addext " .. MEMBER))
      assert.matches("secp256k1", (select(2, raft.cert.member { tls = site.tls,
        id = 1, renew = true })))
      assert.equal(old, read(site:crt(1)))
    end)

    it("comes with a warning if it outlives its authority", function ()
      request("ca", "ed25519 -days 30 -addext basicConstraints=CA:TRUE")
      assert.matches("^0 .*warning: .* in %d%d days, when its CA CN=ca",
        member())
      assert(raft.cert.revoke { tls = site.tls, name = 2 })
    end)

    it("comes with a warning only if it is needed", function ()
      assert.equal("0 ", member { "--valid", "3650d" })
      local _, made = assert(raft.cert.member { tls = site.tls, id = 3,
        hosts = hosts(600) })
      assert.matches("greeting_bytes", made.warning)
    end)
  end)
end)
