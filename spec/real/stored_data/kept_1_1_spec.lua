-- SPDX-License-Identifier: MIT
--
-- Opens the atomic service that version 1.1.0 stored under semantics 5. Never
-- change the archive; spec/fixture/services/1.1.0/make.lua says what it holds.

local Member = require "spec.real.stored_data.kept_member"
local input = require "raft.internal.support.input"

local SELLERS = { directory = { "ann", "bob", "cy" }, backup = { "ann" } }

describe("an atomic service of version 1.1.0", function()
  local member, known, client

  before_each(function()
    member = Member.unpack("1.1.0", "market")
    known = member.known
  end)

  after_each(function()
    member:close()
  end)

  local function check(sellers)
    for i, name in ipairs(sellers) do
      local _, seller = assert(client:query { "seller", name })
      assert.same(known[name], seller)
      assert.same({ (4 + i) .. ".0", true, true, 2 },
        { seller.price, seller.is_negative, seller.has_fee, #seller.offers })
      assert.equal(name, (select(2, client:propose { "buy" })))
    end
  end

  for _, name in ipairs { "directory", "backup #all" } do
    local source = name:match "%a+"

    it("counts the same steps, from its " .. name, function()
      client = member:serve(source)
      assert(client:propose { "spin", "ann", known.ann.rounds })
      assert.is_nil((client:propose { "spin", "ann", known.ann.rounds + 1 }))
      check(SELLERS[source])
    end)

    it("keeps its records in an upgrade, from its " .. name, function()
      client = member:serve(source)
      member:upgrade()
      check(SELLERS[source])
    end)
  end

  for place, kind in ipairs { "regular", "interim" } do
    it("starts without its " .. kind .. " snapshot", function()
      local paths = member:snapshots()
      local regular = assert(input.read(paths[place])):sub(89, 96)
      assert.equal(kind == "regular", regular == ("\0"):rep(8))
      assert(os.remove(paths[place]))
      client = member:serve "directory"
      local index = tonumber(paths[3 - place]:match "%d+$")
      assert.equal(index, member:status().snapshot_index)
      check(SELLERS.directory)
    end)
  end
end)
