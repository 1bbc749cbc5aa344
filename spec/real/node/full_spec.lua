-- SPDX-License-Identifier: MIT
--
-- Tests that a cluster whose state fills its memory refuses to grow, and keeps
-- running.
--
-- Never change the archive. It has the directory of a member of raft.kv, whose
-- entries 'set b' and 'delete a' are marked as full:
--
--   set a 1   set big ...   set big2 ...   set b 2 (refused)   delete a

local Cluster = require "spec.real.cluster"
local metrics = require "raft.internal.member.node.metrics"
local raft = require "raft"
local rig = require "spec.real.clients.rig"
local web = require "spec.real.http.web"

local ARCHIVE = "spec/fixture/formats/full.tar.gz"
local MIB = 1024 * 1024
local MEMORY = 16 * MIB

local SHELF = [[
local S = require("raft.service").new()
function S:init() self.all = {} end
function S.command:set(key, value) self.all[key] = { value } return true end
function S.command:delete(key) self.all[key] = nil return true end
function S.query:size() return require("raft.ordered").count(self.all) end
return S]]

local PROGRAMS = {
  Python = [[
import luaraft_client, os
client = luaraft_client.Client(os.environ["LUARAFT_TO"].split(","))
try:
    client.propose(["set", "new", 1])
except luaraft_client.Refused as refusal:
    print(refusal.code)
]],
  JavaScript = [[
import { Client, Refused } from "./luaraft_client.mjs";
const client = new Client(process.env.LUARAFT_TO.split(","));
await client.propose(["set", "new", 1]).catch((refusal) =>
  console.log(refusal instanceof Refused && refusal.code));
]],
}

describe("a full cluster", function ()
  local cluster, client

  local function start(count, machine)
    cluster = Cluster.new { count = count, steady = true,
      member = { memory = MEMORY, limits = { segment_bytes = 4 * MIB } } }
    cluster.member.machine = machine
      or web.write(cluster.dir .. "/shelf.lua", SHELF)
    cluster.to = table.concat(cluster.addresses, ",")
    cluster:start_all()
    client = cluster:client()
  end

  local function set(key, by)
    return select(3, (by or client):propose { "set", key,
      key .. ("x"):rep(MIB / 4) })
  end

  -- Returns how many keys have fitted.
  local function fill()
    for key = 1, 64 do
      local code = set(key)
      if code then
        assert.equal("full", code)
        return key - 1
      end
    end
    error "the cluster has never become full"
  end

  local function await_trouble(is_wanted)
    return cluster:wait("the trouble memory_full to change", function ()
      local status, has = cluster:status(1), false
      for _, trouble in ipairs(status and status.troubles or {}) do
        has = has or trouble.name == "memory_full"
      end
      return has == is_wanted and status
    end)
  end

  after_each(function ()
    if client then
      client:close()
    end
    cluster:close()
    client = nil
  end)

  for _, machine in ipairs { "raft.kv", "a service" } do
    it("of " .. machine .. " says so, and takes more once it has room",
      function ()
        start(3, machine:match "^raft.*")
        local count = fill()
        assert.is_true(count >= 12)
        local status = await_trouble(true)
        assert.equal(MEMORY / 16, status.unapplied_bytes_limit)
        assert.matches("\nraft_machine_full%S* 1\n", metrics.text { status })
        for key = 1, 8 do
          assert(client:propose { "delete", key })
        end
        await_trouble(false)
        assert.is_nil(set "new")
        assert.same({ true, count - 7 }, { client:query { "size" } })
        cluster:settle()
      end)
  end

  it("gives the code full to every client #slow", function ()
    start(1, "raft.kv")
    fill()
    local plain = cluster:client(nil, "raft.plain")
    assert.equal("full", set("new", plain))
    plain:close()
    local response = web.post(cluster.addresses[1] .. "/propose",
      '["set","new",1]')
    assert.equal("full", response.json.refused, response.body)
    assert.equal(200, web.get(cluster.addresses[1] .. "/health").status)
    local _, _, err = cluster:luaraft("propose --to %s set new 1", cluster.to)
    assert.matches("nearly used up the memory.*%(full%)", err)
    for _, language in ipairs(rig.LANGUAGES) do
      assert.equal("full\n",
        rig.finish(rig.start(cluster, language, PROGRAMS[language.name], {})))
    end
  end)

  it("stays full through a restart, an upgrade and a restore #slow", function ()
    start(1)
    local count = fill()
    cluster:kill(1)
    cluster:start(1)
    assert.equal("full", set "during the replay")
    web.write(cluster.member.machine, "-- version 2\n" .. SHELF)
    local code, _, err = cluster:luaraft("upgrade %s --dir %s",
      cluster.member.machine, cluster:dir_of(1))
    assert.equal(0, code, err)
    assert.equal("full", set "after the upgrade")
    local file, address = cluster.dir .. "/backup", cluster.host .. ":7109"
    assert(raft.backup.save { to = cluster.to, file = file })
    assert(raft.backup.restore { file = file, dir = cluster.dir .. "/new",
      id = 1, members = { address } })
    local node = assert(raft.node { dir = cluster.dir .. "/new",
      memory = MEMORY })
    local other = assert(raft.client { address, timeout = "60s" })
    finally(function ()
      other:close()
      node:close()
    end)
    assert.equal("full", set("after the restore", other))
    assert.same({ true, count }, { other:query { "size" } })
  end)

  it("is replayed with the marks of its stored log", function ()
    cluster = Cluster.new { count = 1 }
    local dir = cluster.dir .. "/data"
    rig.sh("tar xzmf %s -C %s", ARCHIVE, cluster.dir)
    local _, shown = cluster:luaraft("wal dump --dir %s --from 8", dir)
    assert.matches('^{"index":8[^\n]*\n{"full":true,"index":9', shown)
    local code, state = cluster:luaraft("state --dir %s", dir)
    assert.equal(0, code, state)
    assert.matches("big2", state)
    assert.not_matches("%f[%w][ab]%f[%W]", state)
    local node = assert(raft.node { dir = dir,
      listen = cluster.addresses[1] })
    finally(function () node:close() end)
    client = cluster:client()
    assert.same({ true, { "big", "big2" } }, { client:query { "keys" } })
  end)
end)
