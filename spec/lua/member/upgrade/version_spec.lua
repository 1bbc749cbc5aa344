-- SPDX-License-Identifier: MIT
--
-- Tests machine versions outside a cluster: what a version contains, how it
-- runs without its source files, and how state migrates to the next version.

local core = require "raft.core"
local version = require "raft.internal.member.upgrade.version"
local workshop = require "spec.support.workshop"

local LIST = [[
local M = {}
M.__index = M
function M.new(options) return setmetatable({ list = {}, o = options }, M) end
function M:apply(item) table.insert(self.list, item) return #self.list end
function M:query(what) return self[what or "list"] end
function M:snapshot() return self.list end
function M:restore(image) self.list = image end
%s
return M]]

describe("a version", function()
  local folder, machines

  before_each(function()
    folder, machines = os.tmpname(), {}
    os.remove(folder)
    os.execute("mkdir " .. folder)
  end)

  after_each(function()
    for _, machine in ipairs(machines) do
      machine:close()
    end
    os.execute("rm -r " .. folder)
  end)

  local function put(name, text)
    return workshop.write(text, folder .. "/" .. name)
  end

  local function open(...)
    local machine, message, code = core.machine_open(...)
    machines[#machines + 1] = machine
    return machine, message, code
  end

  local function code_of(more, given)
    given = given or {}
    given.machine = put("new.lua", LIST:format(more))
    return assert(version.collect(given, {}))
  end

  local function apply(machine, command, index)
    return assert(machine:apply { { index = index, command = command } })[1]
      .value
  end

  local function query(machine, question)
    return (select(2, assert(machine:query(question))))
  end

  -- Opens the machine LIST with the additional methods 'more' and the options
  -- 'given', and applies the command "a" to it.
  local function running(more, given)
    given = given or {}
    given.machine = put("old.lua", LIST:format(more or ""))
    local machine = assert(open(given))
    apply(machine, "a")
    return machine
  end

  local function upgrade(machine, code, closes_first)
    local hash, message, why = machine:prepare { code = code, number = 2,
      index = 9, time = 5, closes_first = closes_first, trial = true }
    return hash and assert(machine:switch()), message, why
  end

  it("runs interpreted on a LuaJIT that compiles wrongly", function()
    local jit = rawget(_G, "jit")
    local compiles = jit ~= nil and jit.version ~= "LuaJIT 2.1.0-beta3"
    local more = [[require "raft.no_rollback"
      function M:query() return jit ~= nil and jit.status() end]]
    local machine = running(more, { sandbox = false })
    assert.equal(compiles, query(machine))
    assert(upgrade(machine, code_of(more, { sandbox = false })))
    assert.equal(compiles, query(machine))
  end)

  it("runs without its files, with their names and its options", function()
    put("part.lua", "return function() error 'sold out' end")
    local code = code_of("require 'raft.kv' M.apply = require 'part'",
      { machine_options = { 1 } })
    os.execute("rm " .. folder .. "/*")
    assert.matches("key%-value", version.decode(code).sources["raft.kv"])
    local machine = assert(open({ unversioned = true, options = 2 }, code, 3))
    assert.equal("part.lua:1: sold out", apply(machine))
    assert.same({ 1 }, query(machine, "o"))
  end)

  it("has the options as they were before new() changed them", function()
    local machine = running([[
      local new = M.new
      function M.new(options) options.n = 2 return new(options) end]],
      { options = { n = 1 } })
    assert.same({ n = 1 }, version.decode(machine:code()).options)
  end)

  it("stays in the sandbox on a member that needs none", function()
    local machine = assert(open({ machine = "raft.kv", sandbox = false },
      code_of "function M.apply() return os.time() end"))
    assert.matches("os.time is not in the sandbox", apply(machine))
  end)

  it("is refused if it is invalid or needs a newer luaraft", function()
    local newer = version.decode(code_of "")
    newer.semantics = 99
    for text, code in pairs { ["needs a newer luaraft"] = newer,
      ["expected a version"] = { sources = { 1 } }, ["a version"] = false } do
      assert.matches(text, (select(2, upgrade(running(),
        version.encode(code)))))
    end
  end)

  for _, closes_first in ipairs { false, true } do
    it("gets the state by restore; closes_first = " .. tostring(closes_first),
      function()
        local machine = running()
        assert(upgrade(machine, code_of "M.x = 1", closes_first))
        assert.equal(2, apply(machine, "b"))
        assert.equal(1, query(machine, "x"))
      end)
  end

  it("gets the state, the old version and its entry in migrate", function()
    local machine = running "M.version = 'spring'"
    local hash = core.machine_hash(machine:code())
    assert(upgrade(machine, code_of [[
      function M:migrate(image, from, e)
        self.list = { image, from, e.index, e.time, e.version, e.random(1) }
      end]]))
    assert.same({ { "a" }, { number = 1, hash = hash, version = "spring" },
      9, 5, 2, 1 }, query(machine))
  end)

  it("reports a hash of the old state, which answers meanwhile", function()
    local one, other = running(), running()
    local step = { code = code_of "function M:migrate(t) t[1] = 0 end",
      number = 2 }
    assert.equal(assert(one:prepare(step)), other:prepare(step))
    assert.same({ "a" }, query(one))
    one:discard()
    assert.is_nil(one:switch())
    apply(one, "b")
    assert.not_equal(assert(one:prepare(step)), other:prepare(step))
  end)

  it("gets the fields of a machine without snapshots", function()
    local machine = running(workshop.NO_ROLLBACK .. "M.snapshot = nil")
    assert.matches("expected a method 'migrate'",
      (select(2, upgrade(machine, code_of ""))))
    assert(upgrade(machine,
      code_of "function M:migrate(old) self.list = old.list end"))
    assert.same({ "a" }, query(machine))
  end)

  for _, case in ipairs {
    { "apply_failed", "^new.lua:8: no", "function M.migrate() error 'no' end" },
    { "apply_failed", "^new.lua:8: x", "function M.new() error 'x' end" },
    { "apply_failed", "no method 'restore'", "M.restore = nil" },
    { "apply_failed", "__gc", "function M.migrate() M.__gc = type end" },
    { "apply_failed", "^new.lua:8: typo, when the new code saves and restores",
      "M.migrate = M.restore function M.restore() error 'typo' end" },
    { "apply_failed", "new state cannot be encoded",
      "function M.snapshot() return { ('a'):gmatch '.' } end" },
    { "no_memory", "its limit", "function M.migrate() ('x'):rep(2^24) end" },
    { "machine", "stack", "function M:migrate() return 1 + M:migrate() end" },
  } do
    it("leaves the old state usable after " .. case[3], function()
      local machine = running("", { memory = case[1] == "no_memory" and 2 ^ 22
        or nil })
      local _, message, code = upgrade(machine, code_of(case[3]))
      assert.matches(case[2], message)
      assert.equal(case[1], code)
      assert.equal(2, apply(machine, "b"))
    end)
  end

  it("says how to repair an old state that cannot be encoded", function()
    local machine = running
      "function M.snapshot() return { ('a'):gmatch '.' } end"
    assert.matches("^the old state cannot be encoded: .* FILE %-%-repair 1$",
      (select(2, upgrade(machine, code_of ""))))
  end)

  it("leaves it usable if its snapshot() runs out of memory", function()
    local machine = running("function M.snapshot() ('x'):rep(2^24) end",
      { memory = 2 ^ 22 })
    assert.equal("no_memory", (select(3, upgrade(machine, code_of ""))))
    assert.equal(2, apply(machine, "b"))
  end)

  it("leaves it usable if digest() fills the memory #long", function()
    local machine = running([[
      function M.digest() local t while true do t = { t } end end
      M.snapshot = M.digest]], { memory = 2 ^ 21 })
    local _, message, code = machine:digest()
    assert.matches("its limit", message)
    assert.equal("apply_failed", code)
    assert.equal(2, apply(machine, ("b"):rep(1e5)))
    assert.equal("no_memory", (select(3, upgrade(machine, code_of ""))))
    assert.equal(3, apply(machine, ("c"):rep(1e5)))
  end)

  it("refuses a migration that replaces a compact map by a table", function()
    local machine, more = running(), [[
      local compact = require("raft.ordered").compact
      function M.new() return setmetatable({ list = { {}, compact() } }, M) end
      function M:migrate(image) self.list[2] = %s end]]
    local ok, message = upgrade(machine, code_of(more:format "image"))
    assert.is_nil(ok)
    assert.matches("leaves a plain table", message)
    assert(upgrade(machine, code_of(more:format "compact(image)")))
    assert.same({ {}, { "a" } }, query(machine))
  end)

  it("gets the same state in a trial and in a replay", function()
    local machine = running()
    assert(upgrade(machine, code_of [[
      local calls = 0
      function M:migrate() calls = calls + 1 self.list = calls end
      function M.restore() calls = calls + 10 end]]))
    assert.equal(1, query(machine))
    assert(machine:prepare { number = 3,
      code = code_of "M.migrate, M.restore = type, error" })
  end)

  it("leaves it usable after a conversion that is cancelled", function()
    local machine = running()
    assert.equal("cancelled", (select(3, machine:prepare { number = 2,
      code = code_of "", cancelled = true })))
    assert.equal(2, apply(machine, "b"))
  end)

  describe("that is tried in a child process", function()
    local function preflight(machine, code)
      local ok, message, why = machine:preflight { code = code, number = 2 }
      while why == "busy" do
        core.poll({}, {}, 1000)
        ok, message, why = machine:preflight()
      end
      return ok and "ok" or why, message
    end

    it("must restore its own snapshot, and changes nothing", function()
      local machine = running()
      assert.equal("ok", (preflight(machine, code_of "M.migrate = type")))
      assert.is_nil(machine:switch())
      assert.matches("x, when the new code saves", (select(2, preflight(
        machine, code_of "M.migrate = type function M.restore() error 'x' end"
      ))))
      assert.same({ "a" }, query(machine))
    end)

    it("needs the sandbox for the old and the new code", function()
      local machine = running("", { sandbox = false })
      assert.equal("unsupported", (preflight(machine, code_of "")))
      assert(upgrade(machine, code_of ""))
      assert.equal("unsupported",
        (preflight(machine, code_of("", { sandbox = false }))))
    end)
  end)

  describe("without a sandbox", function()
    local function plain(given)
      given = given or {}
      given.sandbox = false
      return given
    end

    it("is found by the hashes of its files, under any name", function()
      put("part.lua", "return 'old'")
      local code = code_of("function M.apply() return (require 'part') end",
        plain())
      assert.is_nil(code:find("return", 1, true))
      local member = plain { machine = put("other.lua", "") }
      put("part.lua", "return 'new'")
      local _, message, why = open(member, code, 2)
      assert.matches("^part.lua differs from .* hash %x+ in ", message)
      assert.equal("not_found", why)
      os.remove(folder .. "/part.lua")
      assert.matches("^part.lua is missing: .* hash %x+ in ",
        (select(2, open(member, code, 2))))
      put("part.old.lua", "return 'old'")
      os.rename(folder .. "/new.lua", folder .. "/kept")
      put("new.lua", "")
      assert.matches("^new.lua differs ", (select(2, open(member, code, 2))))
      os.rename(folder .. "/kept", folder .. "/kept.lua")
      assert.equal("old", apply(assert(open(member, code, 2))))
    end)

    it("loads no file beside it that has no hash", function()
      put("part.lua", "return 1")
      local machine = running("", plain())
      assert(upgrade(machine, code_of(
        "function M:apply(name) return require(name) end", plain())))
      assert.matches("'part' is not part of this", apply(machine, "part"))
    end)

    it("is refused by a member that wants the sandbox", function()
      local _, message, code = upgrade(running(), code_of("", plain()))
      assert.matches("--no-sandbox", message, 1, true)
      assert.equal("not_found", code)
    end)

    it("keeps the raft.kv that it was made with", function()
      local old = assert(open(plain { machine = "raft.kv",
        unversioned = true }))
      local machine = assert(open(plain { machine = "raft.kv" }, old:code()))
      assert.is_nil(apply(machine, { "set", "x" }))
    end)

    it("shares the options that are not local", function()
      local function options_with(more)
        local machine = running("", plain { options = { path = "b", n = 1 } })
        assert(upgrade(machine, code_of(more,
          plain { machine_options = { path = "a", n = 2 } })))
        return { query(machine, "o"), version.decode(machine:code()).options }
      end
      assert.same({ { path = "b", n = 1 } }, options_with "")
      assert.same({ { path = "b", n = 2 }, { n = 2 } },
        options_with "M.local_options = { 'path' }")
    end)

    it("needs opened() to return what it has stored", function()
      local function refusal(more)
        return (select(2, upgrade(running("function M.opened() return 5 end",
          plain()), code_of(more, plain()), true)))
      end
      assert.matches("and a version",
        refusal "function M.opened() return 5 end")
      assert.matches("earlier index",
        refusal "function M.opened() return 0, 1 end")
      assert.matches("after migrate",
        refusal "function M.opened() return 5, 1 end M.migrate = type")
    end)
  end)

  describe("of the SQLite machine", function()
    local CHANGED = [[
      local SQLite = require "sqlite"
      function SQLite:migrate(image, _, entry)
        self:convert(image, entry, { "ALTER TABLE t ADD n DEFAULT 3", %s })
      end
      return SQLite]]
    local member

    local function database(path)
      os.execute("cp scripts/machines/sqlite*.lua " .. folder)
      member = { machine = folder .. "/sqlite.lua", sandbox = false,
        options = { path = path and folder .. path } }
      local machine = assert(open(member))
      apply(machine, { { "CREATE TABLE t (k)" }, "INSERT INTO t VALUES (1)" },
        4)
      return machine
    end

    local function sqlite_code(text)
      return assert(version.collect({ machine = put("new.lua", text),
        sandbox = false }, {}))
    end

    local function held()
      local status = assert(open(member)):status()
      return { status.held_index, status.held_version }
    end

    it("changes its file in one transaction with index and version", function()
      local machine = database "/a.db"
      local code = sqlite_code(CHANGED:format '"DROP TABLE none"')
      assert.equal("busy", (select(3, upgrade(machine, code))))
      assert.matches("no such table", (select(2, upgrade(machine, code, true))))
      assert.same({ 4, 1 }, held())
      for _ = 1, 2 do -- the second pass simulates a restart
        assert(machine:reopen())
        assert(upgrade(machine, sqlite_code(CHANGED:format ""), true))
        assert.same({ { k = 1, n = 3 } }, query(machine, "SELECT * FROM t"))
        assert.same({ 9, 2 }, held())
      end
    end)

    it("stores the version with the next command without migrate", function()
      local machine = database "/a.db"
      assert(upgrade(machine, sqlite_code "return require 'sqlite'"))
      assert.same({ 4, 1 }, held())
      assert.equal(1, apply(machine, "DELETE FROM t", 11))
      assert.same({ 11, 2 }, held())
    end)

    it("converts a temporary database through its snapshot", function()
      local machine = database()
      assert(upgrade(machine, sqlite_code(CHANGED:format "")))
      assert.same({ { k = 1, n = 3 } }, query(machine, "SELECT * FROM t"))
    end)

    it("can be replaced by a machine without files", function()
      local machine = database "/a.db"
      assert(upgrade(machine, code_of [[
        function M:migrate(piece) self.list = piece():sub(1, 6) end]], true))
      assert.equal("SQLite", query(machine))
    end)
  end)
end)
