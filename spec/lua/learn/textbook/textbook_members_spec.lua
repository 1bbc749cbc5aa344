-- SPDX-License-Identifier: MIT

local helper = require "spec.support.helper"
local textbook = require "raft.textbook"

-- Six nodes, of which 1 to 3 are the first voters. delivers(message) decides
-- which messages arrive.
local Cluster = {}
Cluster.__index = Cluster

local function new_cluster()
  local self = setmetatable({ nodes = {}, applied = {}, members = {},
    delivers = function() return true end }, Cluster)
  for id = 1, 6 do
    self:start(id, textbook.storage { 1, 2, 3 })
  end
  self:run(100)
  return self
end

function Cluster:start(id, storage)
  self.nodes[id] = assert(textbook.node { id = id,
    storage = storage or self.nodes[id].storage })
  self.applied[id], self.members[id] = {}, nil
end

function Cluster:serve(node)
  while node:has_ready() do
    local ready = node:ready()
    node.storage:write(ready)
    for _, entry in ipairs(ready.committed) do
      table.insert(self.applied[node.id], entry.data)
    end
    self.members[node.id] = ready.configuration or self.members[node.id]
    node:advance()
    for _, message in ipairs(ready.messages) do
      if self.delivers(message) then
        assert(self.nodes[message.to]:step(message))
      end
    end
  end
end

function Cluster:run(ticks)
  for _ = 1, ticks do
    for _, node in ipairs(self.nodes) do
      node:tick()
      self:serve(node)
    end
  end
end

function Cluster:leader()
  local leader, term = nil, 0
  for _, node in ipairs(self.nodes) do
    local status = node:status()
    if status.role == "leader" and status.term > term then
      leader, term = node, status.term
    end
  end
  return leader
end

function Cluster:isolate(id)
  self.delivers = function(message)
    return message.from ~= id and message.to ~= id
  end
end

local function configurations(node)
  local list = {}
  for _, entry in ipairs(node.storage.entries) do
    list[#list + 1] = entry.configuration
  end
  return list
end

local function code_of(...)
  return (select(3, ...))
end

describe("raft.textbook, members", function()
  local cluster, leader
  before_each(function()
    cluster = new_cluster()
    leader = cluster:leader()
  end)

  it("adds a voter with one entry, and sends it the log", function()
    assert(leader:propose "before")
    assert(leader:configure { voters = { 4, 3, 2, 1, 4 } })
    assert.is_nil(cluster.members[leader.id])
    cluster:run(30)
    assert.same({ "before" }, cluster.applied[4])
    assert.equal(1, #configurations(leader))
    for id = 1, 4 do
      assert.same({ index = 4, voters = { 1, 2, 3, 4 }, learners = {} },
        cluster.members[id])
    end
  end)

  it("does not count a learner", function()
    assert(leader:configure { voters = { 1, 2, 3 }, learners = { 4, 5 } })
    cluster:run(30)
    cluster.delivers = function(message)
      return message.from > 3 or message.to > 3
    end
    assert(leader:propose "x")
    cluster:run(10)
    assert.equal(leader:status().last, cluster.nodes[5]:status().last)
    assert.same({}, cluster.applied[leader.id])
  end)

  it("replaces all voters through a joint configuration", function()
    assert(leader:configure { voters = { 4, 5, 6 } })
    cluster:run(100)
    assert.same({
      { voters = { 4, 5, 6 }, outgoing = { 1, 2, 3 }, learners = {} },
      { voters = { 4, 5, 6 }, learners = {} },
    }, configurations(cluster.nodes[4]))
    assert.equal("follower", leader:status().role)
    assert(cluster:leader():propose "after")
    cluster:run(30)
    assert.same({ "after" }, cluster.applied[6])
    assert.same({}, cluster.applied[1])
  end)

  it("lets the next leader end a joint configuration", function()
    assert(leader:configure { voters = { 4, 5, 6 } })
    cluster.delivers = function(message) return message.to ~= leader.id end
    cluster:run(1)
    cluster:isolate(leader.id)
    assert.equal(1, #configurations(leader))
    cluster:run(300)
    assert.same({ 4, 5, 6 }, cluster.members[4].voters)
    assert.is_true(cluster:leader().id > 3)
  end)

  it("restarts with a change, and undoes it if it is overwritten", function()
    cluster:isolate(leader.id)
    assert(leader:configure { voters = { 1, 2, 3, 4 } })
    cluster:run(200)
    cluster:start(leader.id)
    local node = cluster.nodes[leader.id]
    assert.same({ 1, 2, 3, 4 }, node:status().configuration.voters)
    cluster:isolate(0)
    cluster:run(100)
    assert.same({ 1, 2, 3 }, node:status().configuration.voters)
    assert.same({}, cluster.members)
  end)

  it("says why it refuses a change", function()
    local follower = cluster.nodes[leader.id % 3 + 1]
    assert.equal("not_leader", code_of(follower:configure { voters = { 1 } }))
    assert.equal("invalid", code_of(leader:configure { voters = {} }))
    assert.equal("invalid",
      code_of(leader:configure { voters = { 1, 2, 3 }, learners = { 3 } }))
    local many = {}
    for id = 1, 16 do many[id] = id end
    assert.equal("invalid", code_of(leader:configure { voters = many }))
    assert(leader:configure { voters = { 4, 5, 6 } })
    assert.equal("busy", code_of(leader:configure { voters = { 1, 2 } }))
  end)

  it("raises at the caller's line for what is no list of ids", function()
    for _, members in ipairs { "1", { 1, 2, 3 }, {}, { voters = { "1" } },
        { voters = { 0 } }, { voters = { 1 }, learners = 2 } } do
      local ok, message = pcall(function()
        return (leader:configure(members))
      end)
      assert.is_false(ok)
      assert.matches("members_spec.lua:%d+: configure: .*expected", message)
    end
  end)

  it("keeps one order under changes, loss and restarts", function()
    helper.check(5, function(random)
      local c = new_cluster()
      c.delivers = function() return not random:one_in(5) end
      for round = 1, 40 do
        local node, ids = c:leader(), { 1, 2, 3, 4, 5, 6 }
        random:shuffle(ids)
        if node then
          node:propose(round)
          node:configure { voters = { ids[1], ids[2], ids[3] },
            learners = { ids[4], ids[5], ids[6] } }
        end
        c:run(random:integer(1, 15))
        c:start(random:integer(1, 6))
      end
      c:isolate(0)
      c:run(300)
      assert(c:leader():propose "last")
      c:run(30)
      for id = 1, 6 do
        assert.same(c.applied[1], c.applied[id])
        assert.same(c.members[1], c.members[id])
      end
      assert.equal("last", c.applied[1][#c.applied[1]])
      assert.same({}, c:leader():status().configuration.outgoing)
    end)
  end)
end)
