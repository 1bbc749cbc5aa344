-- SPDX-License-Identifier: MIT
--
-- Which steps the guided search takes for new.

local Rows = require "raft.internal.fuzz.search.rows"
local core = require "raft.core"
local features = require "raft.internal.fuzz.search.features"

-- Changes one row to each of these in turn. Returns for each change whether it
-- has shown a new pair of facts.
local function news_of(versions)
  local rows, is_seen, news = Rows.new { fields = {}, strings = {} }, {}, {}
  for at, row in ipairs(versions) do
    local before = rows.view
    rows:read(select(2, core.encode { jobs = { row } }))
    if before then
      news[at - 1] = false
      for _, pair in ipairs(features.of(before, rows.view, 0).pairs) do
        news[at - 1], is_seen[pair] = news[at - 1] or not is_seen[pair], true
      end
    end
  end
  return news
end

describe("the rows of the first state", function()
  it("are read in turn if they are many, or once they have changed", function()
    local rows, seats = Rows.new { fields = {}, strings = {} }, {}
    local function read()
      rows:read(select(2, core.encode { seats = seats }))
      return rows.view.by_key
    end
    for i = 1, 100 do
      seats[i] = { n = 1 }
    end
    read()
    seats[50].n = 2
    local is_seen = {}
    for round = 1, 25 do
      rows.round = round
      assert.truthy(read()[50])
      assert.is_true(rows.view.size < 20)
      for key in pairs(rows.view.by_key) do
        is_seen[key] = true
      end
    end
    assert.equal(100, #is_seen)
  end)
end)

describe("the features of the guided search", function()
  it("tell the values of a small counter apart", function()
    assert.same({ true, true, true }, news_of {
      { tries = 0 }, { tries = 1 }, { tries = 2 }, { tries = 3 } })
  end)

  it("do not tell the values of an amount apart", function()
    assert.same({ true, false, false }, news_of {
      { cash = 0 }, { cash = 2 }, { cash = 4 }, { cash = 5 } })
  end)

  it("tell that a number has reached its limit", function()
    assert.same({ false, true }, news_of { { sent = 10, size = 40 },
      { sent = 20, size = 40 }, { sent = 40, size = 40 } })
  end)

  it("take no number for a limit that was passed", function()
    assert.same({ false, false, false }, news_of { { sent = 10, id = 40 },
      { sent = 20, id = 40 }, { sent = 60, id = 40 }, { sent = 40, id = 40 } })
  end)

  it("take three facts for new only with a status among them", function()
    local function is_last_new(yes, no)
      return news_of { { a = no }, { a = yes, b = true }, { a = no },
        { a = yes, c = true }, { a = no }, { a = no, b = true, c = true },
        { a = yes }, { a = yes, b = true, c = true } }[7]
    end
    assert.is_false(is_last_new(true, false))
    assert.is_true(is_last_new("undoing", "doing"))
  end)
end)
