-- SPDX-License-Identifier: MIT
--
-- The store and the client's mirror against a model, and the mistakes that the
-- model finds.

local first_failure = require "spec.services.store.model"
local mistakes = require "spec.services.mistakes"

local IN_STORE = {
  { "shows the keys of an ended lease", "store/items",
    "id and service.map(self, items.ENDED)[id]", "nil", "is wrong" },
  { "hides keys that are newer than a deletion", "store/items",
    ", values.sortable(item.revision))", ")", "is wrong" },
  { "looks at one deleted prefix only", "store/items",
    "length = next(lengths, length)", "length = nil", "is wrong" },
  { "overwrites an ended key without its event", "store",
    "if change.has_ended then", "if false then", "wrong cause" },
  { "removes keys that are newer than a deletion", "store/removals",
    "item.revision < removal.revision)", "true)", "is wrong" },
  { "names the last cause of an end", "store/items",
    "first.revision < deleted.revision", "false", "wrong cause" },
  { "stops removing after one page", "store/removals",
    "    self:after(0, removals.TIMER)\n  else", "  else", "wrong" },
  { "does not renew", "leases", "  start(self, id, us, granted)", "-- ",
    "is wrong" },
  { "lets leases follow the wall clock", "leases", "self:after(ttl,",
    "self:at(self:time(ttl),", "is wrong" },
  { "counts its ids", "leases", 'self:token "leases") .. "@" .. tostring('
    .. "self:time())", "self._service.timers.serial)", "an id has come again" },
  { "attaches keys to an ended lease", "leases",
    "  if not lease_of(self, id) then\n    self:refuse",
    "  if false then\n    self:refuse", "has joined an ended lease" },
  { "skips the events between pages of a mirror", "store/mirror",
    "if position ~= last then", "if position ~= last and cursor.is_listed then",
    "the mirror is wrong" },
}

local IN_MIRROR = {
  { "waits for the events of ended keys", "    apply_removals(self)\n", "" },
  { "applies a deletion to newer keys", "item.revision < removal.revision",
    "true" },
  { "keeps old keys when it starts over",
    "    self.changes[key] = false\n  end\nend", "  end\nend" },
}

describe("the store", function()
  it("does what its model does #slow", function()
    assert.is_nil(first_failure(1, 4))
  end)

  for _, row in ipairs(IN_STORE) do
    it("differs from its model if it " .. row[1] .. " #full", function()
      assert.matches(row[5], mistakes.in_machine("services/" .. row[2]
        .. ".lua", row[3], row[4], function()
          return first_failure(1, 60) or "none"
        end), 1, true)
    end)
  end
end)

describe("a mirror", function()
  for _, row in ipairs(IN_MIRROR) do
    it("differs from the model if it " .. row[1] .. " #full", function()
      assert.matches("the mirror is wrong", mistakes.in_client("mirror", row[2],
        row[3], function() return first_failure(1, 60) or "none" end), 1, true)
    end)
  end
end)
