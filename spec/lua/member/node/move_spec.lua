-- SPDX-License-Identifier: MIT
--
-- Tests the file of new addresses that raft.move writes, and the background
-- task that commits those addresses as a membership change.

local core = require "raft.core"
local moved = require "raft.internal.member.node.moved"
local raft = require "raft"
local shell = require "raft.internal.support.shell"

describe("raft.move", function()
  local MOVES = { { id = 1, old = "old:1", address = "new:1" } }
  local dir

  local function move(address)
    return raft.move { dir = dir, addresses = { address } }
  end

  -- Runs the background task once on a mock of member 1. The configuration, at
  -- index 7, lists that member at 'address'. 'commit' is the commit index, and
  -- 'leader' the leader's id. Returns the change that the task requested, if
  -- any.
  local function step(address, commit, leader)
    local handle, change = {}, nil
    function handle.phase() return "open" end
    function handle.status()
      return { role = leader == 1 and "leader" or "follower", leader = leader,
        id = 1, used = 2, configuration = 7, commit = commit,
        members = { { id = 1, address = address, voter = true },
          { id = 2, address = "learner:1" } } }
    end
    function handle.order(_, _, bytes)
      change = select(2, core.decode(bytes))[1]
    end
    moved.task(dir, MOVES):step(handle)
    return change
  end

  setup(function()
    dir = os.tmpname()
    os.remove(dir)
    assert(raft.init { id = 1, dir = dir, members = { "old:1" } })
  end)
  before_each(function() assert(move "new:1") end)
  teardown(function() shell.run("rm -r %s", dir) end)

  it("keeps the earlier addresses if it cannot write", function()
    local store = core.file_store
    finally(function() core.file_store = store end)
    function core.file_store() return nil, "no space", "io" end
    assert.same({ nil, "no space", "io" }, { move "other:1" })
    assert.same(MOVES, moved.read(dir))
  end)

  it("replaces them, also after an interrupted call", function()
    assert(core.file_store(dir .. "/moved.json.new", "[{"))
    assert(move "other:1")
    assert.equal("other:1", moved.read(dir)[1].address)
  end)

  it("must be repeated if its file is damaged", function()
    os.remove(dir .. "/moved.json")
    assert(core.file_store(dir .. "/moved.json", '[{"id":1}]'))
    assert.matches("is damaged", (select(2, raft.node { dir = dir,
      machine = "raft.kv" })))
  end)

  it("changes addresses, but not roles", function()
    assert.same({ expected = 7, voters = { { 1, "new:1" } },
      learners = { { 2, "learner:1" } } }, step("old:1", 7, 1))
  end)

  it("does not undo a later change of the address", function()
    assert.is_nil(step("later:1", 7, 1))
  end)

  it("keeps its file until a leader has committed the addresses", function()
    step("old:1", 7, 3)
    step("new:1", 6, 1)
    step("new:1", 7, 0)
    assert.same(MOVES, moved.read(dir))
    step("new:1", 7, 1)
    assert.is_nil(moved.read(dir))
  end)
end)
