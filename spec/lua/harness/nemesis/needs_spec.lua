-- SPDX-License-Identifier: MIT
--
-- A run must fail if its nemesis asks for a fault that is impossible in the
-- cluster, such as a partition of a single member.

local fake = require("spec.support.fake_cluster")
local kinds = require("raft.internal.harness.nemesis.kinds")
local nemesis = require("raft.nemesis")
local partition = require("raft.internal.harness.nemesis.partition")

-- Each row has a fault's name, its kind and the minimum cluster size. Faults
-- that are not listed work with a single member.
local ROWS = {
  { "partition", "halves", 2 }, { "partition", "majority", 3 },
  { "partition", "isolate", 2 }, { "partition", "one_way", 2 },
  { "partition", "deaf", 2 }, { "partition", "bridge", 3 },
  { "partition", "ring", 4 }, { "partition", "random", 2 },
  { "reset", "member", 2 }, { "slow_link", nil, 2 }, { "transfer", nil, 2 },
  { "disk", "rot", 3 }, { "wipe", nil, 3 }, { "membership", "vote", 3 },
  { "set_back", nil, 3 },
}

-- Runs the nemesis 'one' for 20 s on a mock cluster with the options 'given',
-- and returns its actions. If the fault is impossible, returns nil and the
-- reason, which the nemesis must report before any action.
local function attack(one, given)
  given.leader, given.lasts = 1, "20s"
  local cluster = fake.new(given)
  cluster:spawn(one.run, one, cluster)
  local ok, problem = pcall(cluster.run, cluster)
  if ok then
    return cluster.log
  end
  assert.equal(0, cluster.time)
  return nil, type(problem) == "table" and problem.not_applicable
    or tostring(problem)
end

local function least_of(name, kind)
  for _, row in ipairs(ROWS) do
    if row[1] == name and row[2] == kind then
      return row[3]
    end
  end
  return 1
end

describe("nemesis: a fault that a cluster can never have", function ()
  for _, row in ipairs(ROWS) do
    local name = row[1] .. (row[2] and " " .. row[2] or "")
    it(name .. " is not applicable with too few members", function ()
      local one = nemesis[row[1]] { kind = row[2] }
      local log, why = attack(one, { member_count = row[3] - 1 })
      assert.is_nil(log)
      assert.equal(("nemesis.%s %s needs at least %d members, got %d"):format(
        row[1], row[2] and ('{ kind = "%s" }'):format(row[2]) or "{}", row[3],
        row[3] - 1), why)
    end)
  end

  it("is exactly a fault that would have no effect", function ()
    for name, kind in pairs(kinds) do
      local words = type(kind) == "table" and (kind.schema.kind or {}).words
        or { false }
      local is_built_in = type(kind) == "table" and not kind.schema.name
      for _, word in ipairs(is_built_in and words or {}) do
        local least = least_of(name, word or nil)
        local is_replace = word == "replace"
        for member_count = 1, 4 do
          local one = nemesis[name] { kind = word or nil }
          local log = attack(one, {
            member_count = member_count + (is_replace and 1 or 0),
                                    spares = is_replace and 1 or 0 })
          assert.equal(member_count >= least, log ~= nil and #log > 0,
            ("%s %s, %d members"):format(name, tostring(word), member_count))
        end
      end
    end
  end)

  it("is a partition of too few members to cut any link", function ()
    local function last(n)
      return n
    end
    for _, kind in ipairs(partition.KINDS) do
      local members, least = {}, least_of("partition", kind)
      for id = 1, kind == "random" and 0 or 5 do
        members[id] = id
        assert.equal(id >= least,
          #partition.cuts(kind, members, last, 1) > 0, kind)
      end
    end
  end)

  it("is a replacement without spares, however many members", function ()
    local one = nemesis.membership { kind = "replace" }
    assert.equal('nemesis.membership { kind = "replace" } needs at least 1'
      .. " spare (sim_options = { spares = 1 }), got 0",
      select(2, attack(one, { member_count = 5 })))
    assert.equal(1, #attack(one, { member_count = 4, spares = 1 }))
  end)

  it("is a loss where only spares would make it survivable", function ()
    local wipe = nemesis.wipe {}
    assert.is_nil((attack(wipe, { member_count = 4, spares = 2 })))
    assert.equal(2, #attack(wipe, { member_count = 5, spares = 2 }))
  end)

  it("is a follower fault in a single-member cluster", function ()
    local one = nemesis.kill { target = "follower" }
    assert.equal("nemesis.kill {} needs at least 2 members, got 1",
      select(2, attack(one, { member_count = 1 })))
    assert.is_true(#attack(one, { member_count = 2 }) > 0)
  end)
end)

describe("nemesis: a fault of links that names its ends", function ()
  local function why(members, one)
    local result = require("raft").scenario { members = members, nemesis = one,
      machine = "raft.kv", duration = "1ms",
      workload = require("raft").workload.register {} }:run { seed = 1 }
    return (result.not_applicable or ""):match "needs (.*)"
  end

  it("is not applicable without two different ends", function ()
    local ENDS = "two different processes as the ends of a link"
    assert.equal(ENDS, why(3, nemesis.partition { target = 2, from = 2 }))
    assert.equal(ENDS, why(3, nemesis.reset { target = { 2 }, to = { 2 } }))
    assert.equal(ENDS, why(1, nemesis.slow_link { to = 1 }))
    assert.equal("at least 4 members, got 3",
      why(3, nemesis.partition { kind = "ring", target = { 1, 2 } }))
  end)

  it("is applicable if one target has another end", function ()
    assert.falsy(why(3, nemesis.partition { target = { 1, 2 }, from = 1 }))
    assert.falsy(why(2, nemesis.slow_link { to = 1 }))
    assert.falsy(why(1, nemesis.reset { kind = "clients", target = { 1 } }))
  end)
end)

describe("nemesis: parts that a cluster can never have", function ()
  local wipe, kill = nemesis.wipe {}, nemesis.kill {}
  local NEED = "nemesis.wipe {} needs at least 3 members, got 2"

  local function why(one)
    return select(2, attack(one, { member_count = 2 }))
  end

  it("make sequence and all fail immediately", function ()
    assert.equal(NEED, why(nemesis.sequence { kill, wipe }))
    assert.equal(NEED, why(nemesis.all { kill, wipe }))
    assert.equal(NEED, why(nemesis.all { kill, nemesis.mix { wipe } }))
  end)

  it("are left out of a mix, unless no other part remains", function ()
    assert.is_nil(why(nemesis.mix { wipe, kill, weights = { 9, 1 } }))
    assert.is_nil(why(nemesis.mix { nemesis.sequence { kill, wipe }, kill }))
    assert.is_nil(why(nemesis.everything {}))
    assert.equal(NEED, why(nemesis.mix { wipe,
      nemesis.disk { kind = "rot" } }))
  end)

  it("make a timing wrapper fail", function ()
    assert.equal(NEED, why(nemesis.limit(3, wipe)))
    assert.equal(NEED, why(nemesis.stagger("1s", wipe)))
    assert.equal(NEED, why(nemesis.at_random("1s", wipe)))
    assert.equal(NEED, why(nemesis.during("1s", "2s", wipe)))
  end)
end)
