-- SPDX-License-Identifier: MIT
--
-- Counts of a computed index, against a list of records outside the machine.

local helper = require "spec.support.helper"
local listed = require "spec.services.records.listed"

local KEY = 'key = { "org", "id" }, '
local INDEXES = [[indexes = { tag = { records.from "tags" },
  org = { "org", records.from "tags" },
  n = { records.from "tags", "-n", "org" } }]]
local FIELDS = { tag = { "tags" }, org = { "org", "tags" },
  n = { "tags", "n", "org" } }
local VALUES = { tags = { "a", "a", "ab", "a\0", 7 }, n = { 1, 1, 1, 2, 3 },
  org = { 1, 1, 1, 2 } }
local MORE = [[
  local atomic = require "raft.atomic"
  function S.command:fail(record, key)
    self.items:put(record)
    self.items:delete(unpack(key))
    self:refuse "undone"
  end
  function S.command:fill(count)
    for id = 1, count do
      self.items:put { org = 1, id = id, n = id, tags = { "a" } }
    end
  end
  function S.query:count_within(steps, name)
    atomic.limit(steps)
    return self.items:by(name, "a"):count() .. " records"
  end
]]

local function pick(random, list)
  return list[random:integer(1, #list)]
end

-- A few keys are longer than their neighbours, which splits blocks.
local function new_record(random)
  local id, tags = random:integer(1, 300), {}
  for at = 1, random:integer(0, 4) do
    tags[at] = pick(random, VALUES.tags)
  end
  return { org = pick(random, VALUES.org), id = id % 97 == 0 and id + 0.5 or id,
    n = pick(random, VALUES.n), tags = tags }
end

local function write(rig, twin, random)
  local record, choice = new_record(random), random:integer(1, 6)
  local key = { record.org, record.id }
  if choice == 1 then
    local _, code = rig:run("fail", new_record(random), key)
    assert.equal("undone", code)
  elseif choice == 2 then
    rig:run("delete", key)
    twin[table.concat(key, " ")] = nil
  else
    assert(rig:run("put", record))
    twin[table.concat(key, " ")] = record
  end
end

local function new_selection(random)
  local by, options = { pick(random, { "tag", "org", "n" }) }, {}
  local fields = FIELDS[by[1]]
  for at = 1, random:integer(1, #fields) do
    by[at + 1] = pick(random, VALUES[fields[at]])
    if fields[at] == "tags" and random:integer(1, 4) == 1 then
      by[at + 1] = { by[at + 1], VALUES.tags[random:integer(1, 8)] }
    end
  end
  if fields[#by] and fields[#by] ~= "tags" then
    for _ = 1, random:integer(0, 2) do
      local bound = pick(random, { "min", "max", "above", "below" })
      options[bound] = random:integer(0, 4)
    end
  end
  options.reverse = random:integer(1, 2) == 1
  return by, options
end

local function list_of(value)
  return type(value) == "table" and value or { value }
end

local function is_selected(record, by, options)
  local fields = FIELDS[by[1]]
  for at = 2, #by do
    local has = {}
    for _, value in ipairs(list_of(record[fields[at - 1]])) do
      has[value] = true
    end
    for _, value in ipairs(list_of(by[at])) do
      if not has[value] then
        return false
      end
    end
  end
  local value = tonumber(record[fields[#by]] or 0) or 0
  return record.tags[1] and value >= (options.min or 0)
    and value <= (options.max or 9) and value > (options.above or -1)
    and value < (options.below or 9)
end

local function check(rig, twin, random)
  local count, by, options = 0, new_selection(random)
  for _, record in pairs(twin) do
    if is_selected(record, by, options) then
      count = count + 1
    end
  end
  assert.equal(count, rig:ask("count", by, options))
  options.limit = random:integer(1, 60)
  local page = rig:ask("page", by, options)
  if page.cursor then
    options.cursor, options.limit = page.cursor, nil
    assert.equal(count - #page.records, rig:ask("count", by, options))
  end
end

describe("the count of a computed index", function()
  it("agrees with a list, and is refused until the index is built", function()
    local random, rig, twin = helper.random(), listed.open(KEY, {}, MORE), {}
    for _ = 1, 200 do
      write(rig, twin, random)
    end
    rig:upgrade(listed.source(KEY .. INDEXES, MORE))
    for _ = 1, 4 do
      assert(not listed.tick(rig))
      write(rig, twin, random)
      assert.same({ nil, "indexing" }, { rig:ask("count", { "tag", "a" }) })
    end
    listed.settle(rig)
    for _ = 1, 300 do
      write(rig, twin, random)
      check(rig, twin, random)
    end
  end)

  -- The default limit has 10 steps for each of a million records.
  it("takes few steps, even if each record has its own block", function()
    local rig = listed.open(KEY .. INDEXES, {}, MORE)
    assert.equal("0 records", rig:ask("count_within", 500, "tag"))
    rig:run("fill", 1000)
    assert.equal("1000 records", rig:ask("count_within", 1000, "tag"))
    assert.equal("1000 records", rig:ask("count_within", 5000, "n"))
  end)

  it("is 0 if a cursor within a block lies beyond a bound", function()
    local rig, by = listed.open(KEY .. INDEXES), { "n", "a" }
    for id = 1, 3 do
      assert(rig:run("put", { org = 1, id = id, n = 1, tags = { "a" } }))
    end
    local cursor = rig:ask("page", by, { reverse = true, limit = 1 }).cursor
    assert.equal(0,
      rig:ask("count", by, { reverse = true, cursor = cursor, max = 0 }))
  end)
end)
