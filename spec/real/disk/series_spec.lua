-- SPDX-License-Identifier: MIT
--
-- Tests series of idempotency keys in data directories and backups.
--
-- Never change the archive. Version 1.1 wrote it, with a clock in the year 2118
-- so that its keys do not expire. Each command adds 1 to "n" of raft.kv:
--
--   a.1  a.2  b.1  forget b.1  snapshot  c.1  c.2  c.1  d.1  forget d.1

local Cluster = require "spec.real.cluster"
local raft = require "raft"

local ARCHIVE = "spec/fixture/formats/series.tar.gz"
local LOST = "result_lost"

describe("stored series of keys", function ()
  local dir, node

  local function serve(name, key_expire)
    if node then
      node:close()
    end
    node = assert(raft.node { dir = dir .. name,
      listen = Cluster.host() .. ":7101",
      limits = { segment_bytes = 32768, key_expire = key_expire } })
  end

  local function outcomes(keys)
    local client = assert(raft.client { node:address(), timeout = "60s" })
    local list = {}
    for key in keys:gmatch "%S+" do
      local _, result, code = client:propose({ "add", "n", 1 },
        { key = "luaraft-series-" .. key })
      table.insert(list, code or result)
    end
    client:close()
    return list
  end

  before_each(function ()
    dir, node = Cluster.folder(), nil
    assert.equal(0, (Cluster.sh(("tar xzmf %s -C %s"):format(ARCHIVE, dir))))
  end)

  after_each(function ()
    if node then
      node:close()
    end
    Cluster.sh("rm -rf " .. dir)
  end)

  it("go on where they were, also after a restore", function ()
    local keys = "a.1 a.2 b.1 c.1 c.2 d.1 d.2"
    serve "/data"
    assert.same({ LOST, 2, LOST, LOST, 5, LOST, 7 }, outcomes(keys))
    assert(raft.backup.save { to = node:address(), file = dir .. "/backup" })
    assert(raft.backup.restore { file = dir .. "/backup", dir = dir .. "/new",
      id = 1, members = { Cluster.host() .. ":7101" },
      limits = { segment_bytes = 32768 } })
    serve "/new"
    assert.same({ LOST, 2, LOST, LOST, 5, LOST, 7 }, outcomes(keys))
  end)

  it("give the same state in a replay without a member", function ()
    serve "/data"
    assert.same({ 7, LOST }, outcomes "e.5 e.3")
    node:close()
    node = nil
    local code, out = Cluster.sh(("%s state --dir %s/data"):format(
      Cluster.COMMAND, dir))
    assert.equal(0, code, out)
    assert.matches("n%W+7", out)
  end)

  it("all reach a snapshot, in whichever order they expire", function ()
    for _, step in ipairs { { "3h", "e.1" }, { "1h", "f.1 e.2" },
                            { "5h", "g.1 g.2" } } do
      serve("/data", step[1])
      outcomes(step[2])
    end
    assert(raft.backup.save { to = node:address(), file = dir .. "/backup" })
    serve "/data"
    assert.same({ 2, 8, 9, 11 }, outcomes "a.2 f.1 e.2 g.2")
  end)

  it("keep their time when key_expire is lowered", function ()
    local cluster = Cluster.new { count = 1, member = { machine = "raft.kv" } }
    finally(function () cluster:close() end)
    local function add(key)
      local client = cluster:client()
      local _, result, code = client:propose({ "add", key:sub(1, 1), 1 },
        { key = "luaraft-series-" .. key })
      client:close()
      return code or result
    end
    cluster:start(1)
    assert.equal(1, add "a.1")
    cluster:kill(1)
    cluster:start(1, nil, { limits = { key_expire = "1s" } })
    assert.equal(2, add "a.2")
    cluster:wait("a later key to expire", function ()
      return add "b.1" == 2
    end)
    assert.equal(LOST, add "a.1")
  end)
end)
