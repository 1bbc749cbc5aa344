-- SPDX-License-Identifier: MIT
--
-- Opens what commit ee2d2a7 wrote. Never change the archive. It holds:
--
--   data     the directory of the only member of the cluster "kept", which runs
--            raft.kv in format 2. The client "ann" adds 1 to "session" in a
--            session and to "key" with an idempotency key. After a snapshot she
--            repeats that key, and adds to both counters once more.
--   backup   made at that snapshot
--   tls      certificates for 127.27.0.1, valid until 2118. The client "bob" is
--            revoked. The keys protect nothing but these specs.

local Cluster = require "spec.real.cluster"
local raft = require "raft"

local ARCHIVE = "spec/fixture/formats/ee2d2a7.tar.gz"

describe("the files of commit ee2d2a7", function ()
  local dir, tls, node

  before_each(function ()
    dir, node = Cluster.folder(), nil
    tls = dir .. "/tls"
    assert.same({ 0, "" }, { Cluster.sh(("tar xzmf %s -C %s"):format(ARCHIVE,
      dir)) })
  end)

  after_each(function ()
    if node then
      node:close()
    end
    Cluster.sh("rm -rf " .. dir)
  end)

  -- Several runs of the specs may use the certificate's address at once.
  local function serve(name, certificates)
    for port = 7101, 7200 do
      local made, message = raft.node { dir = dir .. name, tls = certificates,
        listen = "127.27.0.1:" .. port, limits = { segment_bytes = 32768 } }
      node = made
      if node or not message:find "in use" then
        return assert(node, message)
      end
    end
  end

  -- Adds 1 to both counters. The client has no revocation list, so only the
  -- member can refuse it. @return their values, or the error code
  local function add(name)
    Cluster.sh(("cd %s && mkdir -p own && cp tls/ca.crt tls/client-* own")
      :format(dir))
    local client = assert(raft.client { node:address(), timeout = "60s",
      tls = name and ("%s/own/client-%s.crt"):format(dir, name) })
    local ok, session, code = client:propose { "add", "session", 1 }
    local key = ok and select(2, client:propose { "add", "key", 1 })
    client:close()
    return ok and { session, key } or code
  end

  it("serve their state to the clients that are not revoked", function ()
    serve("/data", tls)
    assert.same({ 3, 3 }, add "ann")
    assert.is_nil(select(2, node:status()).last_error)
    assert.equal("denied", add "bob")
  end)

  it("include an authority that still issues and revokes", function ()
    assert(raft.cert.client { tls = tls, name = "eve", role = "write" })
    assert(raft.cert.revoke { tls = tls, name = "ann" })
    serve("/data", tls)
    assert.same({ "denied", "denied", { 3, 3 } },
      { add "ann", add "bob", add "eve" })
  end)

  it("include a backup that restores", function ()
    assert(raft.backup.restore { file = dir .. "/backup", dir = dir .. "/new",
      id = 1, members = { "127.27.0.1:7101" },
      limits = { segment_bytes = 32768 } })
    serve "/new"
    assert.same({ 2, 2 }, add())
  end)

  it("replay with the results that the snapshot records", function ()
    local code, out = Cluster.sh(("%s lint raft.kv --replay %s/data"):format(
      Cluster.COMMAND, dir))
    assert.equal(0, code, out)
  end)
end)
