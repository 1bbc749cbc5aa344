-- SPDX-License-Identifier: MIT
--
-- Each function that the sandbox replaces fails at each of its steps in turn.
-- It must lose no more elements of its list than Lua's own does, and must work
-- as before afterwards.

local workshop = require "spec.support.workshop"

-- step() raises an error at its nth call. The result is the most elements that
-- a failure has lost, and how many failures there were.
local TRIAL = [[
  local COUNT, left = 21, 0
  local function step(value)
    left = left - 1
    if left == 0 then error "half way" end
    return value
  end
  local Item = { __lt = function(a, b) return step(a.id < b.id) end,
    __tostring = function(item) return step("item " .. item.id) end }
  local function attempt(nth)
    local list, ids, lost = {}, {}, COUNT
    for i = 1, COUNT do list[i] = setmetatable({ id = i * 8 % COUNT }, Item) end
    local proxy = setmetatable({}, { __len = function() return #list end,
      __index = function(_, i) return step(list[i]) end,
      __newindex = function(_, i, value) list[i] = step(value) end })
    local function bad(value)
      if pcall(step) then return value end
    end
    left = nth
    local ok, result = pcall(function() CALL end)
    for i = 1, COUNT + 1 do
      if getmetatable(list[i]) == Item and not ids[list[i].id] then
        ids[list[i].id], lost = true, lost - 1
      end
    end
    return ok, result, lost
  end
  local _, expected = assert(attempt(-1))
  local most, failures = 0, 0
  for nth = 1, -left - 1 do
    local ok, _, lost = attempt(nth)
    most, failures = math.max(most, lost), failures + (ok and 0 or 1)
    assert(select(2, assert(attempt(-1))) == expected)
  end
  return { most = most, failures = failures }
]]

local CALLS = {
  "table.sort(list) return list[2].id",
  "table.sort(list, function(a, b) return step(a.id > b.id) end)",
  "table.insert(list, bad(2), 0)",
  "local n = 0 for i in pairs(list) do n = n + step(i) end return n",
  "local n = 0 for i in next, list do n = n + step(i) end return n",
  "return tostring(list[1]) .. tostring(list[2])",
  "return ('%s %d'):format(tostring(list[1]), bad(1))",
  "return ('ab'):rep(bad(2))",
  "return table.concat({ bad(1), bad(2), bad(3) }, ' ', 1, 3)",
  "return (('abc'):gsub('.', step))",
  "for letter in ('abc'):gmatch(bad '.') do step(letter) end",
  "return ('abc'):find(bad 'b') .. ('abc'):match(bad 'c')",
  "setmetatable(list[1], bad(Item) or 1)",
  "rawset(list, bad(1), list[1])",
  "assert(pcall(table.sort, list))",
  "assert(xpcall(function() table.sort(list) end, tostring))",
  "coroutine.wrap(function() table.sort(list) end)()",
  "assert(coroutine.resume(coroutine.create(function() step() end)))",
  "local i = 0 return assert(load(function() i = step(i + 1)"
    .. " return ({ 'return', ' 1' })[i] end))()",
}
if _VERSION ~= "Lua 5.1" then -- there these functions use no metamethods
  table.insert(CALLS, "table.sort(proxy) return list[2].id")
  table.insert(CALLS, "return ('%s %s'):format(proxy[1], proxy[2])")
end

local function try(call, options)
  local status, result = workshop.try(TRIAL:gsub("CALL", function()
    return call
  end), options)
  assert.equal("ok", status, result)
  return result
end

describe("a function that fails half way", function()
  for _, call in ipairs(CALLS) do
    it("loses no more than Lua's own: " .. call, function()
      local ours = try(call)
      assert.is_true(ours.failures > 0)
      assert.is_true(ours.most <= try(call, { sandbox = false }).most)
    end)
  end

  it("loses no element that table.move has not been told to replace", function()
    assert.same({ most = 0, failures = 1 },
      try "table.move(list, 1, bad(#list), 2)")
  end)

  it("loses under semantics 4 what logs expect", function()
    assert.is_true(try(CALLS[1], { semantics = 4 }).most > 1)
  end)
end)

describe("an empty object", function()
  it("takes a class, except under semantics 4", function()
    local body = "return setmetatable(raft.map {}, { __index = { a = 1 } }).a"
    assert.same({ "ok", 1 }, { workshop.try(body) })
    assert.equal("apply_failed", (workshop.try(body, { semantics = 4 })))
  end)

  it("is the only table whose protected metatable can be replaced", function()
    assert.equal("apply_failed",
      (workshop.try "setmetatable(setmetatable({}, { __metatable = 1 }), {})"))
  end)

  it("keeps its marker until rawset gives it a key", function()
    local body = "return getmetatable(rawset(raft.map {}, 1, %s)) ~= nil"
    assert.same({ "ok", true }, { workshop.try(body:format "nil") })
    assert.same({ "ok", false }, { workshop.try(body:format "1") })
    assert.same({ "ok", true },
      { workshop.try(body:format "1", { semantics = 4 }) })
  end)
end)

describe("semantics 4", function()
  it("treats the key -0.0 and %q as Lua does", function()
    local body = [[return next { [-tonumber "0.0"] = 1 }
      .. tostring((pcall(string.format, "%q", {})))]]
    assert.same({ workshop.try(body, { sandbox = false }) },
      { workshop.try(body, { semantics = 4 }) })
  end)
end)

describe("%q", function()
  it("refuses what has an address", function()
    for _, value in ipairs { "{}", "print", "raft.null",
      "coroutine.create(function() end)" } do
      local status, message = workshop.try("local _ = ('%q'):format(" .. value
        .. ")")
      assert.equal("apply_failed", status)
      assert.matches("value has no literal form", message)
    end
  end)
end)
