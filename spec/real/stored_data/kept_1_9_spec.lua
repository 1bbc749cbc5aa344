-- SPDX-License-Identifier: MIT
--
-- Opens what version 1.9.0 stored. Never change the archive;
-- spec/fixture/services/1.9.0/make.lua says what it holds.

local Cluster = require "spec.real.cluster"
local kept = require "spec.services.kept"
local raft = require "raft"
local shell = require "raft.internal.support.shell"

local SEATS = "spec/fixture/services/1.9.0/seats.lua"

describe("a stored service with the defaults of 1.9", function()
  local dir, node, client

  before_each(function()
    dir, node, client = Cluster.folder(), nil, nil
    shell.run("tar xzmf spec/fixture/services/1.9.0.tar.gz -C %s seats", dir)
  end)

  after_each(function()
    for _, open in pairs { client, node } do
      open:close()
    end
    shell.run("rm -rf %s", dir)
  end)

  local function check(sold)
    assert.same({ true, "ann" }, { client:query { "owner", "A1" } })
    assert.equal("taken", select(3, client:propose { "book", "A1", "cat" }))
    assert.same({ true, sold }, { client:query { "sold" } })
    assert.matches("resulting string too large",
      (select(2, client:propose { "square", 9000 })), 1, true)
  end

  for source, sold in pairs { directory = 2, backup = 1 } do
    it("keeps them, also after an upgrade: " .. source, function()
      local data = kept.data(dir .. "/seats", source)
      node = assert(raft.node { dir = data, limits = kept.LIMITS,
        listen = Cluster.host() .. ":7101" })
      client = assert(raft.client { node:address(), timeout = "60s" })
      check(sold)
      assert(raft.admin(data):upgrade { machine = SEATS, backup = false })
      check(sold)
    end)
  end
end)
