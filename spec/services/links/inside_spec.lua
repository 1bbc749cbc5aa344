-- SPDX-License-Identifier: MIT
--
-- Answers and hashes cannot show what the encoding drops. So here a machine
-- describes its random state from inside, and one that is restarted, restored
-- and upgraded must say the same as one that is left alone.

local Rig = require "spec.services.rig"
local helper = require "spec.support.helper"
local input = require "raft.internal.support.input"
local random = require "raft.internal.support.random"
local steps = require "spec.services.links.steps"

local SEEDS = helper.full and 100 or 1
local STEPS = 120

-- Two files have this text, and so constants of equal names and contents.
local CONSTANTS = [[
  local OPEN, KEY = {}, {}
  local PLANS = { [KEY] = {}, [true] = {}, [0.19] = {}, [raft.null] = {},
    [math.max] = {}, rates = { 2 / 2, 0 / 0 } }
  PLANS[ PLANS[KEY] ] = {}
  PLANS[require("raft.ordered").count] = {}
  local CHAIN = { last = {} }
  for _ = 1, 70 do CHAIN = { next = CHAIN } end
  local function keeper() local OWN = {} return function() return OWN end end
  local first, second = keeper(), keeper()
  local loaded = load("local L = {} return function() return L, G end", "=x",
    "t", { G = {} })()
  return function()
    local link = CHAIN
    while link.next do link = link.next end
    return { OPEN, PLANS[KEY], PLANS[true], PLANS[0.19], PLANS[raft.null],
      PLANS[math.max], PLANS.rates, PLANS[ PLANS[KEY] ], link.last, first(),
      second(), PLANS[require("raft.ordered").count], loaded() }
  end
]]

local SERVICE = Rig.file_of [[
  local values = require "values"
  require "order" require "ticket"
  local known = { classes = { service.class("A", { name = "A" }),
    service.class("B", { name = "B" }) } }
  function known.all()
    local all = require "order" ()
    for _, one in ipairs(require "ticket" ()) do table.insert(all, one) end
    return all
  end
  function known.name_of(t)
    for i, one in ipairs(known.all()) do
      if rawequal(one, t) then return "constant " .. i end
    end
  end
  function S:init()
    self.tree, self.map, self.all = {}, service.compact(), known.all()
  end
  function S.command:change() values.change(self, known) end
  function S.query:describe()
    return values.describe(self, known)
      .. values.describe({ tree = self.all }, known)
  end
]]

local PLAIN = [[
  local values, known = require "values", { name_of = function() end }
  local M = {}
  M.__index = M
  function M.new()
    return setmetatable({ tree = {}, map = MAP }, M)
  end
  function M:apply() values.change(self, known) end
  function M:query() return values.describe(self, known) end
  function M:snapshot() return { self.tree, self.map } end
  function M:restore(image) self.tree, self.map = image[1], image[2] end
  return M
]]

local function disturb(generator, member, original)
  local choice, in_background = generator:number(16), generator:number(8) == 1
  if choice == 1 then
    steps.restart(member, in_background)
  elseif choice == 2 then
    assert(steps.upgrade(member, member.machine:code(), in_background))
  elseif choice <= 10 then
    assert(member.machine:restore { (steps.save(original, in_background)) })
  end
end

local function run(files, seed)
  local generator = random.new(seed)
  local original, member = steps.open_files(files), steps.open_files(files)
  for step = 1, STEPS do
    local where = seed .. ":" .. step
    local entry = { command = { "change" },
      random = ("%016x"):format(generator:number(1000000000)) }
    assert.is_nil((select(2, original:apply(entry))), where)
    member:apply(entry)
    disturb(generator, member, original)
    assert.equal(assert(original:ask "describe"), member:ask "describe", where)
    assert.equal(original.machine:digest(), member.machine:digest(), where)
  end
  assert.equal("strong", (select(3, steps.save(member, true))))
  original.machine:close()
  member.machine:close()
end

describe("a restart cannot be seen from inside #slow", function()
  local values = assert(input.read "spec/fixture/inside/values.lua")
  local first = (tonumber(os.getenv "SPEC_SEED") or 1) * SEEDS
  for _, case in ipairs {
    { "a service", SERVICE },
    { "a plain machine", (PLAIN:gsub("MAP", "{}")) },
    { "a plain machine with a compact map",
      (PLAIN:gsub("MAP", 'require("raft.ordered").compact {}')) },
  } do
    it(case[1], function()
      for seed = first, first + SEEDS - 1 do
        run({ main = case[2], values = values, order = CONSTANTS,
          ticket = CONSTANTS }, seed)
      end
    end)
  end
end)

describe("a whole float", function()
  local SHARE = [[
    function S:init() self.shares = {} end
    function S.command:split() self.shares.a = -tonumber "0.0" end
    function S.query:is_kept() return 1 / self.shares.a < 0 end
    function S.query:kind() return type(self.shares) end
  ]]

  it("is an integer after a restart under semantics 4", function()
    local rig = steps.open(SHARE, { semantics = 4 })
    rig:run "split"
    assert.is_true(rig:ask "is_kept")
    steps.restart(rig)
    assert.is_false(rig:ask "is_kept")
  end)

  it("is an integer after an upgrade from or to semantics 4", function()
    for from, to in pairs { [4] = 5, [5] = 4 } do
      local rig = steps.open(SHARE, { semantics = from })
      rig:run "split"
      assert(steps.upgrade(rig, steps.code_of(SHARE, { semantics = to })))
      assert.is_false(rig:ask "is_kept")
    end
  end)

  it("is an integer once an upgrade makes its table compact", function()
    local compact = SHARE:gsub("{}", "service.compact()")
    local rig, twin = steps.open(SHARE), steps.open(compact)
    rig:run "split"
    twin:run "split"
    assert(steps.upgrade(rig, steps.code_of(compact)))
    assert.equal("userdata", rig:ask "kind")
    assert.equal(twin.machine:digest(), rig.machine:digest())
  end)

  it("does not stay in a constant if migrate has put it there", function()
    for _, float in ipairs { 'tonumber "0.0"', '-tonumber "0.0"' } do
      local source = [[local C = { 0 }
        function S:init() self.c = C end
        function S.query:text() return C[1] .. "" end
        function S:migrate(image) self:restore(image) self.c[1] = ]] .. float
        .. " end"
      local rig = steps.open(source, { semantics = 4 })
      assert(steps.upgrade(rig, steps.code_of(source)))
      assert.equal("0", rig:ask "text")
    end
  end)

  it("stays in a constant, in place of an equal number", function()
    local rig = steps.open("local C = { a = 0 }" .. SHARE:gsub("{}", "C"))
    rig:run "split"
    steps.restart(rig)
    assert.is_true(rig:ask "is_kept")
    assert(steps.upgrade(rig, rig.machine:code()))
    assert.is_true(rig:ask "is_kept")
  end)
end)

describe("members whose processors give a NaN different signs", function()
  it("agree on an upgrade", function()
    local hashes = {}
    for i, nan in ipairs { "0 / 0", "-(0 / 0)" } do
      local rig = steps.open_files { main = PLAIN:gsub("MAP", nan),
        values = "" }
      hashes[i] = assert(steps.upgrade(rig, rig.machine:code()))
    end
    assert.equal(hashes[1], hashes[2])
  end)
end)
