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
    assert.equal(10, count)
  end)

  it("finds the worker whose key changes", function()
    local code, out = sim((page:match "## Test your workers.-```lua\n(.-)```"
      :gsub('"order/" .. job.value', "%0 .. '/' .. job.attempt")))
    assert.equal(1, code, out)
    assert.matches("order %d+ has %d charges", out)
  end)

  -- Runs the first example with one change, and expects the lines that the page
  -- shows, in their order.
  local function shows(old, new, words, code, lines)
    local source, count = page:match "```lua\n(.-)```":gsub(old, new)
    assert.equal(1, count)
    folder:write("majority.lua", source)
    local got, out = folder:sim(words .. " --no-shrink")
    assert.equal(code, got, out)
    local position = 1
    for line in lines:gmatch "[^\n]+" do
      local pattern = line:gsub("%p", "%%%0"):gsub("…", "[^\n]*")
      local _, last = out:find(pattern .. "\n", position)
      position = assert(last, line .. "\nis missing from\n" .. out)
    end
  end

  it("shows how an assertion fails", function()
    shows("== 1", "== 2", "majority.lua --seed 17", 1,
      page:match "repeats it:\n\n```\n(.-)```")
  end)

  it("shows how a step without an effect is named", function()
    shows("cluster:heal%(%)", "cluster:restart(leader)", "majority.lua", 3,
      page:match "names that line:\n\n```\n(.-)```")
  end)

  it("shows the trace of its command", function()
    local words, lines = page:match "```\n%$ luaraft sim ([^\n]*)\n(.-)```"
    shows("== 1", "== 2", words, 1, lines)
  end)

  it("finds a lost state only with the snapshot", function()
    folder:write("forgetful.lua", FORGETFUL)
    local source = page:match "## Kill and restart.-```lua\n(.-)```"
      :gsub("run =", 'machine = "forgetful.lua", %0')
    local code, out = sim(source)
    assert.equal(1, code, out)
    assert.matches("example.lua:10: assertion failed", out, 1, true)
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
  end)

  it("is right about the leader after a partition", function()
    raft.scenario { run = function(cluster)
      local old = cluster:await_leader()
      cluster:partition({ old }, cluster:others(old))
      assert.equal(old, cluster:await_leader())
      assert.not_equal(old, (cluster:await_moment "leader"))
    end }:check { seeds = "1..2", dir = folder.folder }
  end)

  it("is inconclusive if a line never comes", function()
    folder:write("example.lua", [[
local raft = require "raft"
return raft.scenario { duration = "1s", workload = raft.workload.register {},
  nemesis = raft.nemesis.kill { on = "no such line" } }]])
    local code, out, err = folder:shell "luaraft chaos example.lua"
    assert.equal(3, code, out .. err)
    assert.matches("no target printed a line", out .. err)
  end)

  it("is right about results, and about heal", function()
    raft.scenario { run = function(cluster)
      assert.is_nil(cluster:client():propose { "set", "y", 1 })
      cluster:kill(1)
      cluster:cut(2, 3)
      cluster:sleep "1s"
      cluster:heal()
      cluster:sleep "1s"
      assert.equal("down", cluster:status(1).state)
      cluster:heal_all()
      cluster:sleep "1s"
      assert.equal("up", cluster:status(1).state)
    end }:check { seeds = "1..1", dir = folder.folder }
    local broken = raft.scenario { run = function() error "broken" end }
    assert.is_false(broken:run().ok)
  end)
end)
