-- SPDX-License-Identifier: MIT
--
-- Opens the atomic service that version 1.1.0 stored under semantics 5. Never
-- change the archive; spec/fixture/services/1.1.0/make.lua says what it holds.

local Cluster = require "spec.real.cluster"
local input = require "raft.support.input"
local kept = require "spec.services.kept"
local raft = require "raft"

local FIXTURE = "spec/fixture/services/1.1.0"
local SELLERS = { directory = { "ann", "bob", "cy" }, backup = { "ann" } }

describe("an atomic service of version 1.1.0", function()
  local dir, data, known, node, client

  before_each(function()
    dir, node, client = Cluster.folder(), nil, nil
    assert.same({ 0, "" },
      { Cluster.sh(("tar xzmf %s.tar.gz -C %s"):format(FIXTURE, dir)) })
    known = kept.known(dir .. "/market")
  end)

  after_each(function()
    for _, open in pairs { client, node } do
      open:close()
    end
    Cluster.sh("rm -rf " .. dir)
  end)

  local function serve(source)
    data = kept.data(dir .. "/market", source)
    node = assert(raft.node { dir = data, limits = kept.LIMITS,
      listen = Cluster.host() .. ":7101" })
    client = assert(raft.client { node:address(), timeout = "60s" })
    assert(client:propose { "line.leave", "no ticket" })
  end

  local function check(sellers)
    for i, name in ipairs(sellers) do
      local _, seller = assert(client:query { "seller", name })
      assert.same(known[name], seller)
      assert.same({ (4 + i) .. ".0", true, true, 2 },
        { seller.price, seller.is_negative, seller.has_fee, #seller.offers })
      assert.equal(name, (select(2, client:propose { "buy" })))
    end
  end

  for _, source in ipairs { "directory", "backup" } do
    it("counts the same steps, from its " .. source, function()
      serve(source)
      assert(client:propose { "spin", "ann", known.ann.rounds })
      assert.is_nil((client:propose { "spin", "ann", known.ann.rounds + 1 }))
      check(SELLERS[source])
    end)

    it("keeps its records in an upgrade, from its " .. source, function()
      serve(source)
      local _, result = assert(raft.admin(data):upgrade { backup = false,
        machine = FIXTURE .. "/market.lua", set_options = { claim = "2h" } })
      assert.is_true(result.changed)
      check(SELLERS[source])
    end)
  end

  for place, kind in ipairs { "regular", "interim" } do
    it("starts without its " .. kind .. " snapshot", function()
      local _, list = Cluster.sh("ls " .. dir .. "/market/data/snapshot-*")
      local paths = { list:match "^(%S+)%s+(%S+)%s*$" }
      local regular = assert(input.read(paths[place])):sub(89, 96)
      assert.equal(kind == "regular", regular == ("\0"):rep(8))
      assert(os.remove(paths[place]))
      serve "directory"
      local index = tonumber(paths[3 - place]:match "%d+$")
      assert.equal(index, select(2, node:status()).snapshot_index)
      check(SELLERS.directory)
    end)
  end
end)
