-- SPDX-License-Identifier: MIT
--
-- The primitives in C, which semantics 6 and 7 use, against the Lua of
-- semantics 5.

local helper = require "spec.support.helper"
local paths = require "spec.services.records.paths"

local ATOMIC, PLAIN, VALUES = paths.ATOMIC, paths.PLAIN, paths.VALUES
local assert_same, open, seed_of = paths.assert_same, paths.open, paths.seed_of

local CALLS = VALUES .. [[
records.define(S, "numbered", { indexes = INDEXES })
records.define(S, "keyed", { key = { "a", "b" }, indexes = INDEXES })
records.define(S, "plain", { key = { "id" } })
function S.command:call(seed, fails)
  local R = new_random(seed)
  local name = ({ "numbered", "keyed", "plain" })[R(3)]
  local method = ({ "put", "put", "update", "update", "get", "delete" })[R(6)]
  local list = name == "keyed" and { value(R), value(R) } or { id(R) }
  local count = R(30) > 1 and #list or R(4) - 1
  if method == "put" then
    list, count = { (record(R, 8)) }, 1
  elseif method == "update" then
    count = count + 1
    list[count] = record(R, 2)
  end
  local before = steps()
  local ok, result = pcall(self[name][method], self[name],
    unpack(list, 1, count))
  assert(not fails, "fails")
  return { steps = steps() - before, ok = ok, result = result }
end
function S.query:stored()
  local all = { self._service.bytes, self._service.accounts }
  for _, one in ipairs { self.numbered, self.keyed, self.plain } do
    all[#all + 1] = { one.rows, one.entries, one.bytes, one.last_id }
  end
  return all
end
]]

local INDEXES = [[local INDEXES = { a = { "a", "-id" }, b = { "-b", "c" },
  u = { "u", unique = true }, w = { "c", where = { a = 1.0, b = true } },
  v = { "-a", "c", unique = true, where = { a = "x" } } }
]]

local function compare(head, options)
  local source = head .. INDEXES .. CALLS
  local in_lua, in_c = open(source, 5, options), open(source, 6, options)
  local restored, newer = open(source, 6, options), open(source, 7, options)
  local uncompiled = open(paths.IN_LUA .. source, 7, options)
  for round = 1, helper.full and 1500 or 500 do
    local seed, fails = seed_of(round), round % 8 == 0
    local case = "seed " .. seed
    local slow, fast = in_lua:run("call", seed, fails),
      in_c:run("call", seed, fails)
    assert_same(fast, restored:run("call", seed, fails), case)
    local faster = newer:run("call", seed, fails)
    local slower = uncompiled:run("call", seed, fails)
    if not fails then
      assert(fast.steps <= slow.steps, case)
      assert(faster.steps <= slower.steps, case)
      slow.steps, faster.steps = fast.steps, fast.steps
      assert_same(slow, fast, case)
      assert_same(slow, faster, case)
    end
    if round % 100 == 0 then
      assert_same(assert(in_lua:ask "stored"), in_c:ask "stored", case)
      assert_same(in_lua:ask "stored", newer:ask "stored", case)
      assert(restored:restore(in_c))
    end
  end
  source = head .. INDEXES:gsub('"%-', '"') .. CALLS
  in_lua:upgrade(source, options, 5)
  in_c:upgrade(source, options, 6)
  assert_same(assert(in_lua:ask "stored"), in_c:ask "stored", "new indexes")
end

describe("the primitives of records #slow", function()
  it("equal Lua in no more steps, also after a restore", function()
    compare(ATOMIC)
  end)

  it("equal Lua at the limit on bytes", function()
    compare(ATOMIC, { bytes = 9000 })
  end)

  it("equal Lua where nothing rolls a refusal back", function()
    compare(PLAIN, { bytes = 30000 })
  end)

  local WIDE = ATOMIC .. [[
    local atomic, indexes = require "raft.atomic", {}
    for i = 1, COUNT do indexes["i" .. i] = { "f" .. i, unique = true } end
    require("raft.records").define(S, "all", { indexes = indexes })
    function S.command:put(text, limit)
      local record = {}
      for i = 1, COUNT do record["f" .. i] = text end
      local before = steps()
      if limit then atomic.limit(limit) end
      self.all:put(record)
      return steps() - before
    end
    function S.command:churn()
      for i = 1, 600 do
        self.all:update(1, { f1 = i, text = ("x"):rep(4000 + i) })
      end
      error("churned", 0)
    end
    function S.query:stored()
      return { self.all.rows, self.all.entries, self.all.bytes,
        self.all.last_id, self._service.bytes }
    end]]

  it("take up to 32 indexes, and name the first duplicate", function()
    local steps = {}
    for count = 32, 33 do
      local source = WIDE:gsub("COUNT", count)
      local rig, restored = open(source, 6), open(source, 6)
      steps[count] = assert(rig:run("put", "a"))
      assert(restored:restore(rig))
      for _, one in ipairs { rig, restored } do
        local entry = { index = 2, command = { "put", "a" } }
        assert.matches("{f1 = a}", one.machine:apply({ entry })[1].value)
      end
    end
    assert(steps[32] * 2 < steps[33])
  end)

  it("are rolled back from any step, and from a pruned journal", function()
    local rig = open(WIDE:gsub("COUNT", 3), 6)
    local steps = assert(rig:run("put", "a"))
    local before = assert(rig:ask "stored")
    for limit = 1, steps - 1 do
      assert.is_nil((rig:run("put", "b", limit)))
      assert.same(before, rig:ask "stored")
    end
    assert.same({ nil, "churned" }, { rig:run "churn" })
    assert.same(before, rig:ask "stored")
  end)

  it("build an index in several calls", function()
    local shop = require "spec.services.records.shop"
    local rig = shop.open({}, {}, [[function S.command:fill()
      for n = 1, 2100 do self.items:put { n = n, m = n % 2099 } end
    end]])
    rig:run "fill"
    rig:upgrade(shop.source { indexes = { n = { "n" } } }, nil, 6)
    assert.equal(2100, rig:ask("count", { "n" }))
    assert.error_matches(function()
      rig:upgrade(shop.source { indexes = { m = { "m", unique = true } } },
        nil, 6)
    end, "the record {id = 2100} does not fit the index m")
  end)

  it("take any arguments, and decline for free", function()
    local source = ATOMIC .. INDEXES .. VALUES .. [[
      local c = require "raft.records.primitives"
      local definition = require "raft.records.definition"
      local store = require "raft.records.store"
      local function damage(R, t, all)
        local keys = ordered.keys(t)
        local key = keys[R(#keys + 1)] or #keys + 1
        if type(t[key]) == "table" and R(5) > 1 then
          return damage(R, t[key], all)
        end
        t[key] = ({ value(R), value(R), all.rows, type, ("x"):rep(2047 + R(2)),
          { ("a"):rep(20):match(("(a)"):rep(20)) } })[R(7)]
      end
      function S.command:call(seed)
        local R = new_random(seed)
        local all = store.new("all", definition.read { indexes = INDEXES })
        local rows, row = all.rows, c.row(all.key.tag, 1, false, 1)
        local function counter() rows[row], all.entries = nil, nil end
        c.write(all, nil, { a = 1, b = true, c = 2, u = 3 }, type)
        if R(4) == 1 then rows[row] = value(R) end
        local name = ({ "encode", "row", "fill", "write", "write" })[R(5)]
        local list = ({ encode = { value(R), true },
          row = { "1:", 1, false, value(R) },
          fill = { rows, all.entries, all.indexes.w, "" },
          write = { all, R(2) == 1 and row or nil, record(R, 3), counter },
        })[name]
        for _ = 1, R(3) do damage(R, R(2) == 1 and list or all, all) end
        local count = R(9) > 1 and 4 or R(6) - 1
        local function measure(...)
          local before = steps()
          local result = c[name](...)
          local used = steps() - before
          return { result = result, steps = used }
        end
        return measure(unpack(list, 1, count))
      end]]
    local rig, other, declined = open(source, 6), open(source, 6), 0
    local rounds = helper.full and 2000 or 600
    for round = 1, rounds do
      local seed = seed_of(round)
      local answer = assert(rig:run("call", seed))
      assert_same(answer, other:run("call", seed), "seed " .. seed)
      if not answer.result then
        declined = declined + 1
        assert.equal(0, answer.steps)
      end
    end
    assert(declined > 0.2 * rounds and declined < 0.8 * rounds, declined)
  end)
end)
