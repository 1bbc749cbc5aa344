-- SPDX-License-Identifier: MIT
--
-- Tests the example that gives the vote of a dead member to a learner.

local Cluster = require "spec.real.cluster"
local Runs = require "spec.real.chaos_runs"
local chaos = require "raft.chaos"
local raft = require "raft"

local LUA, EXAMPLE = Cluster.COMMAND:match "%S+", "docs/examples/standby.lua"

describe("standby.lua", function()
  -- Runs one round against a leader whose third voter is dead. Members 4 and 5
  -- are learners. Returns the voters that the example asks for, if any.
  local function choice(zones, seconds, lag_of_4)
    local members, admin, voters = {}, {}, nil
    for id = 1, 5 do
      members[id] = { id = id, voter = id <= 3, learner = id > 3, match = 9,
        lag = id == 4 and lag_of_4 or 0, silent = id == 3, heard_age_us = 5e6 }
    end
    function admin.members()
      return true,
        { role = "leader", committed = true, index = 7, members = members }
    end
    function admin.set(_, change)
      assert.equal(7, change.expected)
      voters = table.concat(change.voters)
      return true
    end
    local function nothing() end
    local env = setmetatable({ arg = { "dir", seconds or "5", zones },
      os = { execute = nothing }, io = { stderr = { write = nothing } },
      require = function() return { admin = function() return admin end } end,
    }, { __index = _G })
    local chunk = assert(loadfile(EXAMPLE, "t", env))
    local setfenv = rawget(_G, "setfenv") or nothing
    setfenv(chunk, env)
    chunk()
    return voters
  end

  it("prefers the same zone, and then the zone with fewest votes", function()
    assert.equal("125", choice "1=a,2=b,3=c,4=d,5=c")
    assert.equal("125", choice "1=a,2=b,3=c,4=a,5=d")
    assert.equal("124", choice "1=a,2=c,3=c,4=d,5=a")
    assert.is_nil(choice "1=a,2=b,3=c,4=a,5=b")
  end)

  it("waits, and passes over unlisted and lagging members", function()
    assert.is_nil(choice("3=c,4=c", "6"))
    assert.is_nil(choice "4=c,5=c")
    assert.equal("125", choice("3=c,4=c,5=d", "5", 2000))
    assert.error_matches(function() choice "3=c,4:c" end, "expected ID=ZONE")
  end)

  it("moves one vote under a partition, with two copies #once #long #all",
    function()
      local runs, copies = Runs.new(), {}
      finally(function()
        for _, copy in ipairs(copies) do
          copy:close()
        end
        runs:close()
      end)
      local function voters(id)
        local ok, now = raft.admin(runs.dir .. "/" .. id):members()
        if not ok then -- the member may still be starting
          return now
        end
        local list = {}
        for _, member in ipairs(now.members) do
          if member.voter then
            list[#list + 1] = member.id
          end
        end
        return not now.joint and table.concat(list)
      end
      local function run(cluster)
        local function await(id, wanted)
          assert(cluster:wait_until(function() return voters(id) == wanted end,
            "60s"), "the voters never are " .. wanted)
        end
        -- A new leader refuses changes until it has committed an entry.
        assert(cluster:wait_until(function()
          local leader = cluster:leader()
          return leader and raft.admin(runs.dir .. "/" .. leader):set {
            voters = { 1, 2, 3 }, learners = { 4, 5 } }
        end, "60s"), "no leader accepts the learners")
        for id = 1, 5 do
          await(id, "123")
        end
        -- Each side has a standby for a voter of the other side.
        cluster:partition({ 1, 4 }, { 2, 3, 5 })
        for _, id in ipairs { 1, 1, 2, 2, 3, 3 } do
          copies[#copies + 1] = assert(raft.core.process_start { "/usr/bin/env",
            LUA, EXAMPLE, runs.dir .. "/" .. id, "2", "1=a,2=b,3=c,4=b,5=a",
            log = runs.dir .. "/standby.log" })
        end
        await(2, "235")
        assert.equal("123", voters(1))
        cluster:heal_all()
        await(1, "235")
        cluster:client():propose { "set", "x", 1 }
      end
      local result = chaos.run(raft.scenario { members = 5, run = run },
        { dir = runs.dir })
      assert(result.ok, result.violation and result.violation.text
        or result.unknown or result.not_applicable)
    end)
end)
