-- SPDX-License-Identifier: MIT
--
-- Random edits of random services: the trial of an upgrade must refuse each
-- harmful one, and no harmless one. EDITS sets the number of upgrades.

local Rig = require "spec.services.rig"
local log_replay = require "raft.internal.member.log_replay"
local random = require "raft.internal.support.random"
local try = require "spec.services.try_upgrade"

local COUNT = tonumber(os.getenv "EDITS" or "25")
local SEED = tonumber(os.getenv "SPEC_SEED" or "1")

-- Ways to keep data in the field F. A command has a key and an amount n.
local STORES = {
  { first = "0", add = "self.F = self.F + n", set = "self.F = self.F * 100" },
  { first = "{}", add = "self.F[key] = (self.F[key] or 0) + n",
    set = "for k, n in pairs(self.F) do self.F[k] = n * 100 end",
    nest = "for k, n in pairs(self.F) do self.F[k] = { n = n } end",
    add_nested = "self.F[key] = self.F[key] or { n = 0 }"
      .. " self.F[key].n = self.F[key].n + n" },
  { first = "service.compact {}", add = "self.F[key] = (self.F[key] or 0) + n",
    set = "for k, n in pairs(self.F) do self.F[k] = n * 100 end" },
  { first = "{}", add = "table.insert(self.F, { key = key, n = n })",
    set = "for _, one in ipairs(self.F) do one.n = one.n * 100 end" },
  { add = "self.F:put { key = key, n = n }", is_collection = true,
    set = "for r in self.F:range() do"
      .. " self.F:update(r.id, { n = r.n * 100 }) end" },
}

local function text_of(plan)
  local lines, init = { 'local records = require "raft.records"' }, {}
  for _, field in ipairs(plan.fields) do
    local function add(list, text)
      table.insert(list, (text:gsub("%f[%w]F%f[%W]", field.name)))
    end
    if field.store.is_collection then
      add(lines, ('records.define(S, "F", { indexes = { %s } })')
        :format(field.index or ""))
    else
      add(init, "self.F = " .. field.store.first)
    end
    if field.command then
      add(lines, ("function S.command:%s(key, n) %s %s end"):format(
        field.command, field.add or field.store.add, field.more or ""))
    end
  end
  table.insert(lines, "function S.timer:ring() end " .. (plan.more or ""))
  table.insert(lines, ("function S:init() %s %s end"):format(
    table.concat(init, " "), plan.init or ""))
  if plan.steps[1] or plan.skips_restore then
    table.insert(lines, ("S.version = 2 function S:migrate(image, from) %s"
      .. " if %s then %s end %s end"):format(
      plan.skips_restore and "" or "self:restore(image)",
      "not from.version", table.concat(plan.steps, " "), plan.always or ""))
  end
  return table.concat(lines, "\n")
end

local function on(field, text)
  return (text:gsub("%f[%w]F%f[%W]", field.name))
end

-- Each edit changes a plan and one of its fields. It returns false if it does
-- not fit that field.
local HARMLESS = {
  function(_, field) field.more = "return n" end,
  function(_, field) field.more = 'self:refuse "closed"' end,
  function(plan) plan.init = "self.fresh = { limit = 5, names = {} }" end,
  function(plan) plan.more = "function S.query:ping() return 1 end" end,
  function(plan) plan.more = 'service.every(S, "1h", "ring")' end,
  function(_, field)
    field.index = not field.index and 'by_n = { "n" }' or nil
    return field.store.is_collection or false
  end,
  function(plan, field)
    table.insert(plan.steps, on(field, field.store.set))
  end,
  function(plan) table.insert(plan.steps, 'self.currency = "EUR"') end,
  function(plan, field)
    if field.store.is_collection then
      return false
    end
    table.insert(plan.steps, on(field, "self.F_2, self.F = self.F, nil"))
    field.name = field.name .. "_2"
  end,
  function(plan, field)
    if not field.store.nest then
      return false
    end
    table.insert(plan.steps, on(field, field.store.nest))
    field.add = field.store.add_nested
  end,
}

local HARMFUL = {
  function(plan) plan.skips_restore = true end,
  function(_, field) field.name = field.name .. "_2" end,
  function(_, field) field.command = nil end,
  function(_, field) field.more = "return key.missing.field" end,
  function(plan) plan.init = 'self:after("1s", "ring", "new")' end,
  function(plan, field)
    table.insert(plan.steps, "")
    plan.always = on(field, field.store.set)
  end,
  function(plan, field)
    local step = field.store.is_collection and "self.F:delete(1)"
      or "self.F = nil"
    table.insert(plan.steps, on(field, step))
  end,
  function(_, field) -- a forgotten migrate
    field.add = field.store.add_nested
    return field.add ~= nil
  end,
}

-- Returns the names of the findings, and the two texts.
local function upgrade(seed, is_harmful)
  local generator = random.new(seed)
  local function pick(list) return list[generator:number(#list)] end
  local plan, commands = { fields = {}, steps = {} }, {}
  for i = 1, 2 + generator:number(3) do
    plan.fields[i] = { name = "f" .. i, command = "add" .. i,
      store = pick(STORES),
      index = generator:number(2) == 1 and 'by_key = { "key" }' or nil }
    for _ = 1, generator:number(6) do
      table.insert(commands, generator:number(#commands + 1),
        { "add" .. i, "key" .. generator:number(4), generator:number(9) })
    end
  end
  local old = text_of(plan)
  local rig = assert(Rig.new(old))
  for _, command in ipairs(commands) do
    assert(not select(2, rig:apply { command = command }))
  end
  for i, field in ipairs(plan.fields) do
    local is_last = i == #plan.fields
    if is_last or generator:number(2) == 1 then
      repeat
        local edit = pick(is_last and is_harmful and HARMFUL or HARMLESS)
      until edit(plan, field) ~= false
    end
  end
  local is_converted, names = pcall(try, rig, text_of(plan),
    { commands = commands })
  if not is_converted then -- the members would refuse it too
    names = assert(log_replay.is_failure(names) and names.message, names)
  end
  rig.machine:close()
  return names, ("seed %d:\n%s\n-->\n%s"):format(seed, old, text_of(plan))
end

describe("random edits of a service #long", function()
  it("ask nothing if they are harmless", function()
    for number = 1, COUNT do
      local names, story = upgrade(SEED * 100000 + number, false)
      assert.equal("", names, story)
    end
  end)

  it("are refused if one of them is harmful", function()
    for number = 1, COUNT do
      local names, story = upgrade(SEED * 100000 + number, true)
      assert.not_equal("", names, story)
    end
  end)
end)
