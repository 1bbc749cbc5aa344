-- SPDX-License-Identifier: MIT
--
-- Tests that a restored cluster can keep the authority of the old one.

local Cluster = require "spec.real.cluster"
local Site = require "spec.real.tls.site"
local command_line = require "spec.support.command_line"
local raft = require "raft"

describe("a restored cluster with TLS", function ()
  local site

  local function luaraft(...)
    local code, _, err = command_line.run({ ... }, raft)
    return code, err
  end

  before_each(function () site = Site.new(1) end)
  after_each(function () site:close() end)

  it("gets certificates from the existing authority", function ()
    local file, tls = site.dir .. "/backup", site.dir .. "/new"
    assert(site:start(1))
    assert(site:client(site:crt "write"):propose { "set", "a", 1 })
    assert(raft.backup.save { dir = site:dir_of(1), file = file })
    site:stop(1)
    assert(raft.backup.restore { file = file, id = 1, dir = site:dir_of(2),
      members = { site.addresses[1] } })
    assert.is_nil((site:start(1, { dir = site:dir_of(2) })))

    assert.equal(2, (luaraft("cert", "authority", "--tls", tls, "--from",
      site.tls)))
    assert.same({ 0, "" }, { luaraft("cert", "authority", "--tls", tls,
      "--from", site.tls, "--name", "spec-restored") })
    assert.equal(Site.read(site.tls .. "/ca.crt"), Site.read(tls .. "/ca.crt"))
    assert(raft.cert.member { tls = tls, id = 1 })
    assert(raft.cert.member { tls = tls, id = 1, renew = true })
    assert(raft.cert.client { tls = tls, name = "new", role = "read" })
    assert(site:start(1, { dir = site:dir_of(2), tls = tls }))
    assert.same({ true, 1 }, { site:client(tls):query { "get", "a" } })
    assert.equal("denied",
      (select(3, site:client(site:crt "write"):query { "get", "a" })))
    assert(raft.cert.revoke { tls = tls, name = "new" })
    assert.equal(1, (luaraft("cert", "authority", "--tls", tls, "--from",
      site.tls, "--name", "again")))
  end)

  it("has a private copy of the key, and the revocations so far", function ()
    local tls = site.dir .. "/new"
    assert(raft.cert.revoke { tls = site.tls, name = "read" })
    assert(raft.cert.authority { tls = tls, from = site.tls, name = "other" })
    assert.same({ 0, "600\n" },
      { Cluster.sh("stat -c %a " .. tls .. "/ca.key") })
    assert.equal(Site.read(site.tls .. "/revoked.crl"),
      Site.read(tls .. "/revoked.crl"))
  end)

  it("leaves its name behind when its folder gets a new authority", function ()
    local tls = site.dir .. "/new"
    assert(raft.cert.authority { tls = tls, from = site.tls, name = "other" })
    assert(os.remove(tls .. "/ca.key"))
    assert(os.remove(tls .. "/ca.crt"))
    assert(raft.cert.authority { tls = tls, name = "spec" })
    assert(raft.cert.member { tls = tls, id = 1 })
    assert(site:start(1, { tls = tls }))
  end)
end)
