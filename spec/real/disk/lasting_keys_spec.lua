-- SPDX-License-Identifier: MIT
--
-- Tests the keys' clock and late repetitions in data directories and backups.
--
-- Never change the archive. Version 2.0 wrote it, and its keys last because it
-- has had no leader since. The machine answers with its count of commands:
--
--   a  second attempt of b  snapshot  c  late repetition of d

local Cluster = require "spec.real.cluster"
local raft = require "raft"

local ARCHIVE = "spec/fixture/formats/lasting_keys.tar.gz"
local LIMITS = { segment_bytes = 32768 }

describe("stored lasting keys", function ()
  local dir, node

  local function close()
    if node then
      node:close()
      node = nil
    end
  end

  local function repeat_all(name)
    close()
    node = assert(raft.node { dir = dir .. name, limits = LIMITS,
      listen = Cluster.host() .. ":7101" })
    local client = assert(raft.client { node:address(), timeout = "60s" })
    local list = {}
    for key, command in pairs { a = "x", b = { "line.try", "x" }, c = "x",
                                d = "x" } do
      list[key] = select(2, client:propose(command, { key = key }))
    end
    client:close()
    return list
  end

  before_each(function ()
    dir = Cluster.folder()
    assert.equal(0, (Cluster.sh(("tar xzmf %s -C %s"):format(ARCHIVE, dir))))
  end)

  after_each(function ()
    close()
    Cluster.sh("rm -rf " .. dir)
  end)

  it("give their results after a restart, and after a restore", function ()
    assert.same({ a = 1, b = 2, c = 3, d = 4 }, repeat_all "/data")
    assert(raft.backup.save { to = node:address(), file = dir .. "/backup" })
    assert(raft.backup.restore { file = dir .. "/backup", dir = dir .. "/new",
      id = 1, members = { Cluster.host() .. ":7101" }, limits = LIMITS })
    assert.same({ a = 1, b = 2, c = 3, d = 4 }, repeat_all "/new")
  end)

  it("give the same state in a replay without a member", function ()
    repeat_all "/data"
    close()
    local code, out = Cluster.sh(("%s state --dir %s/data"):format(
      Cluster.COMMAND, dir))
    assert.equal(0, code, out)
    assert.matches("n%W+4", out)
  end)
end)
