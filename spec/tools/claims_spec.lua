-- SPDX-License-Identifier: MIT
--
-- Compares statements of the manual with the product, and with the tree.

local raft = require "raft"
local shell = require "raft.internal.support.shell"
local whole_file = require "spec.support.whole_file"

local function says(page, text)
  local prose = whole_file.read("docs/" .. page):gsub("\n", " ")
  assert(prose:find(text, 1, true), page .. " does not say: " .. text)
end

-- Writes with a client that reaches only one member, which does not lead.
local function write_through(is_learner)
  local result = raft.scenario {
    accept = { "idle_step" }, -- the balancer avoids the links that are cut
    sim_options = { balancer = true },
    run = function(cluster)
      local leader = cluster:await_leader()
      local id = cluster:others(leader)[1]
      cluster:sleep "1s"
      if is_learner then
        assert(cluster:set_members(cluster:others(id), { id }))
        cluster:sleep "1s"
      end
      cluster:partition("clients", cluster:others(id))
      cluster:client(id):propose { "set", "x", 1 }
      assert.equal(leader, cluster:leader())
      -- Only a voter makes a majority with the leader.
      cluster:kill(cluster:others(leader, id))
      local ok = cluster:client(id):try("propose", { "set", "x", 2 })
      assert.equal(is_learner, not ok)
    end }:run()
  assert(result.ok, tostring(result))
end

describe("the manual says #once", function()
  it("that a client need not reach the leader", function()
    write_through(false)
  end)

  it("that a learner without TLS forwards", function()
    write_through(true)
  end)

  it("how to fix each error for which errors.md promises a fix", function()
    local page, count = whole_file.read "docs/reference/errors.md", 0
    for code, text in page:gsub("\n#", "\n\n\n#")
        :gmatch "### `([%w_]+)`(.-)\n\n\n" do
      if text:find("[the fix]", 1, true) then
        says("troubles.md", ("| `%s` |"):format(code))
        count = count + 1
      end
    end
    assert.is_true(count > 0)
  end)

  it("what each key means that status.md leaves to the metrics", function()
    local page, count = whole_file.read "docs/reference/status.md", 0
    for list in page:gmatch "\n%[The metrics%]%b() explain ([^\n]+)" do
      for key in list:gmatch "`[%w_]+`" do
        says("reference/metrics.md", "Key: " .. key)
        count = count + 1
      end
    end
    assert.is_true(count > 50)
  end)

  it("where the sources are", function()
    local _, files = assert(shell.finish "find ./lua ./scripts ./spec -type f")
    local page = whole_file.read "docs/internals/directories.md"
    for path in page:gmatch "`([%l_/]+/[%l_]+%.lua)`" do
      assert(files:find("/" .. path, 1, true), path)
    end
  end)
end)
