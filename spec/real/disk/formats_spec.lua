-- SPDX-License-Identifier: MIT
--
-- Directories of every stored format must stay readable, and the first leader
-- of this release changes a cluster to format 2.

local Cluster = require "spec.real.cluster"
local core = require "raft.core"
local old_logs = require "spec.real.old_logs"
local raft = require "raft"
local whole_file = require "spec.support.whole_file"

local MACHINE = "spec/fixture/formats/notes.lua"

local function bytes_of(digits)
  return (digits:gsub("%s", ""):gsub("<(%d+)>", function (count)
    return ("00"):rep(tonumber(count))
  end):gsub("%x%x", function (pair)
    return string.char(tonumber(pair, 16))
  end))
end

describe("a stored directory", function ()
  local dir, node

  local function unpack_fixture(format, pattern)
    for name, digits in pairs(require("spec.fixture.formats.format_"
                                      .. format)) do
      if name:find(pattern) then
        whole_file.write(dir .. "/" .. name, bytes_of(digits))
      end
    end
  end

  local function state_of(path)
    node = assert(raft.node { dir = path, machine = MACHINE,
      listen = Cluster.host() .. ":7101",
      limits = { segment_bytes = 16384, key_expire = "24h" } })
    local client = assert(raft.client { node:address() })
    local _, text = client:query(0, { timeout = "60s" })
    client:close()
    return text
  end

  before_each(function ()
    dir, node = Cluster.folder(), nil
  end)

  after_each(function ()
    if node then
      node:close()
    end
    Cluster.sh("rm -rf " .. dir)
  end)

  for format, row in ipairs {
    { all = "a: b: ", snapshot = "04", saved = "a: " },
    { all = "a: b: c:ann d:ann e:ann f:ann ", snapshot = "11",
      saved = "a: b: c:ann d:ann " },
  } do
    it("of format " .. format .. " opens from its snapshot", function ()
      unpack_fixture(format, "")
      local _, found = assert(raft.inspect(dir, { blocks = true }))
      assert.same({ {}, format, format }, { found.problems,
        found.segments[1].format, found.snapshots[1].format })
      assert.equal(row.all, state_of(dir))
      assert.is_nil(select(2, node:status()).last_error)
    end)

    it("of format " .. format .. " has a snapshot to restore", function ()
      unpack_fixture(format, "snapshot")
      assert(raft.backup.restore { dir = dir .. "/new", id = 1,
        file = dir .. "/snapshot-00000000000000" .. row.snapshot,
        members = { Cluster.host() .. ":7101" },
        limits = { segment_bytes = 16384 } })
      assert.equal(row.saved, state_of(dir .. "/new"))
    end)
  end

  it("shows names and keys in its entries", function ()
    unpack_fixture(2, "log")
    local seen = {}
    select(2, assert(raft.inspect(dir))):each({ from = 9 }, function (entry)
      seen[#seen + 1] = (entry.client or "") .. "/" .. (entry.key or "")
    end)
    assert.same({ "ann/", "/", "ann/early", "/", "ann/early", "ann/late" },
      seen)
  end)
end)

describe("a cluster in format 1", function ()
  it("changes to format 2, although a member is absent", function ()
    local cluster = Cluster.new { steady = true,
      member = { machine = "spec/fixture/formats/old_logs/ledger.lua" } }
    finally(function () cluster:close() end)
    local function snapshot_format()
      local _, found = assert(raft.inspect(cluster:dir_of(1)))
      return found.snapshots[#found.snapshots].format
    end
    old_logs.install(cluster, "held_cluster")
    assert.equal(1, snapshot_format())
    cluster:start(1)
    cluster:start(2)
    local client = cluster:client()
    local _, answer = assert(client:propose(61, { key = "k" }))
    assert.same({ true, answer }, { client:propose(61, { key = "k" }) })
    client:close()
    assert(raft.admin(cluster:dir_of(1)):snapshot())
    assert.same({ 2, 2 }, { cluster:status(1).format, snapshot_format() })
  end)
end)

describe("a shorter key_expire", function ()
  it("applies to new keys only, and frees them first", function ()
    local cluster = Cluster.new { count = 1, member = { machine = MACHINE } }
    finally(function () cluster:close() end)
    local function keyed(key)
      local _, params = core.encode { "k", { key = key } }
      return cluster:wait("an answer", function ()
        return core.ask(cluster.addresses[1], "propose", params, 10e6)
      end)
    end
    cluster:start(1)
    assert.equal(3, (keyed "long"))
    cluster:kill(1)
    cluster:wait_end(1)
    cluster:start(1, nil, { limits = { key_expire = "1us" } })
    assert.same({ 6, 9, 3 }, { keyed "short", keyed "short", (keyed "long") })
    assert.equal(1, cluster:wait("a status", function ()
      return cluster:status(1)
    end).keys)
  end)
end)
