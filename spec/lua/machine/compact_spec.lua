-- SPDX-License-Identifier: MIT
--
-- Tests compact maps inside a state machine. ordered.compact creates such a
-- map, which replaces a Lua table that has very many keys.

local core = require "raft.core"
local workshop = require "spec.support.workshop"

-- This machine runs each command as Lua code. The code can use the machine as
-- 'self', and its compact map as 'map'.
local MACHINE = [[
  local KV, ordered = require "raft.kv", require "raft.ordered"
  local M = {} M.__index = M
  function M.new()
    return setmetatable({ state = { { map = ordered.compact() } } }, M)
  end
  function M:apply(code)
    return load("local self, map, ordered, KV = ... " .. code, "=code")(
      self, self.state[1].map, ordered, KV)
  end
  function M:snapshot() return self.state end
  function M:digest() return self.state end
  function M:restore(image) self.state = image end
  return M]]

describe("a compact map", function()
  local machine

  local function run(code)
    return assert(machine:apply { { command = code } })[1].value
  end

  it("is not mistaken for another value by its iterator", function()
    for _, other in ipairs { "raft.null", "1" } do
      assert.matches("table expected",
        run("return pairs(map)(" .. other .. ")"))
    end
  end)

  -- Begins a snapshot, applies the command 'code', and then reads the snapshot.
  -- Returns the snapshot's bytes and whether the machine forked.
  local function take(code)
    local _, is_forked = assert(machine:snapshot(true))
    local pieces = {}
    assert.is_nil(run(code))
    repeat
      local piece, progress = assert(machine:pull())
      pieces[#pieces + 1] = piece ~= "" and piece or nil
    until piece == "" and progress == "end"
    return table.concat(pieces), is_forked
  end

  before_each(function()
    machine = assert(workshop.open(MACHINE, { memory = 4 * 2 ^ 20 }))
  end)

  after_each(function()
    machine:close()
  end)

  it("is read, counted and walked like a table", function()
    run [[map.b, map.a, map[2.0], map[-7] = {1}, false, raft.null, "x"
      assert(map.b ~= map.b, "each read makes a copy")]]
    assert.same({ { 1 }, false, true, 4, 1, { -7, 2, "a", "b" }, "raft.compact",
      "b", { 1 } }, run [[return { map.b, map.a, map[{}] == map[1.5],
        ordered.count(map), ordered.count(map, "userdata"), ordered.keys(map),
        tostring(map), next(map, "aa") }]])
    assert.same({ "-72ab", {} }, run [[local keys = ""
      for key in pairs(map) do keys, map[key] = keys .. key, nil end
      return { keys, map }]])
    assert.same({ 5, x = { 6 } }, run "return ordered.compact { 5, x = { 6 } }")
  end)

  it("refuses what cannot be encoded, at the caller's line", function()
    for code, text in pairs {
      ["map[true] = 1"] = "key of a compact map, got boolean",
      ["map[1.5] = 1"] = "key of a compact map, got another number",
      ["map.x = { f = type }"] = "value.f: a function cannot be encoded",
      ["ordered.compact { type }"] = "a function cannot be encoded",
      ["ordered.compact(1)"] = "table expected, got number",
    } do
      assert.matches("^code:1: .*" .. text, run(code))
    end
    assert.same({}, run "return map")
  end)

  local function opt_out()
    machine:close()
    machine = assert(workshop.open(workshop.NO_ROLLBACK .. MACHINE,
      { memory = 4 * 2 ^ 20 }))
  end

  it("makes no snapshot that is too deep to be restored", function()
    opt_out()
    run "map.x = 1 for _ = 1, 62 do map.x = { map.x } end"
    assert.matches("deeper than 64 tables", (select(2, machine:snapshot())))
    run "map.x = map.x[1]"
    assert(machine:restore { (take "") })
  end)

  it("is saved as it was, without a fork, near the memory limit", function()
    opt_out() -- an undo log would hold the old values
    run [[for n = 1, 600 do map[2 * n] = ("x"):rep(4000) end
      self.state[2], self.state[1].z = raft.null, ordered.compact { 1 }]]
    local expected = machine:view "state"
    local bytes, is_forked = take [[local text = ("y"):rep(4000)
      for n = 1, 600 do map[2 * n] = nil map[2 * n - 1] = text end]]
    assert.is_false(is_forked)
    assert.is_true("v" .. expected == bytes)
    -- Start a snapshot and leave it unfinished. Restoring must still work.
    assert(machine:snapshot(true) and machine:pull())
    assert(machine:restore { bytes })
    assert.is_true(expected == machine:view "state")
    assert.same({ "userdata", "table" },
      run "return { type(map), type(self.state[1].z) }")
  end)

  it("is saved by a child process beside a large table", function()
    machine:close()
    machine = assert(workshop.open(MACHINE))
    run [[local text = ("x"):rep(450)
      for n = 1, 20000 do self[n] = text .. n end
      for n = 1, 3000 do map[n] = text end]]
    assert.same({ "v" .. machine:view "state", true }, { take "map.x = 2" })
  end)

  it("is restored as a table if a new instance takes no snapshot", function()
    run "map.x = 1"
    local bytes = take ""
    run "getmetatable(self).snapshot = function() error 'empty' end"
    assert(machine:restore { bytes })
    assert.same({ "table", 1 }, run "return { type(map), map.x }")
  end)

  it("halts the machine at its memory limit, also in pcall", function()
    local _, message = machine:apply { { command = [[local x = ("x"):rep(1e5)
      pcall(function() for n = 1, 50 do map[n] = x end end)]] } }
    assert.matches("needs more than its limit", message)
  end)

  it("is collected long before that limit", function()
    machine:close()
    machine = assert(workshop.open(MACHINE, { memory = 16 * 2 ^ 20 }))
    assert.is_nil(run [[local x = ("x"):rep(1e5)
      for _ = 1, 240 do ordered.compact().x = x end]])
    assert.is_true(machine:status().peak < 8 * 2 ^ 20)
  end)

  it("is collected in time even if it stays empty", function()
    machine:close()
    machine = assert(workshop.open(MACHINE, { memory = 64 * 2 ^ 20 }))
    run "for n = 1, 10000 do self[n] = {} end"
    local live = machine:status().bytes
    for _ = 1, 300 do
      assert.is_nil(run "for _ = 1, 1000 do ordered.compact() end")
    end
    local ratio = machine:status().peak / live
    assert.is_true(ratio < 5, ratio)
  end)

  it("is used by a store inside a machine only on request", function()
    assert.same({ "table", "userdata", 2 }, run [[
      local store = KV.new():compact()
      store:restore { a = 1, b = raft.null }
      store:apply { "set", "c", 1 }
      return { type(KV.new().map), type(store.map), store:query { "size" } }]])
  end)

  it("runs the example of the manual, also outside of a machine", function()
    local file = assert(io.open "docs/reference/machines.md")
    local source = file:read "*a":match "## Compact maps.-```lua\n(.-)```"
    file:close()
    machine:close()
    machine = assert(workshop.open(source))
    local outside = (rawget(_G, "loadstring") or load)(source)().new()
    for visits = 1, 2 do
      assert.same({ visits, visits }, { run "ann", outside:apply "ann" })
      assert(machine:restore { "v" .. select(2, core.encode(outside)) })
    end
    assert.same({ "ok", 1 }, { machine:query() })
  end)
end)
