-- SPDX-License-Identifier: MIT
--
-- Snapshots, restores and upgrades of a Lua machine that must not lose its
-- state, or keep a wrong one.

local version = require "raft.internal.member.upgrade.version"
local workshop = require "spec.support.workshop"

local LIST = [[
local M = {}
M.__index = M
function M.new() return setmetatable({ list = {} }, M) end
function M:apply(item) table.insert(self.list, item) end
function M:query(runs_away)
  while runs_away do table.insert(self.list, ("x"):rep(1e5) .. #self.list) end
  return self.list
end
function M:snapshot() return self.list end
function M:restore(image) self.list = image end
%s
return M]]

-- A small machine with this method takes its snapshots without a child process.
local DIGEST = "function M:digest() return #self.list end "

local function open(more, options)
  local source = LIST:format(more)
  if _VERSION == "Lua 5.3" and more:find(DIGEST, 1, true) then
    -- On this Lua, no machine with rollback is that small.
    source = 'require "raft.no_rollback" ' .. source
  end
  local machine = assert(workshop.open(source, options))
  assert(machine:apply { { index = 5, command = "kept" } })
  return machine
end

-- Returns the pieces of a snapshot, and how much its hash proves.
local function pull_all(machine)
  local pieces = {}
  while true do
    local piece, progress, _, evidence = assert(machine:pull())
    if piece ~= "" then
      table.insert(pieces, piece)
    elseif progress == nil or progress == "end" then
      return pieces, evidence
    end
  end
end

local function assert_kept(machine)
  assert.same({ "ok", { "kept" } }, { machine:query(false) })
end

describe("a machine that a query has spoiled", function ()
  -- After snapshot(true), the machine treats queries as a real member's does.
  local function spoil_during_snapshot(more)
    local machine = open(more, { memory = 2 ^ 22 })
    assert(machine:snapshot(true))
    assert.equal("no_memory", (select(3, machine:query(true))))
    return machine
  end

  it("finishes an earlier snapshot, and is restored from it", function ()
    for _, more in ipairs { "", DIGEST } do
      local machine = spoil_during_snapshot(more)
      assert(machine:restore((pull_all(machine))))
      assert_kept(machine)
    end
  end)

  it("begins no snapshot", function ()
    local machine = spoil_during_snapshot ""
    pull_all(machine)
    assert.matches("taken again", (select(2, machine:snapshot(true))))
  end)

  it("gives up a snapshot whose pieces its code has yet to make", function ()
    local machine = spoil_during_snapshot(DIGEST
      .. "function M:snapshot() return function () return self.list[1] end end")
    assert.matches("taken again", (select(2, machine:pull())))
  end)

  it("is not converted", function ()
    local machine = spoil_during_snapshot ""
    local _, message = machine:prepare { code = machine:code(), number = 2 }
    assert.equal("the machine is not open", message)
  end)
end)

describe("a restore", function ()
  -- Strong evidence would stop a member whose hash differs from the others'.
  it("that fails as a test leaves the snapshot's evidence weak", function ()
    local machine = open "function M.restore() error 'broken' end"
    assert(machine:snapshot(true))
    assert.equal("weak", (select(2, pull_all(machine))))
  end)

  it("halts the machine if new() fails", function ()
    local machine = open([[
      local new, calls = M.new, 0
      function M.new()
        calls = calls + 1
        return assert(calls == 1 and new(), "only once")
      end]], { sandbox = false })
    assert(machine:snapshot())
    assert.matches("only once", (select(2, machine:restore(pull_all(machine)))))
    assert.equal("machine", (select(3, machine:query(false))))
  end)
end)

describe("an upgrade", function ()
  local FILES = "function M.opened() return 5, 1 end "

  local function prepare(machine, more)
    local stem = os.tmpname()
    local path = workshop.write(LIST:format(more), stem .. ".lua")
    local code = version.collect({ machine = path, sandbox = false }, {})
    local hash, message = machine:prepare { code = code, number = 2, index = 9 }
    os.remove(path)
    os.remove(stem)
    return hash, message
  end

  it("from memory to files needs a migrate that stores the state", function ()
    local machine = open("", { sandbox = false })
    assert.matches("expected a method 'migrate'",
      (select(2, prepare(machine, FILES))))
    assert_kept(machine)
  end)

  it("from files to memory takes the state of the open machine", function ()
    local machine = open(FILES, { sandbox = false })
    assert(prepare(machine, ""))
    assert_kept(machine)
    assert(machine:switch())
    assert_kept(machine)
  end)

  it("from files to memory fails if the state cannot be read", function ()
    local machine = open(FILES .. "function M.snapshot() error 'locked' end",
      { sandbox = false })
    assert.matches("locked", (select(2, prepare(machine, ""))))
    assert_kept(machine)
  end)
end)
