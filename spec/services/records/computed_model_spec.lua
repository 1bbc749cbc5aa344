-- SPDX-License-Identifier: MIT
--
-- Computed indexes against a scan, across rollbacks, restores and upgrades,
-- with timers and a watcher that read them.

local Rig = require "spec.services.rig"
local helper = require "spec.support.helper"
local listed = require "spec.services.records.listed"
local random = require "raft.internal.support.random"
local shop = require "spec.services.records.shop"

local VALUES = 5
-- The function turns each tag into (tag + shift) % VALUES.
local INDEX = [[x = { "org", records.from("tags", function(tags)
  for at, tag in ipairs(tags) do tags[at] = (tag + %d) %% 5 end
  return tags
end)%s }]]
local RESTS = { "", "", "", ', "-n"', ", where = { n = 1 }" }
local MORE = [[
  require "raft.atomic"
  function S.command:add(org, id) self.items:add(org, id, "n", 1) end
  function S.command:fail(record, id)
    self.items:put(record)
    self.items:delete(record.org, id)
    self:refuse "undone"
  end
  function S.query:uncounted()
    local index = self.items.indexes.x
    local bytes = self.items.bytes - self._service.bytes
    for key, block in pairs(index.postings) do
      bytes = bytes + 40 + #key + #block
    end
    for row, note in pairs(index.notes) do
      bytes = bytes + 40 + #row + service.size(note)
    end
    return bytes
  end
  local function count(self, value)
    return self.items:by("x", 1, value):count()
  end
  function S:init() self.counts = {} end
  function S.command:remind(number, value)
    self:after("5ms", "remind", number * 10 + value)
    self:publish("notes", { number = number, value = value })
  end
  function S.timer:remind(key)
    local counted = { key = key, all = {} }
    table.insert(self.counts, counted) -- a refusal must roll this back
    counted.count = count(self, key % 10)
    for item in self.items:by("key", 1):range() do
      table.insert(counted.all, item)
    end
  end
  function S.command:take_counts()
    local counts = self.counts
    self.counts = {}
    return counts
  end
  require("raft.callers").restrict_events(S, function(self, _, event)
    return count(self, event.value) >= 0
  end)
  function S.query:is_settled()
    return not records.progress(self, "records.index", "items")
  end
]]
local MIGRATE = [[function S:migrate(image)
  image.items:update(1, 3, { tags = { 4 } })
  self:restore(image)
  self.items:delete(1, 4)
  self.items:put { org = 2, id = 5, n = 1, tags = { 0, 1 } }
end]]
local KEY = 'key = { "org", "id" }, '

local Story = {}
Story.__index = Story

function Story:source(more)
  return listed.source(KEY .. 'indexes = { n = { "n" }, '
    .. INDEX:format(self.shift, self.rest) .. " }", MORE .. (more or ""))
end

function Story:pick(count)
  return self.random:number(count)
end

-- A few keys are longer than their neighbours.
function Story:id()
  local number = self:pick(self.size)
  return number % 37 == 0 and number + 0.5 or number
end

function Story:record()
  local tags = {}
  for at = 1, self:pick(5) - 1 do
    tags[at] = self:pick(VALUES) - 1
  end
  return { org = self:pick(8) == 1 and 2 or 1, id = self:id(), n = self:pick(2),
    tags = tags }
end

function Story:write()
  local rig, new, choice = self.rig, self:record(), self:pick(12)
  local key = { new.org, new.id }
  if choice <= 6 then
    assert(rig:run("put", new))
  elseif choice == 7 then
    assert.equal("undone", (select(2, rig:run("fail", new, self:id()))))
  elseif choice == 8 then
    assert(not select(2, rig:run("delete", key)))
  elseif choice == 9 then
    assert(not select(2, rig:run("add", new.org, new.id)))
  else
    local name = ({ "tags", "n", "other" })[choice - 9]
    assert(not select(2, rig:run("update", key, { [name] = new[name] or 1 })))
  end
end

function Story:restore()
  local other = assert(Rig.new(self:source()))
  assert(other:restore(self.rig))
  other.number = self.rig.number
  assert.same(self.rig:ask("range", { "key" }), other:ask("range", { "key" }))
  self.rig = other
end

function Story:upgrade(is_same)
  local rest = RESTS[self:pick(#RESTS)]
  if is_same then
    self:catch_up()
  elseif not self.rig:ask "is_settled" then
    self.seen.interrupted = true
  end
  if not is_same then
    self.shift, self.rest = self:pick(VALUES) - 1, rest
  end
  self.rig:upgrade(self:source(self:pick(2) == 1 and MIGRATE or ""))
  assert(not is_same or self.rig:ask "is_settled")
  self.seen.same = self.seen.same or is_same or nil
end

-- Returns the set of a record's values, as a string.
function Story:values_of(record, shift)
  local marks = { "-", "-", "-", "-", "-" }
  if record.n == 1 or not self.rest:find "where" then
    for _, tag in ipairs(record.tags) do
      marks[(tag + shift) % VALUES + 1] = "x"
    end
  end
  return table.concat(marks)
end

function Story:remind()
  self.reminded = self.reminded + 1
  self.pending[self.reminded] = true
  assert(not select(2, self.rig:run("remind", self.reminded,
    self:pick(VALUES) - 1)))
end

-- Each timer runs once, and counts what a scan of that moment counts.
function Story:tick()
  local was_closed = not self.rig:ask "is_settled"
  assert(not listed.tick(self.rig))
  for _, counted in ipairs(self.rig:run "take_counts") do
    local value, number = counted.key % 10, math.floor(counted.key / 10)
    local count = 0
    for _, record in ipairs(counted.all) do
      if self:values_of(record, self.shift):sub(value + 1, value + 1) == "x"
      then
        count = count + 1
      end
    end
    assert.same({ count, true, false },
      { counted.count, self.pending[number], was_closed })
    self.pending[number] = nil
  end
  if was_closed and self.rig:ask("timers.failed").timers[1] == nil
     and next(self.pending) then
    self.seen.held = true
  end
end

-- The watcher gets each event once, in order.
function Story:watch()
  local answer, code = self.rig:ask("events", "notes", self.position)
  if not answer then
    assert.equal("indexing", code)
    self.seen.watcher_waits = true
    return
  end
  for _, event in ipairs(answer.events) do
    self.watched = self.watched + 1
    assert.equal(self.watched, event.value.number)
  end
  self.position = answer.position
end

function Story:catch_up()
  for _ = 1, 1000 do
    self:tick()
    if not self.rig.next_tick then
      break
    end
  end
  self:watch()
  assert.same({ {}, self.reminded }, { self.pending, self.watched })
end

function Story:check_settled(all)
  local a, b = self:pick(VALUES) - 1, self:pick(VALUES) - 1
  local reverse, both, either = self:pick(2) == 1, {}, {}
  local function sort(list)
    table.sort(list, function(one, other)
      if one.first ~= other.first then
        return (one.first < other.first) ~= reverse
      elseif one.n ~= other.n and self.rest:find "%-n" then
        return (one.n > other.n) ~= reverse
      end
      return one.id ~= other.id and (one.id < other.id) ~= reverse
    end)
    return shop.column(list)
  end
  for _, record in ipairs(all) do
    local marks = self:values_of(record, self.shift)
    if marks:sub(a + 1, a + 1) .. marks:sub(b + 1, b + 1) == "xx" then
      both[#both + 1] = record
    end
    local first = marks:sub(a + 1, b + 1):find(reverse and "x%-*$" or "x")
    if first then
      either[#either + 1] = { id = record.id, n = record.n, first = first }
    end
  end
  for by, case in pairs { [{ "x", 1, { a, b } }] = { sort(both) },
    [{ "x", 1 }] = { sort(either), min = a, max = b } } do
    local options = { min = case.min, max = case.max, reverse = reverse }
    assert.equal(#case[1], self.rig:ask("count", by, options))
    assert.same(case[1], shop.column(self.rig:ask("range", by, options)))
    options.limit = self.limit
    assert.same(case[1], (listed.ids(self.rig, by, options)))
  end
end

function Story:check()
  local all = self.rig:ask("range", { "key", 1 })
  self.limit = self:pick(30)
  assert.equal(0, self.rig:ask "uncounted")
  if self.rig:ask "is_settled" then
    self:check_settled(all)
  else
    assert.equal("indexing", select(2, self.rig:ask("first", { "x" })))
    self.seen.refused = true
  end
  self:watch()
end

local function tell(seed, size, rounds, seen)
  local story = setmetatable({ random = random.new(seed), size = size,
    shift = 0, rest = "", seen = seen, reminded = 0, pending = {}, watched = 0,
    position = "0-0" }, Story)
  story.rig = assert(Rig.new(story:source()))
  for _ = 1, 3 * size do
    story:write()
  end
  for round = 1, rounds do
    local choice = story:pick(10)
    if round == rounds then -- the last upgrade interrupts a rebuild
      story:upgrade(true)
      story:upgrade()
      story:upgrade()
    elseif choice == 1 then
      story:restore()
    elseif choice <= 3 then
      story:upgrade(story:pick(4) == 1)
    elseif choice <= 5 then
      story:catch_up()
    end
    for _ = 1, story:pick(3) do
      story:remind()
      story:tick()
      for _ = 1, story:pick(10) do
        story:write()
      end
    end
    story:check()
  end
  story:catch_up()
  for _, record in ipairs(story.rig:ask("range", { "key" })) do
    assert(story.rig:run("delete", { record.org, record.id }))
  end
  assert.same({ 0, 0 }, { story.rig:ask "bytes", story.rig:ask "uncounted" })
end

describe("a computed index", function()
  it("agrees with a scan #long", function()
    local seen = {}
    tell(1, 30, helper.full and 80 or 20, seen)
    tell(2, 400, helper.full and 20 or 4, seen)
    assert.same({ interrupted = true, refused = true,
      same = true, held = true, watcher_waits = true }, seen)
  end)

  it("agrees with a scan, for more seeds #full", function()
    for seed = helper.first_seed + 2, helper.first_seed + 11 do
      tell(seed, seed % 2 == 0 and 600 or 40, 60, {})
    end
  end)
end)
