-- SPDX-License-Identifier: MIT
--
-- The list of a call's arguments, which the search and the shrinker change.

local arguments = require "raft.internal.fuzz.generate.arguments"
local saved = require "raft.saved"

local ORDER = { name = "order", parameters = { "lines" },
  types = { { item = { fields = { count = {} } } } } }

describe("the arguments of a call", function()
  it("can be changed at any depth, and the original stays", function()
    local call = { "order", { { count = 7 } } }
    local copy, list = arguments.of_call(call, ORDER)
    local count = list[#list]
    count.holder[count.key] = 1
    assert.same({ "order", { { count = 1 } } }, copy)
    assert.same({ "order", { { count = 7 } } }, call)
  end)

  it("have a path only where they are declared", function()
    local _, list = arguments.of_call({ "order", { { count = 7, note = "" } } },
      ORDER)
    assert.equal("order lines.count", list[3].path)
    assert.same({ "note" }, { list[4].name, list[4].path })
  end)

  it("include a reference, but not its fields", function()
    local _, list = arguments.of_call({ "order", saved.answer { "cart" } },
      ORDER)
    assert.equal(1, #list)
  end)
end)
