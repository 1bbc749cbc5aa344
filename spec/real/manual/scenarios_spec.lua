-- SPDX-License-Identifier: MIT
--
-- Runs each scenario of docs/scenarios.md, and makes the mistakes that the page
-- warns of.

local raft = require "raft"
local sim_command = require "spec.support.sim_command"
local whole_file = require "spec.support.whole_file"

local FORGETFUL = [[
local M = {}
M.__index = M
function M.new() return setmetatable({}, M) end
function M:apply(command) self.x = command[3] end
function M:query() return self.x end
function M:snapshot() return {} end
function M:restore() end
return M
]]

describe("docs/scenarios.md #once #all", function()
  local page = whole_file.read "docs/scenarios.md"
  local folder

  before_each(function() folder = sim_command.open() end)
  after_each(function() folder:close() end)

  local function sim(source)
    folder:write("example.lua", source)
    local code, out, err =
      folder:sim "example.lua --strict --seeds 1..3 --jobs 1 --no-shrink"
    return code, out .. err
  end

  it("has scenarios that pass without a remark", function()
    local count = 0
    for source in page:gmatch "```lua(\n.-)```" do
      if source:find "\nreturn " then
        local code, out = sim(source)
        assert.equal(0, code, source .. out)
        assert.not_matches("remark", out)
        count = count + 1
      end
    end
    assert.equal(9, count)
  end)

  it("finds a lost state only with the snapshot", function()
    folder:write("forgetful.lua", FORGETFUL)
    local source = page:match "## Kill and restart.-```lua\n(.-)```"
      :gsub("run =", 'machine = "forgetful.lua", %0')
    local code, out = sim(source)
    assert.equal(1, code, out)
    assert.matches("example.lua:12: assertion failed", out, 1, true)
    assert.equal(0, sim((source:gsub("[^\n]*snapshot[^\n]*", ""))))
  end)

  describe("on a lost disk", function()
    local source = page:match "## Lose a disk.-```lua\n(.-)```"

    it("has an example that also passes on real processes", function()
      folder:write("example.lua", source)
      local code, out, err = folder:shell "luaraft chaos example.lua"
      assert.equal(0, code, out .. err)
      assert.matches("wipes 1", out)
    end)

    it("is right that the simulator refuses to wipe a follower", function()
      local code, out = sim((source:gsub("cluster:leader%(%)",
        "cluster:others(%0)[1]")))
      assert.equal(1, code, out)
      assert.matches("might not notice the loss", out)
    end)

    it("is right that a new leader refuses set_members in silence", function()
      raft.scenario { defaults = "1.8", sim_options = { spares = 1 },
        run = function(cluster)
          local voters = cluster:others(cluster:await_leader())
          assert.is_true(cluster:set_members(voters))
          cluster:sleep "3s"
          assert.equal(0, cluster:status(4).applied)
        end }:check { seeds = "1..1", dir = folder.folder }
    end)
  end)

  it("is inconclusive if a line never comes, even without defaults", function()
    folder:write("example.lua", [[
local raft = require "raft"
return raft.scenario { duration = "1s", workload = raft.workload.register {},
  nemesis = raft.nemesis.kill { on = "no such line" } }]])
    local code, out, err = folder:shell "luaraft chaos example.lua"
    assert.equal(3, code, out .. err)
    assert.matches("no target printed a line", out .. err)
  end)

  it("is right about results, and about heal", function()
    raft.scenario { defaults = "1.8", run = function(cluster)
      assert.is_nil(cluster:client():propose { "set", "y", 1 })
      cluster:kill(1)
      cluster:heal()
      cluster:sleep "1s"
      assert.equal("down", cluster:status(1).state)
      cluster:heal_all()
      cluster:sleep "1s"
      assert.equal("up", cluster:status(1).state)
      return false
    end }:check { seeds = "1..1", dir = folder.folder }
    local broken = raft.scenario { run = function() error "broken" end }
    assert.is_false(broken:run().ok)
  end)
end)
