-- SPDX-License-Identifier: MIT
--
-- What service.new gives every service, and the spellings of 1.10 for that.

local Rig = require "spec.services.rig"
local raft = require "raft"
local version = require "raft.internal.member.upgrade.version"
local workshop = require "spec.support.workshop"

local NEW = 'S = service.new { defaults = "1.9" }\n'
local BODY = [[
  function S:init() self.n = 0 end
  function S.command:add() self.n = self.n + 1 end
  function S.command:spoil() self.n = 99 self:refuse "no" end
  function S.command:grow() -- within the step limit, unlike a rep of this size
    local text = ("x"):rep(9000)
    return #text:gsub("x", text)
  end
  function S.query:n() return self.n end
]]

local function rig_of(source) return assert(Rig.new(source)) end

describe("a service", function()
  it("rolls back a command that fails, also with defaults", function()
    for _, head in ipairs { NEW, "" } do
      local rig = rig_of(head .. BODY)
      assert.same({ nil, "no" }, { rig:run "spoil" })
      assert.equal(0, rig:ask "n")
    end
  end)

  it("limits strings", function()
    local rig = rig_of(BODY)
    assert.matches("resulting string too large", select(2, rig:run "grow"))
  end)

  it("keeps its rollback under older semantics only with defaults", function()
    for head, n in pairs { [NEW] = 0, [""] = 99 } do
      local rig = Rig.of(assert(workshop.open(Rig.file_of(head .. BODY),
        { unversioned = true })))
      rig:run "spoil"
      assert.equal(n, rig:ask "n")
    end
  end)

  it("defines and declares a query, and calls it from another", function()
    local rig = rig_of(BODY .. [[
      local args = require "raft.arguments"
      args.query(S, "plus", { by = args.integer() })
      function S.query:plus(by) return S.query.n(self) + by end
      function S.query:twice() return 2 * S.query.plus(self, 3) end]])
    assert.equal(2, rig:ask("plus", 2))
    assert.equal(6, rig:ask "twice")
    assert.same({ nil, "invalid" }, { rig:ask("plus", "x") })
  end)

  it("rolls back what a query writes", function()
    local rig = rig_of(BODY .. "function S.query:bad() self.n = 5 end")
    rig:ask "bad"
    assert.equal(0, rig:ask "n")
  end)

  it("may replace the method query, and call the library's", function()
    local rig = rig_of(BODY .. [[
      local inner = S.query
      function S:query(query, view) return inner(self, query, view) + 7 end]])
    assert.equal(7, rig:ask "n")
  end)

  it("runs each of several wrappers around the method query", function()
    local rig = rig_of(BODY .. [[
      for _ = 1, 2 do
        local inner = S.query
        function S:query(...) return inner(self, ...) + 7 end
      end]])
    assert.equal(14, rig:ask "n")
  end)

  it("may set S.__index = S, as Lua's classes do", function()
    assert.equal(0, rig_of("S.__index = S\n" .. BODY):ask "n")
  end)

  it("keeps an __index of its own", function()
    local rig = rig_of([[
      local inner = S.__index
      function S:__index(key) return key == "seven" and 7 or inner[key] end
      function S.query:n() return self.seven end]])
    assert.equal(7, rig:ask "n")
  end)

  it("passes the machine's options to init", function()
    local rig = assert(Rig.new([[
      function S:init(options) self.n = options.n end
      function S.query:n() return self.n end]], { n = 4 }))
    assert.equal(4, rig:ask "n")
  end)

  for _, made in ipairs { "service.new(With, Without)",
    'service.new({ defaults = "1.9" }, Without, With)',
    'service.new(With, Without, { defaults = "1.9" })' } do
    it("combines in " .. made, function()
      local rig = rig_of([[
        local With, Without = service.new { defaults = "1.9" }, service.new()
        function With.query.a() return 1 end
        function Without.query.b() return 2 end
        S = ]] .. made .. "\n" .. BODY)
      rig:run "spoil"
      assert.same({ 1, 2, 0 }, { rig:ask "a", rig:ask "b", (rig:ask "n") })
    end)
  end

  it("has rows of raft.callers for query.NAME", function()
    local rig = rig_of([[
      function S.command.x() return "command" end
      function S.query.x() return "query" end
      require("raft.callers").allow(S, { ["query.x"] = true,
        ["command.x"] = "ann" })]])
    assert.equal("query", rig:ask "x")
    assert.same({ nil, "denied" }, { rig:run "x" })
  end)

  for options, expected in pairs {
    ["{ defaults = 1.9 }"] = "got the option defaults: leave it out",
    ['{ defaults = "2.0" }'] = "got the option defaults: leave it out",
    ['{ defaults = "1.9", x = 1 }'] = "got the option x: leave it out",
    ['{ default = "1.9" }'] = "expected services, got table",
  } do
    it("refuses " .. options .. " at the user's line", function()
      local _, message = Rig.new("S = service.new " .. options)
      assert.matches("^FILE:3: service.new: ", message:match "FILE:.*")
      assert.matches(expected, message, 1, true)
    end)
  end

  it("keeps its state and its constants in an upgrade, and back", function()
    local function file(head)
      return workshop.write(Rig.file_of(head .. [[
        do
          local FREE = { "free" }
          function S.query:is_free() return self.kind == FREE end
          function S.command:free() self.kind = FREE end
        end
        do -- with two variables of one name, a path names the constant
          local FREE = {}
          function S.query:other() return FREE end
        end]]))
    end
    local old, new = file "", file(NEW)
    local unit = raft.unit(old)
    finally(function() unit:close() os.remove(old) os.remove(new) end)
    assert(unit:propose { "free" })
    for _, path in ipairs { new, old } do
      unit:upgrade(path)
      unit:restart()
      assert.same({ true, true }, { unit:query { "is_free" } })
    end
  end)
end)

describe("raft.defaults_1_9", function()
  it("returns no table, which 1.8 would name among the constants", function()
    local rig = rig_of [[
      local returned = require "raft.defaults_1_9"
      function S.query.returned() return returned end]]
    assert.is_true(rig:ask "returned")
  end)

  it("tells a scenario that it runs only in a machine", function()
    local env = require("raft.internal.harness.scenario.file").environment "./"
    assert.matches("'raft.defaults_1_9' runs only in a machine",
      (select(2, pcall(env.require, "raft.defaults_1_9"))), 1, true)
  end)

  it("gives a plain machine rollback and the limit, but no ticks", function()
    local source = workshop.around([[
      if command == "read" then return self.held.n end
      self.held.n = 1
      local text = ("x"):rep(9000)
      return #text:gsub("x", text)]], 'require "raft.defaults_1_9"\n')
    local rig = Rig.of(assert(workshop.open(source)))
    assert.matches("too large", select(2, rig:apply { command = "grow" }))
    assert.is_nil((rig:apply { command = "read" }))
    local path = workshop.write(source)
    finally(function() os.remove(path) end)
    local code = assert(version.collect({ machine = path }, {}))
    assert.is_nil(version.decode(code).ticks)
  end)
end)
