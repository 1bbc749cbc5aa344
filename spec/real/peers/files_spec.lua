-- SPDX-License-Identifier: MIT
--
-- Tests what a host with the option 'peers' makes of its certificates, and of
-- the machine's file.

local Cluster = require "spec.real.cluster"
local Site = require "spec.real.peers.site"
local identity = require "raft.internal.member.node.peers.identity"
local raft = require "raft"

describe("a host with the option peers #all", function ()
  local site

  before_each(function () site = Site.new() end)
  after_each(function () site:close() end)

  local function issue(id, tls)
    assert(raft.cert.member { tls = tls or site.tls, id = id, any_id = true,
      valid = 365 + id .. "d" })
  end

  local function chosen()
    return assert(identity.certificate(site.tls)):match "member%-(%d+)%.crt$"
  end

  it("takes the newer of two certificates, and says so", function ()
    issue(2)
    assert(site:run(1))
    site:traced(1, "/member-2.crt", "member.address")
  end)

  it("takes none that is revoked, or lacks its key", function ()
    issue(2)
    issue(3)
    assert.equal("3", chosen())
    os.remove(site.tls .. "/member-3.key")
    assert.equal("2", chosen())
    assert(Cluster.sh(("%s cert revoke 2 --tls %s"):format(Cluster.COMMAND,
      site.tls)) == 0)
    assert.equal("1", chosen())
  end)

  it("takes none of another issuer", function ()
    local other = site:foreign()
    issue(2, other)
    site:sh(("cat %s/ca.crt >> ca.crt; cp %s/member-2.* ."):format(other,
      other))
    assert(raft.core.cert_look(site.tls .. "/member-2.crt"))
    assert.equal("1", chosen())
  end)

  it("names the files that it looks for", function ()
    site:sh "mv member-1.crt db-1.crt"
    assert.matches("named tls.crt or member-N.crt", select(2, site:run(1)), 1,
      true)
  end)

  it("names the encoding of a file that is not PEM", function ()
    for _, name in ipairs { "/member-1.crt", "/member-1.key" } do
      local pem = Site.read(site.tls .. name)
      Site.write(site.tls .. name, "\255\254" .. pem:gsub(".", "%0\0"))
      assert.matches(name:sub(-4) .. ": .*UTF%-16", (select(2, site:run(1))))
      Site.write(site.tls .. name, "\48\130\1\0")
      assert.matches("DER", (select(2, site:run(1))))
      Site.write(site.tls .. name, pem)
    end
  end)

  it("shows a file that its log has never had, until an upgrade", function ()
    local file = site.dir .. "/machine.lua"
    local first = 'return require "raft.kv"\n'
    Site.write(file, first)
    local function restart(text)
      site:stop(3)
      Site.write(file, text)
      assert(site:run(3))
      site:traced(3, "differs", "machine.file")
      return site:status(3)
    end
    site.options = { tls = false, machine = file }
    site:found()
    assert.is_nil(site:status(3).machine_file_is_new)
    local status = restart(first .. "-- second\n")
    assert.same({ true, {} }, { status.machine_file_is_new, status.troubles })
    local luaraft = Cluster.COMMAND .. " %s --dir " .. site:dir_of(3)
    assert.matches("file: member 3 was started with a file",
      (select(2, Cluster.sh(luaraft:format "status"))))
    local code, out = Cluster.sh(luaraft:format("upgrade " .. file))
    assert.equal(0, code, out)
    site:wait("version 2", function ()
      return site:status(3).machine_version == 2
    end)
    assert.is_nil(site:status(3).machine_file_is_new)
    assert.is_nil(restart(first).machine_file_is_new)
  end)
end)
