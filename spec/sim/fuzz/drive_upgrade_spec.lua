-- SPDX-License-Identifier: MIT
--
-- luaraft sim --upgrade-from, and what a summary says about upgrades.

local sim_command = require "spec.support.sim_command"

local OLD = [[
local S = require("raft.service").new()
function S:init() self.n, self.log = 0, {} end
function S.command:add() self.n, self.log = self.n + 1, { "added" } end
function S.timer:unused() end
function S.commands() return { "add" } end
return S
]]

local NEW = [[
local service = require "raft.service"
local S = service.new()
function S:init() self.n, self.twice = 0, 0 end
function S.command:raise() self.n, self.twice = self.n + 1, self.twice + 2 end
function S.commands() return { "raise" } end
function S:migrate(image) self:restore(image) %s end
service.invariant(S, "twice", function(s) return s.twice == 2 * s.n end)
return S
]]

local RIGHT = "self.twice = 2 * self.n"
local UPGRADE = "new.lua --upgrade-from old.lua --strict "

describe("luaraft sim #once", function()
  local command

  before_each(function()
    command = sim_command.open()
    command:write("old.lua", OLD)
    command:write("s.lua", [[return require("raft").scenario {
      machine = "old.lua", run = function(cluster)
        cluster:client():propose { "add" }
        cluster:upgrade "new.lua"
      end }]])
  end)
  after_each(function() command:close() end)

  local function expect(wanted, migrate, words)
    command:write("new.lua", NEW:format(migrate))
    local code, out, err = command:sim(words)
    assert.equal(wanted, code, out .. err)
    return out .. err
  end

  it("makes each version's own calls around an upgrade", function()
    local out = expect(0, RIGHT, UPGRADE .. "--seeds 1..2 --jobs 2")
    assert.matches("upgrade to new.lua: 2 of %d+ attempts took effect", out)
    assert.matches("%(add %d%d+, raise %d%d+%)", out)
    -- The only remark is about the command that the new version lacks.
    assert.matches("would refuse handler:add: ", out)
    assert.equal(1, (select(2, out:gsub("remark", ""))))
  end)

  it("shrinks a wrong migration to a file that tests the fix", function()
    assert.matches(
      "2 of %d+ steps .* upgrade to version 2 +twice = 0\n[^\n]*is broken",
      expect(1, "", UPGRADE))
    assert.matches("is broken after an upgrade",
      expect(1, "", "new-1-small.lua --no-shrink"))
    expect(0, RIGHT, "new-1-small.lua")
  end)

  it("is inconclusive if the upgrade never takes effect", function()
    assert.matches("never took effect: [^\n]*oops",
      expect(3, 'error "oops"', UPGRADE .. "--seed 1"))
    assert.matches("both versions have the same code",
      expect(3, "", "old.lua --upgrade-from old.lua --seed 1"))
  end)

  it("needs two machines for --upgrade-from", function()
    assert.matches("got s.lua", expect(2, "", "s.lua --upgrade-from old.lua"))
    assert.matches("no.lua", expect(2, "", "new.lua --upgrade-from no.lua"))
  end)

  it("names a scenario's failed upgrade, and is inconclusive", function()
    assert.matches("not checked: upgrade to new.lua: 0 of 1 [^\n]*oops",
      expect(3, 'error "oops"', "s.lua --strict"))
  end)

  it("names a field that an upgrade empties", function()
    -- The one value that the field twice gains could be a moved one.
    command:write("old.lua", (OLD:gsub('"added"', "%0, %0")))
    assert.matches("remark: new.lua: luaraft upgrade would refuse loss:log: ",
      expect(0, RIGHT .. " self.log = {}", "s.lua --strict"))
  end)

  it("names what an upgrade would refuse, in luaraft test #slow", function()
    local pets = [[local service = require "raft.service"
      local S, Pet = service.new(), service.class("%s", {})
      function S:init() self.n, self.log, self.pets = 0, {}, {} end
      function S.command:add()
        self.n, self.log = self.n + 1, { "added" }
        self.pets[1] = setmetatable({ 1 }, Pet)
      end
      %s
      return S]]
    command:shell "mkdir -p pets/old"
    command:write("pets/old/pets.lua", pets:format("Cat", [[
      function S.command:ping() end
      local names = { "add", "ping" }
      function S.commands(random) return { names[random(2)] } end]]))
    command:write("pets/pets.lua", pets:format("Dog", [[
      function S.commands() return { "add" } end
      function S:migrate(image)
        self:restore(image)
        self.n, self.log = self.n * 100, {}
      end]]))
    local _, out, err = command:shell(
      "cd pets; luaraft test pets.lua --upgrade-from old/pets.lua")
    assert.matches("\nupgrade +passed ", out .. err) -- only lint fails
    for _, name in ipairs { "loss:log", "repeat", "class:pets",
      "handler:ping" } do
      assert.matches("luaraft upgrade would refuse " .. name .. ": ",
        out .. err, 1, true)
    end
  end)

  it("says since when no command has succeeded", function()
    command:write("full.lua", (OLD:gsub("add%(%)",
      '%0 if self.n == 9 then self:refuse "full" end')))
    assert.matches("remark: full.lua: in seed 1, no command has succeeded"
      .. " since [%d.]+ s", expect(0, "", "full.lua --seed 1"))
  end)

  it("takes an upgrade in a schedule of faults", function()
    command:write("t.lua", [[local raft = require "raft"
      return raft.scenario { machine = "old.lua", duration = "3s",
        workload = { client = function(_, cluster)
          cluster:client():propose { "add" }
        end }, nemesis = raft.nemesis.schedule {
          { at = "1s", "upgrade", "new.lua" } } }]])
    assert.matches("after an upgrade", expect(1, "", "t.lua --no-shrink"))
  end)
end)
