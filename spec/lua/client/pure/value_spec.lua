-- SPDX-License-Identifier: MIT
--
-- Compares the values and error codes of raft.plain with those of the C module.

local core = require "raft.core"
local decode = require "raft.internal.client.pure.decode"
local encode = require "raft.internal.client.pure.encode"
local errors = require "raft.internal.client.pure.errors"
local helper = require "spec.support.helper"
local random_value = require "spec.support.random_value"

local function of_hex(hex)
  return (hex:gsub("..", function(pair)
    return string.char(tonumber(pair, 16))
  end))
end

local function encodes_alike(value)
  local ok, bytes = core.encode(value)
  assert.same(ok and { bytes } or { nil, bytes }, { encode(value) })
  return ok and bytes
end

local function decodes_alike(bytes)
  assert.equal(#bytes, decode.scan({}, bytes .. "\1"))
  local ok, expected, code = core.decode(bytes)
  local after, value, own_code = decode.value(bytes, 1)
  if ok then
    assert.equal(#bytes + 1, after)
    assert.equal(select(2, core.encode(expected)), encode(value))
    assert.is_true(type(value) ~= "number" or value ~= value
      or tostring(value) == tostring(expected))
  else
    assert.equal(code, own_code)
    assert.is_true(code == "malformed" or value == expected, value)
  end
end

describe("the values of raft.plain", function()
  it("have the recorded bytes", function()
    for _, row in ipairs(require "spec.fixture.values") do
      decodes_alike(assert(encodes_alike(row[2](core))))
    end
  end)

  it("are those of the C module, in any pieces", function()
    helper.check(100, function(random)
      local bytes = encodes_alike(random_value.value(random, 2))
      decodes_alike(bytes)
      local state, at, last = {}, 1, nil
      while not last do
        local size = random:integer(0, 9)
        last = decode.scan(state, (bytes .. "\1\1"):sub(at, at + size - 1))
        assert(at <= #bytes)
        at = at + (last or size)
      end
      assert.equal(#bytes + 1, at)
    end)
  end)

  it("agree on every kind of number and on UTF-8", function()
    helper.check(300, function(random)
      local size = random:pick { 4, 8 }
      local bytes = random:pick(size == 8 and { "\203", "\207", "\211" }
        or { "\202", "\206", "\210" }) .. random:bytes(size, size)
      decodes_alike(bytes)
      local ok, number = core.decode(bytes)
      encodes_alike(ok and number)
      encodes_alike(table.concat(random:list(1, 4, function()
        return string.char(random:pick { 0x41, 0x80, 0x8f, 0x90, 0x9f, 0xa0,
          0xbf, 0xc1, 0xc2, 0xe0, 0xed, 0xef, 0xf0, 0xf4, 0xf5 })
      end)))
    end)
    for _, hex in ipairs { "cf0020000000000000", "d3ffe0000000000000",
        "d38000000000000000", "cf7fffffffffffffff", "cb8000000000000000",
        "cb0000000000000001", "ca00000001", "caff800000", "81c301",
        "81cb3ff000000000000001", ("91"):rep(64) .. "01",
        ("91"):rep(65) .. "01" } do
      decodes_alike(of_hex(hex))
    end
    encodes_alike { ("x"):rep(70000), "\240\159\152\128", "\244\144\128\128" }
    assert.is_false(decode.scan({}, "\214\255\0\0\0\1"))
  end)

  it("are refused with the same words", function()
    local cycle, deep = { a = {} }, {}
    cycle.a["b c"] = cycle
    for _ = 1, 64 do
      deep = { deep }
    end
    for _, value in ipairs { print, { 1, { x = print } }, { [1.5] = 1 },
        { [true] = 1 }, { [2 ^ 63] = 1 }, { io.stdout }, cycle } do
      assert.is_falsy(encodes_alike(value))
    end
    assert.matches("%.%.%.: deeper than 64 tables$", select(2, encode(deep)))
    encodes_alike(deep[1])
  end)
end)

it("raft.plain knows the error codes of the C module", function()
  for name, row in pairs(core.errors) do
    assert.same({ name, row.is_refusal },
      { errors.names[math.abs(row.number)], errors.is_refusal[name] or false })
  end
end)
