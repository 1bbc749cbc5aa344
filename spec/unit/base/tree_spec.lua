-- SPDX-License-Identifier: MIT
--
-- Compares the B-tree of compact maps with a Lua table. Each change is retried
-- until it succeeds, and in attempt n the nth allocation fails
-- (spec/probe/tree.c).

local helper = require "spec.support.helper"
local probe = require "raft.probe"

local AFTER_ALL = ("\255"):rep(40)

local function expect(expected, actual) -- faster than assert.equal
  if expected ~= actual then
    assert.equal(expected, actual)
  end
end

local function sorted(twin)
  local keys, values = {}, {}
  for key, value in pairs(twin) do
    keys[#keys + 1], values[key] = key, value
  end
  table.sort(keys)
  return keys, values
end

-- Makes 'steps' changes to the tree and to the reference table 'twin';
-- choose(step) returns the key and value of each change. Meanwhile reads a
-- frozen copy of the tree, which must not change. Then compares the tree with
-- 'twin', and returns the tree's height.
local function round(tree, twin, steps, choose)
  local keys, values = sorted(twin)
  local size = #keys
  tree:freeze()
  for step = 1, math.max(steps, #keys + 1) do
    if step <= steps then
      local key, value = choose(step)
      expect(twin[key], (tree:find(key)))
      expect(twin[key], (tree:set(key, value, step % 7 == 0)))
      size = size + (value and 1 or 0) - (twin[key] and 1 or 0)
      twin[key] = value
      if step % 16 < 8 then -- after a count, a put has to search again
        expect(size, tree:count("", AFTER_ALL))
      end
    end
    local value, key = tree:read()
    expect(keys[step], key)
    expect(values[key], value)
  end
  keys = sorted(twin)
  for at = 0, #keys do
    expect(keys[at + 1], (select(2, tree:after(keys[at]))))
    expect(at, tree:count("", keys[at + 1] or AFTER_ALL))
  end
  local count, height, leaked = tree:status()
  assert.same({ #keys, 0 }, { count, leaked })
  return height
end

local SHAPES = {
  { "ascending", function(n) return ("key-%08d"):format(n) end },
  { "descending", function(n) return tostring(100500 - n) end },
  { "prefixes of each other", function(n)
    local key = ""
    while n > 1 do
      key, n = key .. ({ "\0", "\255", "aaaaa" })[n % 3 + 1], math.floor(n / 3)
    end
    return key .. ("\0"):rep(n)
  end },
}

describe("the tree of a compact map", function()
  for _, size in ipairs { 1200, 20000 } do
    for _, shape in ipairs(SHAPES) do
      it(("agrees with a table on %d keys, %s%s"):format(size, shape[1],
        size > 1200 and " #full" or ""), function()
        local random, key_of = helper.random(), shape[2]
        local tree, twin = probe.tree(), {}
        assert.is_true(3 <= round(tree, twin, size, function(step)
          return key_of(step), "first"
        end))
        round(tree, twin, size, function(step)
          return key_of(random:integer(0, 2 * size)),
            step % 3 > 0 and tostring(step) or nil
        end)
        local keys = sorted(twin)
        tree:freeze() -- this copy is dropped before it is fully read
        tree:read()
        assert.equal(0, round(tree, twin, #keys, function()
          return table.remove(keys, random:integer(1, #keys))
        end))
        assert.is_true(select(4, tree:status()) > 2 * size)
      end)
    end
  end
end)

describe("a tree that is built from ascending keys", function()
  local key_of, NEVER = SHAPES[1][2], 1e9
  local function keys_of(size)
    local keys, twin = {}, {}
    for n = 1, size do
      keys[n], twin[key_of(n)] = key_of(n), key_of(n)
    end
    return keys, twin
  end

  -- A level is added at the 31st, 961st and 29,791st key.
  it("is balanced, and can be searched and changed", function()
    for _, size in ipairs { 0, 1, 30, 31, 32, 46, 62, 960, 961, 962, 992, 1500,
      29791 } do
      local tree, keys, twin = probe.tree(), keys_of(size)
      assert.is_true(tree:build(keys, NEVER))
      assert.equal(size, (tree:status()))
      round(tree, twin, math.min(size, 100), function(step)
        return keys[size + 1 - step], nil
      end)
    end
  end)

  it("leaks nothing, whichever allocation fails", function()
    local tree, keys, nth = probe.tree(), keys_of(962), 1
    while not tree:build(keys, nth) do
      assert.same({ 0, 0, 0, 0 }, { tree:status() })
      nth = nth + 1
    end
    assert.is_true(nth > #keys)
  end)
end)
