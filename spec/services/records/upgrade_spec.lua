-- SPDX-License-Identifier: MIT
--
-- Upgrades that change the definitions of collections.

local Rig = require "spec.services.rig"
local shop = require "spec.services.records.shop"
local workshop = require "spec.support.workshop"

local BY_N = { indexes = { n = { "n" } } }
local UNIQUE = { indexes = { n = { "n", unique = true } } }
local ITEMS = { { n = 5 }, { n = 4 }, { n = 5 } }
local OTHER = [[require("raft.records").define(S, "other")
  function S.query:sizes()
    return { self.other:count(), self._service.bytes, type(self.items) }
  end ]]

local function migrate(body)
  return "function S:migrate(image) " .. body .. " end"
end

local function check_refused(rig, source, text)
  local before = rig.machine:digest()
  assert.error_matches(function() rig:upgrade(source) end, text, 1, true)
  assert.equal(before, rig.machine:digest())
end

describe("an upgrade of a collection", function()
  it("names the records that do not fit", function()
    local rig = shop.open(BY_N, ITEMS)
    check_refused(rig, shop.source(UNIQUE), "the record {id = 3} does not fit"
      .. " the index n: the record {id = 1} of items already has {n = 5}")
    check_refused(rig, shop.source { key = { "n" } },
      "{id = 3} does not fit the new key of items: the record {id = 1}")
    check_refused(rig, shop.source { key = { "m" } }, "m in items, got nil")
  end)

  it("gives migrate the old indexes, and then the new ones", function()
    local rig = shop.open({ indexes = { old = { "n" } } }, ITEMS)
    rig:upgrade(shop.source(UNIQUE, migrate [[
      image.items:delete(image.items:by("old", 5):first().id)
      self:restore(image)
      self.items:put { n = self.items:by("n"):first().n - 1 }]]))
    local list = rig:ask("range", { "n" })
    assert.same({ 4, 2, 3 }, shop.column(list))
    assert.equal(shop.open(UNIQUE, list):ask "bytes", rig:ask "bytes")
  end)

  it("keeps the cursors of the indexes that stay", function()
    local rig = shop.open(BY_N, ITEMS)
    local options = { cursor = rig:ask("page", { "n" }, { limit = 1 }).cursor }
    local wider = { indexes = { a = { "id" }, n = { "n" } } }
    rig:upgrade(shop.source(wider))
    assert.same({ 1, 3 }, shop.column(rig:ask("range", { "n" }, options)))
    assert.equal(shop.open(wider, ITEMS):ask "bytes", rig:ask "bytes")
    rig:upgrade(shop.source { indexes = { n = { "-n" } } })
    assert.same({ nil, "invalid_cursor" },
      { rig:ask("page", { "n" }, options) })
  end)

  it("drops records only if migrate does", function()
    local rig, empty = shop.open(BY_N, ITEMS), shop.open(BY_N)
    check_refused(rig, OTHER, "set image.items = nil in migrate")
    check_refused(rig, OTHER .. migrate "self:restore(image)", "has records")
    check_refused(rig, "", "raft.records")
    rig:upgrade(OTHER .. migrate "image.items = nil self:restore(image)")
    assert.same({ 0, 0, "nil" }, rig:ask "sizes")
    empty:upgrade(OTHER)
    assert.same({ 0, 0, "nil" }, empty:ask "sizes")
  end)

  it("fails if init replaces it", function()
    local source = shop.source(BY_N, "function S:init() self.items = {} end")
    assert.matches("init: items is a collection", (select(2, Rig.new(source))))
    check_refused(shop.open(BY_N, ITEMS), source, "init: items is a collection")
  end)

  it("fails if migrate gives it two names", function()
    check_refused(shop.open(BY_N, ITEMS), shop.source(BY_N, OTHER .. migrate [[
      image.other = image.items
      self:restore(image)]]), "items and other are the same collection")
  end)

  it("fails if the last definition goes, and the module stays", function()
    check_refused(shop.open(BY_N, ITEMS), 'require "raft.records"',
      "items has records, but no definition")
  end)

  it("makes a plain field of it only in migrate", function()
    local plain = OTHER .. "function S:init() self.items = service.compact()"
      .. " end "
    local rig = shop.open(BY_N, ITEMS)
    check_refused(rig, plain, "items is still a collection")
    check_refused(shop.open(BY_N), plain, "items is still a collection")
    rig:upgrade(plain .. migrate "image.items = {} self:restore(image)")
    assert.same({ 0, 0, "userdata" }, rig:ask "sizes")
  end)

  it("numbers new records after those that had their own ids", function()
    local rig = shop.open({ key = { "id" } }, { { id = 1 }, { id = 7 } })
    rig:upgrade(shop.source {})
    assert.same({ id = 8 }, (rig:run("put", {})))
  end)

  it("rebuilds an index of which only 'where' differs", function()
    local function only(n)
      return { indexes = { some = { "id", where = { n = n } } } }
    end
    local rig = shop.open(only(5), ITEMS)
    rig:upgrade(shop.source(only(4)))
    assert.same({ 2 }, shop.column(rig:ask("range", { "some" })))
  end)

  it("frees the old rows while it changes the key", function()
    local rig = shop.open({}, ITEMS)
    assert(rig:upgrade(shop.source({ key = { "n", "id" } }, migrate [[
      local old = image.items.rows
      self:restore(image)
      assert(require("raft.ordered").count(old) == 0)]])))
    assert.same({ 2, 1, 3 }, shop.column(rig:ask("range", { "key" })))
  end)

  it("renames it", function()
    local rig = shop.open(BY_N, ITEMS)
    rig:upgrade(OTHER .. migrate [[
      image.other, image.items = image.items, nil
      self:restore(image)]])
    assert.same({ 3, shop.open({}, ITEMS):ask "bytes", "nil" }, rig:ask "sizes")
  end)

  it("makes it of a plain field", function()
    local rig = Rig.new "function S:init() self.items = { { n = 2 } } end"
    check_refused(rig, shop.source(BY_N), "items is no collection yet")
    rig:upgrade(shop.source(BY_N, migrate [[
      local old = image.items
      image.items = nil
      self:restore(image)
      for _, item in ipairs(old) do self.items:put(item) end]]))
    assert.same({ { id = 1, n = 2 } }, rig:ask("range", { "n" }))
  end)

  it("sets a field with the state at 40% of the memory #slow", function()
    local memory = 8 * 1024 * 1024 -- well above what the code needs
    local rig = Rig.of(assert(workshop.open(Rig.file_of(shop.source(BY_N, [[
      function S.command:fill(bytes)
        while self.items.bytes < bytes do
          self.items:put { n = 1, lists = { {}, {}, {}, {} } }
        end
      end]])), { memory = memory })))
    for percent = 1, 45 do -- one command would need memory for its undo log
      assert.same({}, { rig:run("fill", percent / 100 * memory) })
    end
    rig:upgrade(shop.source(BY_N, migrate [[
      self:restore(image)
      for item in self.items:range() do
        self.items:update(item.id, { fee = 1 })
      end]]))
    assert.equal(1, rig:ask("first", { "n" }, { reverse = true }).fee)
  end)
end)
