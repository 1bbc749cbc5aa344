-- SPDX-License-Identifier: MIT
--
-- Compares a collection with a list that is filtered and sorted for each read,
-- across random writes, failed commands, restarts and upgrades.

local helper = require "spec.support.helper"
local null = require("raft").null
local random = require "raft.internal.support.random"
local shop = require "spec.services.records.shop"

local FIELDS = { "a", "b", "c", "id" }
local KEYS = { { "id" }, { "a", "id" }, { "id", "b" } }
local VALUES = { -1e300, -65536, -1.5, -1, 0, 2 ^ -30, 1, 1.25, 255, 256, 65536,
  2 ^ 53 - 1, math.huge, "", "\0", "\0\0", "\1", "a", "a\0", "ab", "a\255",
  "\255", false, true }
local COMMANDS = [[
args.command(S, "fail", { name = args.string() }, { first = args.raw() },
  { second = args.optional(args.raw()) })
function S.command:fail(name, ...)
  S.command[name](self, ...)
  error("failed", 0)
end
function S.command:clear(key)
  for item in self.items:range() do
    self.items:delete(unpack({ item[key[1] ], item[key[2] ] }, 1, #key))
  end
  return { self._service.bytes, self.items.bytes, (next(self.items.entries)) }
end
]]
local MIGRATE = "function S:migrate(image) self:restore(image) end"

-- ---- the model --------------------------------------------------------------

local RANK = {} -- VALUES is in order
for at, value in ipairs(VALUES) do
  RANK[value] = at
end

local function less(one, other)
  return RANK[one] < RANK[other]
end

local function field_of(word)
  return word:match "%a+"
end

-- Returns true or false, or nil for a tie.
local function is_before(index, one, other)
  for _, word in ipairs(index) do
    local x, y = one[field_of(word)], other[field_of(word)]
    if x ~= y then
      return less(x, y) == (word == field_of(word))
    end
  end
  return nil
end

local function filter(list, keeps)
  local kept = {}
  for _, record in ipairs(list) do
    if keeps(record) then
      kept[#kept + 1] = record
    end
  end
  return kept
end

local function listed(list, index)
  return filter(list, function(record)
    for _, word in ipairs(index) do
      if record[field_of(word)] == nil then
        return false
      end
    end
    return not index.where or record.c == index.where.c
  end)
end

local function has_tie(list, index)
  local is_seen = {}
  for _, record in ipairs(list) do
    local combination = 0
    for _, word in ipairs(index) do
      combination = 100 * combination + RANK[record[field_of(word)]]
    end
    if is_seen[combination] then
      return true
    end
    is_seen[combination] = true
  end
  return false
end

local function fits(list, definition)
  for _, index in pairs(definition.indexes) do
    if index.unique and has_tie(listed(list, index), index) then
      return false
    end
  end
  return #listed(list, definition.key) == #list
    and not has_tie(list, definition.key)
end

local function is_within(value, o)
  return (o.min == nil or not less(value, o.min))
    and (o.max == nil or not less(o.max, value))
    and (o.above == nil or less(o.above, value))
    and (o.below == nil or less(value, o.below))
end

local function expected(run, by, options, after)
  local key = run.definition.key
  local index = run.definition.indexes[by[1]] or key
  local function precedes(one, other)
    if options.reverse then
      one, other = other, one
    end
    local verdict = is_before(index, one, other)
    return verdict or verdict == nil and is_before(key, one, other)
  end
  local list = filter(listed(run.list, index), function(record)
    for at = 2, #by do
      if record[field_of(index[at - 1])] ~= by[at] then
        return false
      end
    end
    return is_within(record[field_of(index[#by] or "id")], options)
      and (not after or precedes(after, record))
  end)
  table.sort(list, precedes)
  return list
end

-- ---- random steps -----------------------------------------------------------

local function pick(run, list)
  return list[run.random:number(#list)]
end

local function one_in(run, count)
  return run.random:number(count) == 1
end

local function new_index(run)
  local index = { unique = one_in(run, 4) }
  for at = 1, run.random:number(3) do
    index[at] = pick(run, { "", "-" }) .. pick(run, FIELDS)
  end
  if one_in(run, 4) then
    index.where = { c = pick(run, run.values) }
  end
  return index
end

local function new_definition(run, old)
  local new = { key = one_in(run, 3) and pick(run, KEYS) or old.key,
    indexes = {} }
  for _, name in ipairs { "x", "y", "z" } do
    if old.indexes[name] and one_in(run, 2) then
      new.indexes[name] = old.indexes[name]
    elseif not one_in(run, 4) then
      new.indexes[name] = new_index(run)
    end
  end
  return new
end

local function write(run)
  local new, key = { id = pick(run, VALUES), a = pick(run, run.values),
    b = pick(run, run.values), c = pick(run, run.values) }, {}
  local verb, old = pick(run, { "put", "put", "put", "update", "delete" }), nil
  if #run.list > 30 then
    verb = "delete"
  end
  if verb ~= "put" and run.list[1] then
    old = pick(run, run.list)
    new.id, new.a, new.b = old.id, old.a, old.b
  end
  if one_in(run, 5) then
    new.c = nil
  end
  for at, field in ipairs(run.definition.key) do
    key[at] = new[field]
  end
  local list = filter(run.list, function(record)
    return is_before(run.definition.key, record, new) ~= nil
  end)
  local command, result = { verb, key }, old
  if verb == "put" or not old then
    command, result, list[#list + 1] = { "put", new }, new, new
  elseif verb == "update" then
    command[3] = { c = new.c == nil and null or new.c }
    result, list[#list + 1] = new, new
  end
  local answer = { result }
  if one_in(run, 6) then
    table.insert(command, 1, "fail")
    answer = { nil, "failed" }
  end
  if not fits(list, run.definition) then
    answer, run.seen.duplicate = { nil, "duplicate" }, true
  elseif answer[1] or not run.is_atomic then
    run.list = list
  end
  assert.same(answer, { run.rig:apply { command = command } })
  assert.same(filter(run.list, function(record)
    return is_before(run.definition.key, record, new) == nil
  end), { (run.rig:ask("get", key)) })
end

local function restart(run)
  local other = shop.open(run.definition, nil, run.more)
  assert(other:restore(run.rig))
  assert.equal(run.rig.machine:digest(), other.machine:digest())
  run.rig.machine:close()
  run.rig = other
end

local function upgrade(run)
  local new = new_definition(run, run.definition)
  local ok, message = pcall(run.rig.upgrade, run.rig,
    shop.source(new, run.more .. pick(run, { "", MIGRATE })))
  assert.equal(fits(run.list, new), ok, not ok and message or nil)
  run.seen[ok and "upgrade" or "failed_upgrade"] = true
  if ok then
    run.definition = new
  end
end

local function read_pages(run, by, options)
  local after
  options.limit = run.random:number(8)
  repeat
    local list = expected(run, by, options, after)
    local page = assert(run.rig:ask("page", by, options))
    assert.equal(#list > options.limit, page.cursor ~= nil)
    for at = #list, options.limit + 1, -1 do
      list[at], run.seen.cursor = nil, true
    end
    assert.same(list, page.records)
    after, options.cursor = list[#list], page.cursor
    write(run)
    if one_in(run, 30) then
      restart(run)
    end
  until not page.cursor
end

local function read(run)
  local by = { pick(run, { "x", "y", "z", "key" }) }
  local index = run.definition.indexes[by[1]]
  if not index then
    by, index = { "key" }, run.definition.key
  end
  while index[#by] and one_in(run, 3) do
    by[#by + 1] = pick(run, run.values)
  end
  local options = { reverse = one_in(run, 2) }
  while index[#by] and one_in(run, 2) do
    options[pick(run, { "min", "max", "above", "below" })]
      = pick(run, pick(run, { VALUES, run.values }))
  end
  local list = expected(run, by, options)
  assert.same(list, run.rig:ask("range", by, options))
  assert.same({ list[1] }, { run.rig:ask("first", by, options) })
  assert.equal(#list, run.rig:ask("count", by, options))
  assert.equal(#run.list, run.rig:ask "size")
  read_pages(run, by, options)
end

local function play(seed, is_atomic, seen)
  local run = { random = random.new(seed), list = {}, values = {}, seen = seen,
    is_atomic = is_atomic,
    more = COMMANDS .. (is_atomic and "" or 'require "raft.no_rollback"\n') }
  for at = 1, 5 do
    run.values[at] = pick(run, VALUES)
  end
  run.definition = new_definition(run, { key = pick(run, KEYS), indexes = {} })
  run.rig = shop.open(run.definition, nil, run.more)
  for step = 1, 60 do
    write(run)
    read(run)
    if step % 15 == 5 then
      upgrade(run)
    end
  end
  assert.same({ 0, 0 }, run.rig:run("clear", run.definition.key))
  run.rig.machine:close()
end

describe("a collection equals a sorted list", function()
  local function check(seeds, is_atomic)
    local seen = {}
    for seed = 1, seeds do
      local ok, failure = pcall(play, seed, is_atomic, seen)
      assert(ok, "seed " .. seed .. ": " .. tostring(failure))
    end
    assert.same({ cursor = true, duplicate = true, upgrade = true,
      failed_upgrade = true }, seen)
  end

  it("across failures, restarts and upgrades #slow", function()
    check(helper.full and 30 or 2, false)
  end)

  it("whose failed commands are undone #slow", function()
    check(helper.full and 10 or 1, true)
  end)
end)
