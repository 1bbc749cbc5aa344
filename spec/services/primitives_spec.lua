-- SPDX-License-Identifier: MIT
--
-- The primitives of the service library do what the Lua that they stand for
-- would do.

local Rig = require "spec.services.rig"
local core = require "raft.core"
local helper = require "spec.support.helper"
local random_value = require "spec.support.random_value"

local SOURCE = [[
  local primitives = require "raft.service.primitives"
  local measure, pack = primitives.measure, primitives.pack
  local peek, put = primitives.peek, primitives.put
  local function nested(depth)
    return depth > 0 and { nested(depth - 1) } or 1
  end
  function S:init() self.map = service.compact() end
  function S.command:put(box) return put(self.map, "k", 7, box[1], "end") end
  function S.command:assign(box) self.map.k = { 7, box[1], "end" } end
  function S.command:holes() put(self.map, 1, nil, false, nil) end
  function S.command:nest(depth) put(self.map, "k", nested(depth)) end
  function S.command:long(size)
    return put(self.map, "k", 1, ("x"):rep(size))
  end
  function S.command:nest_packed(inner, outer)
    local value = pack(nested(inner))
    for _ = 1, outer do value = { value } end
    self.map.k = value
  end
  function S.command:bad() put(self.map, "k", 1, { type }) end
  function S.command:regret() put(self.map, "k", 0) self:refuse "no" end
  function S.command:record(box)
    self.map.k = { a = box, value = pack(box), z = 1 }
    return { { measure(self.map, "k", "value") }, service.size(box),
      service.size(pack(box)), self.map.k.value }
  end
  function S.query:measure(key, name)
    return { measure(self.map, key, name) }
  end
  function S.query:peek(key, count) return { peek(self.map, key, count) } end
  function S.query:sortable(...) return primitives.sortable(...) end
  local args = require "raft.arguments"
  for _, name in ipairs { "put", "assign", "record" } do
    args.command(S, name, { box = args.raw() })
  end
]]

local function encoded(value)
  return select(2, assert(core.encode(value)))
end

local function random_box(seed)
  return { random_value.value(helper.random(seed), 0) }
end

describe("the primitives of the service library", function()
  local rig
  before_each(function()
    rig = Rig.new(SOURCE)
  end)

  it("store and read a list as an assignment does", function()
    local twin = Rig.new(SOURCE)
    for seed = 1, 200 do
      local box = random_box(seed)
      if box[1] ~= nil then
        local bytes = #encoded { 7, box[1], "end" }
        twin:run("assign", box)
        assert.equal(bytes, rig:run("put", box))
        assert.equal(twin.machine:digest(), rig.machine:digest())
        assert.same({ bytes, 7 }, rig:ask("peek", "k", 1))
        assert.equal(encoded { bytes, 7, box[1], "end" },
          encoded(rig:ask("peek", "k", 19)))
      end
    end
    assert.same({}, rig:ask("peek", "missing", 1))
  end)

  it("drop a nil at the end, and keep any other as null", function()
    rig:run "holes"
    assert.same({ 3, core.null, false }, rig:ask("peek", 1, 3))
  end)

  it("store a list of more than 1 MiB", function()
    assert.same({ 2000007, 1 }, { rig:run("long", 2000000),
      rig:ask("peek", "k", 1)[2] })
  end)

  it("leave the old value after a failure", function()
    rig:run("nest", 20)
    local digest = rig.machine:digest()
    assert.matches("only values: value[2][1]: a function",
      select(2, rig:run "bad"), 1, true)
    assert.matches("at most 63 levels", select(2, rig:run("nest", 63)))
    assert.matches("deeper than 64", select(2, rig:run("nest", 64)))
    assert.matches("deeper than 64", select(2, rig:run("nest_packed", 63, 2)))
    assert.matches("a userdata", select(2, rig:run("nest_packed", 62, 3)))
    assert.equal("no", select(2, rig:run "regret"))
    assert.equal(digest, rig.machine:digest())
  end)

  it("measure stored and packed values as service.size does", function()
    local boxes = { { "é", { ["ü"] = "\255" }, ("é"):rep(16), 2 ^ 40, 0.5 } }
    for seed = 1, 200 do
      boxes[seed + 1] = random_box(seed)
    end
    for _, box in ipairs(boxes) do
      local answer = assert(rig:run("record", box))
      assert.same({ 3, answer[2] }, answer[1])
      assert.equal(answer[2], answer[3])
    end
    assert.same(boxes[1], rig:run("record", boxes[1])[4])
    assert.same({ 3 }, rig:ask("measure", "k", "val"))
    assert.same({}, rig:ask("measure", "missing", "value"))
  end)

  it("write numbers that sort as text", function()
    assert.equal("a0000000000000042b", rig:ask("sortable", 42, "a", "b"))
    for number, digits in pairs { [0] = "0000000000000000",
      [2 ^ 53 - 1] = "9007199254740991", [1.5] = "0000000000000001",
      [-1] = "0000000000000000", [1e300] = "9007199254740992" } do
      assert.equal(digits, rig:ask("sortable", number))
    end
  end)
end)
