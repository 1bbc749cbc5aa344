-- SPDX-License-Identifier: MIT
--
-- Each script of the course reaches its situation with every correct Raft that
-- we have, and fails none of them.

local check = require "raft.lab.check"
local course = require "raft.lab.course"
local helper = require "spec.support.helper"
local lab = require "raft.lab"
local learner = require "spec.lab.learner"
local ordered = require "raft.ordered"
local replay = require "raft.internal.learn.play.replay"
local schedule = require "raft.schedule"
local subjects = require "raft.internal.learn.play.subjects"
local variants = require "spec.lab.variants"

-- The variants of a row change different parts, so one Raft has them all. The
-- search runs each variant alone.
local COMBINED = {
  { "pre-votes, and followers that stick to their leader", "fast backtracking",
    "followers that forward requests" },
  { "long timeouts", "pipelining", "a leader that sends while it syncs" },
  { "followers that help no candidate until they time out",
    "no entry at the start of a term", "votes that are counted a turn later" },
  { "short timeouts", "unlimited batches, and backtracking by one",
    "a leader that steps down without a majority" },
  { "election timeouts that count ticks", "ReadIndex",
    "answers that leave late, and out of order" },
}

describe("the course's scripts", function()
  local own

  lazy_setup(function() own = learner.new() end)
  lazy_teardown(function() own:close() end)

  local function run_script(script)
    return lab.scenario(2, { program = own.dir .. "my_raft.lua", members = 3,
      script = script }):run()
  end

  local function run_scripts(stage, seeds)
    for _, row in ipairs(course.stages[stage]) do
      local text = course.read(course.folder(stage) .. row[1] .. ".lua")
      for seed in helper.seeds(text:find "script = " and seeds or 0) do
        local result = own:scenario(stage, row[1]):run { seed = seed }
        local where = ("%s, seed %d"):format(row[1], seed)
        assert.is_nil(result.violation and result.violation.text, where)
        assert.is_nil(result.memory.missed, where)
      end
    end
  end

  for tag, seeds in ordered.pairs { ["#once"] = 1, ["#search #once"] = 30 } do
    for _, raft in ipairs { "model", "second" } do
      it(("pass the %s Raft as of each stage %s"):format(raft, tag), function()
        for stage = 1, #course.stages do
          own:write(stage, {}, raft)
          run_scripts(stage, seeds)
        end
      end)
    end
  end

  local function passes_with(names, seeds)
    local changes = {}
    for _, name in ipairs(names) do
      for _, text in ipairs(variants[name]) do
        changes[#changes + 1] = text
      end
    end
    own:write(8, changes)
    for stage = 1, 8 do
      run_scripts(stage, seeds)
    end
  end

  local is_combined = {}
  for _, names in ipairs(COMBINED) do
    it(("pass with %s #once"):format(table.concat(names, "; ")), function()
      passes_with(names, 1)
    end)
    for _, name in ipairs(names) do
      is_combined[name] = true
    end
  end

  for name in ordered.pairs(variants) do
    assert(is_combined[name], "expected a row of COMBINED with " .. name)
    it(("pass with %s #search #once"):format(name), function()
      passes_with({ name }, 30)
    end)
  end

  it("say where they have waited in vain, and pass", function()
    own:write(2, { 'send(peer, { type = "vote" })',
      'if node.id > 1 then send(peer, { type = "vote" }) end' })
    local failure, _, missed = check.run(own:scenario(2, "just_in_time"), 1,
      function() end)
    assert.is_nil(failure)
    assert.matches("just_in_time.lua:%d+$", missed)
  end)

  it("wait for a message that they are to deliver", function()
    own:write(2)
    local result = run_script(function(s) s:hold { to = 2 }:deliver(1) end)
    assert.is_nil(result.violation)
    assert.matches("message 1 of", result.memory.awaited)
  end)

  it("blame no member that cannot win #once", function()
    own:write(2)
    for _, fault in ipairs { "kill", "pause", "cut" } do
      local result = run_script(function(s, cluster)
        if fault == "cut" then
          cluster:cut(1, { 2, 3 })
        else
          cluster[fault](cluster, 1)
        end
        s:elect(1)
      end)
      assert.is_nil(result.violation, fault)
      assert.equal("member 1 to win an election", result.memory.awaited)
    end
  end)

  it("leave a failure that replays and plays", function()
    for name, changes in ordered.pairs {
      rivals = { "state.vote == nil or state.vote == from", "true" },
      just_in_time = { "from)\n    await_leader()", "from)" },
    } do
      own:write(2, changes)
      local failure = check.run(own:scenario(2, name), 1, function() end)
      failure.small.of = "stages/02/" .. name .. ".lua"
      local file = assert(io.open(own.dir .. "failure.lua", "wb"))
      file:write(schedule.text(failure.small))
      file:close()
      local play = replay.new(assert(subjects.of {
        file = own.dir .. "failure.lua" }), function() end)
      play:advance(math.huge)
      play:close()
      assert.equal(failure.finding.rule.name, play.violation.name)
      assert.equal(failure.finding.time, play.violation.time)
    end
  end)

  it("replay from the schedule alone", function()
    own:write(5)
    local scenario = own:scenario(2, "old_leader")
    local first = scenario:run { seed = 1, record = true }
    local again = scenario:of_schedule(first.schedule):run()
    assert.same({ first.trace_hash, first.turns },
      { again.trace_hash, again.turns })
  end)
end)
