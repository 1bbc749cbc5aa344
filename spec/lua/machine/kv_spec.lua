-- SPDX-License-Identifier: MIT

local helper = require("spec.support.helper")
local probe = require("raft.probe")
local null = require("raft").null
local version = require("raft.internal.member.upgrade.version")
local workshop = require("spec.support.workshop")

describe("raft.kv", function()
  local kv, index

  local function apply(...)
    index = index + 1
    local result = assert(kv:apply { { index = index, command = { ... } } })[1]
    if result.status ~= "ok" then
      return nil, result.value
    end
    return result.value
  end

  local function query(...)
    local status, value = kv:query { ... }
    assert.equal("ok", status)
    return value
  end

  before_each(function()
    kv, index = assert(probe.machine_open { machine = "raft.kv" }), 0
  end)

  after_each(function()
    kv:close()
  end)

  -- This is why raft.kv may do without rollback where it runs alone.
  it("changes nothing with a command that fails, nor with a query", function()
    local numbers = require("raft.internal.support.random").new(helper.seed)
    local WORDS = { "add", "append", "cas", "delete", "get", "set", "keys",
      "size", "other", 1, null }
    local KEYS = { "a", "b", 1, 2, 1.5, 2 ^ 53, true, null, {} }
    local VALUES = { "", "x", 1, -1, 0.5, 2 ^ 53, math.huge, -math.huge, 0 / 0,
      true, false, null, {}, { 1 }, { a = { null } } }
    local function any(list) return list[numbers:number(#list)] end
    assert.is_nil(version.decode(kv:code()).atomic)
    local failed = 0
    for _ = 1, 3000 do
      local call = { any(WORDS), any(KEYS), any(VALUES), any(VALUES) }
      for at = 1 + numbers:number(4), #call do
        call[at] = nil
      end
      local before = kv:digest()
      kv:query(call)
      assert.equal(before, kv:digest())
      index = index + 1
      if kv:apply { { index = index, command = call } }[1].status ~= "ok" then
        failed = failed + 1
        assert.equal(before, kv:digest())
      end
    end
    assert.near(2500, failed, 450)
  end)

  it("sets, gets and deletes, and answers with the old value", function()
    assert.is_nil(apply("set", "x", 1))
    assert.equal(1, apply("set", "x", { 2 }))
    assert.same({ 2 }, apply("get", "x"))
    assert.same({ 2 }, query("get", "x"))
    assert.same({ 2 }, apply("delete", "x"))
    assert.is_nil(apply("delete", "x"))
    assert.is_nil(query("get", "x"))
    apply("set", "y", false)
    assert.equal(1, query("size"))
  end)

  it("compares and swaps", function()
    assert.is_true(apply("cas", "x", null, 1))
    assert.is_false(apply("cas", "x", null, 2))
    assert.is_false(apply("cas", "x", "1", 2))
    assert.is_true(apply("cas", "x", 1, 2))
    assert.equal(2, query("get", "x"))
    assert.is_true(apply("cas", "x", 2, null))
    assert.equal(0, query("size"))
  end)

  it("refuses a cas whose old value equals nothing", function()
    for got, old in pairs { ["a table"] = { replicas = 2 }, NaN = 0 / 0 } do
      apply("set", "x", old)
      assert.matches("^cas: expected an old value that can be compared, got "
        .. got, (select(2, apply("cas", "x", old, 1))))
    end
    assert.is_true(apply("cas", "y", null, { 1 }))
    assert.is_false(apply("cas", "y", 1, 2))
  end)

  it("takes null for no value", function()
    assert.is_true(apply("cas", "x", null, 1))
    assert.same({ "x" }, query("keys", null, null))
    assert.equal(1, apply("set", "x", null))
    assert.equal(0, query("size"))
  end)

  it("refuses a missing or surplus argument", function()
    apply("set", "x", 1)
    for _, row in ipairs {
      { { "set", "x" }, "set: expected a value" },
      { { "cas", "x", 1 }, "cas: expected a new value" },
      { { "cas", "y", nil, 1 }, "cas: expected an old value" },
      { { "set", "x", 2, "1h" }, "expected [set, key, value], got more" },
      { { "set", "x", 2, ttl = "1h" }, "expected [set, key, value], got more" },
      { { "cas", "x", 1, 2, 3 }, "expected [cas, key, old, new], got more" },
      { { "add", "x", 1, 2 }, "got more" },
      { { "append", "y", "a", "b" }, "got more" },
      { { "delete", "x", "y" }, "got more" },
    } do
      assert.matches(row[2], kv:apply { { command = row[1] } }[1].value, 1,
        true)
    end
    for _, call in ipairs { { "get" }, { "get", "x", "y" }, { "size", "x" },
        { "keys", "a", 1, 2 } } do
      assert.equal("apply_failed", (kv:query(call)))
    end
    assert.same({ { "x" }, 1 }, { query("keys"), query("get", "x") })
  end)

  it("refuses a sum that a number cannot hold", function()
    local largest = rawget(math, "maxinteger") or 2 ^ 53
    local least = rawget(math, "mininteger") or -2 ^ 53
    for _, pair in ipairs { { largest, 1 }, { least, -1 }, { 1e308, 1e308 },
        { 1, 0 / 0 }, { 1e20, 1 }, { 1, 1e20 }, { least, least + 1 } } do
      apply("set", "n", pair[1])
      assert.matches("^add: overflow", (select(2, apply("add", "n", pair[2]))))
      assert.equal(pair[1], query("get", "n"))
    end
    apply("set", "n", largest - 10)
    assert.equal(largest, apply("add", "n", 10))
    apply("set", "n", 0.1)
    assert.equal(0.1 + 0.2, apply("add", "n", 0.2))
    assert.equal(1e20, apply("add", "n", 1e20)) -- a fraction may be rounded
  end)

  it("refuses a value that no answer could hold", function()
    local longest = ("x"):rep(2 ^ 20 - 5)
    assert.equal(#longest, apply("append", "x", longest))
    for _, command in ipairs { { "append", "x", "x" },
        { "set", "x", longest .. "x" }, { "set", "x", { longest } },
        { "cas", "y", null, { longest } } } do
      assert.matches("^expected a value of at most 1 MiB.* got 1048577 bytes$",
        kv:apply { { command = command } }[1].value)
    end
    assert.is_true(longest == query("get", "x"))
    assert.equal(1, query("size"))
  end)

  local function begin_with(module, repairs)
    local old = assert(probe.machine_open { machine = module, semantics = 8 })
    local code = version.decode(old:code())
    old:close()
    code.name, code.module = "kv.lua", "raft.kv"
    kv:close()
    kv = assert(probe.machine_open({ machine = "raft.kv", repairs = repairs },
      version.encode(code), 1))
  end

  it("keeps the rules of a version's source until an upgrade", function()
    local newest = kv:code()
    for _, repairs in ipairs { 0, 1 } do
      begin_with("raft.machine.kv_4", repairs)
      assert.is_false(apply("cas", "x", {}, 1))
      assert.matches("at most 1 MiB",
        (select(2, apply("set", "long", { ("x"):rep(2 ^ 20) }))))
      begin_with("raft.machine.kv_2", repairs)
      assert.matches("^set: expected a value", (select(2, apply("set", "x"))))
      begin_with("raft.machine.kv_3", repairs)
      apply("set", "x", 1, "ignored")
      assert.equal(1, apply("set", "x"))
    end
    apply("set", "long", { ("x"):rep(2 ^ 20) })
    assert(kv:prepare { code = newest, number = 2 })
    assert(kv:switch())
    assert.matches("^set: expected a value", (select(2, apply("set", "long"))))
    assert.same({ "long" }, query("keys"))
  end)

  it("keeps the source of 1.10 in a file without a version", function()
    for _, first in ipairs { "KV.new():compact()",
        'require "raft.semantics_5"' } do
      kv:close()
      kv = assert(workshop.open('local KV = require "raft.kv"\n' .. first
        .. "\nreturn KV", { unversioned = true }))
      apply("set", "x", 1)
      assert.equal(1, apply("set", "x"))
    end
  end)

  it("uses its original source for logs without a version", function()
    local newest = kv:code()
    kv:close()
    kv = assert(probe.machine_open { machine = "raft.kv", unversioned = true })
    apply("set", "x", null)
    apply("set", "y", 1)
    assert.is_false(apply("cas", "z", null, 1))
    assert.equal(2, query("size"))
    assert(kv:prepare { code = newest, number = 2 })
    assert(kv:switch())
    assert.same({ "y" }, query("keys"))
    assert.equal(1, query("size"))
  end)

  it("appends and adds", function()
    assert.equal(2, apply("append", "x", "ab"))
    assert.equal(3, apply("append", "x", "c"))
    assert.equal("abc", query("get", "x"))
    assert.equal(5, apply("add", "n", 5))
    assert.equal(3, apply("add", "n", -2))
    local _, message = apply("add", "x", 1)
    assert.equal("add: expected two numbers, got a string and a number",
      message)
    _, message = apply("append", "n", "x")
    assert.equal("append: expected two strings, got a number and a string",
      message)
  end)

  it("counts and lists its keys", function()
    for _, key in ipairs { "b", "a", 10, 9, "aa" } do
      apply("set", key, 1)
    end
    apply("set", "b", 2)
    assert.equal(5, query("size"))
    assert.same({ 9, 10, "a", "aa", "b" }, query("keys"))
    assert.same({ 9, 10 }, query("keys", nil, 2))
    assert.same({ "a", "aa" }, query("keys", 10, 2))
    assert.same({ "b" }, query("keys", "aa"))
    assert.same({ "aa", "b" }, query("keys", "a"))
    apply("delete", 10)
    -- Listing the keys after 10 works although 10 was deleted.
    assert.same({ "a" }, query("keys", 10, 1))
  end)

  it("refuses invalid commands, queries and keys", function()
    local function refusal(...)
      return (select(2, apply(...)))
    end
    assert.equal("unknown command 'put'", refusal("put", "x"))
    assert.equal("unknown command 'nil'", refusal())
    for _, key in ipairs { 1.5, true, {}, 2 ^ 53 } do
      assert.truthy(refusal("set", key, 1):find(
        "expected a string or an integer as a key", 1, true))
    end
    assert.equal(0, query("size"))
    assert.truthy(kv:digest())
  end)

  it("has a digest that depends only on its contents", function()
    local other = assert(probe.machine_open { machine = "raft.kv" })
    local start = kv:digest()
    assert.equal(start, other:digest())
    apply("set", "a", 1)
    apply("set", "b", 2)
    apply("set", "c", 3)
    apply("delete", "c")
    assert(other:apply {
      { index = 1, command = { "set", "b", 2 } },
      { index = 2, command = { "set", "a", 1 } },
    })
    assert.equal(kv:digest(), other:digest())
    apply("delete", "a")
    assert.not_equal(kv:digest(), other:digest())
    apply("delete", "b")
    assert.equal(start, kv:digest())
    other:close()
  end)

  it("agrees with a plain table, on random commands", function()
    helper.check(20, function(random)
      local map, size = {}, 0
      local machine = assert(probe.machine_open { machine = "raft.kv" })
      for i = 1, random:integer(1, 60) do
        local key = "k" .. random:integer(1, 8)
        local value = random:integer(0, 5)
        local word = ({ "set", "delete", "cas" })[random:integer(1, 3)]
        local command, expected = { word, key, value }, map[key]
        if word == "delete" then
          command[3], map[key] = nil, nil
        elseif word == "set" then
          map[key] = value
        else
          command[4], expected = value + 1, map[key] == value
          if expected then
            map[key] = value + 1
          end
        end
        local result = assert(machine:apply {
          { index = i, command = command } })[1]
        assert.equal(expected, result.value)
      end
      for key, value in pairs(map) do
        size = size + 1
        assert.equal(value, (select(2, machine:query { "get", key })))
      end
      assert.equal(size, (select(2, machine:query { "size" })))
      machine:close()
    end)
  end)

  it("is also an ordinary module of the host", function()
    local store = require("raft.kv").new()
    assert.is_nil(store:apply { "set", "x", 1 })
    assert.equal(1, store:query { "get", "x" })
    local image = store:snapshot()
    local again = require("raft.kv").new()
    again:restore(image)
    assert.equal(1, again:query { "size" })
    assert.equal(1, again:query { "get", "x" })
  end)
end)
