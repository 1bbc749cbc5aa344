-- SPDX-License-Identifier: MIT
--
-- Raft.tla, the course and the engine must agree on the rules of Raft.

local doctored = require "spec.tla.doctored"
local helper = require "spec.support.helper"
local judge = require "spec.tla.judge"
local rules = require "raft.lab.rules"
local runs = require "spec.tla.runs"
local whole_file = require "spec.support.whole_file"

describe("Raft.tla #once", function()
  it("names the course's safety rules up to restarts, and no others", function()
    local text = whole_file.read("spec/tla/Raft.tla")
    -- Three rules describe what a step does, so its comment names them. Three
    -- concern clients, which Raft.tla does not have.
    local named = { answer_after_commit = true, refuse_without_effect = true,
      answer_each_request = true }
    for effects in text:gmatch("\\%* [^\n;]*; ([%l_, ]+)\n") do
      for name in effects:gmatch("%l+_[%l_]+") do
        named[name] = true
      end
    end
    for name in text:gmatch('Rule%("(.-)"') do
      named[name] = true
    end
    local taught = {}
    for _, rule in ipairs(rules) do
      taught[rule.name] = rule.kind == "safety" and rule.stage <= judge.STAGE
        or nil
    end
    assert.same(taught, named)
  end)
end)

describe("traces of the engine", function()
  for _, members in ipairs { 3, 5 } do
    it(("keep the rules, with %d members"):format(members), function()
      local seen = {}
      for seed in helper.seeds(helper.full and 500 or 10) do
        local records, logs = runs.record { seed = seed, members = members }
        local rule, run = judge.broken_rule(records, members)
        assert(not rule, rule and ("seed %d: %s"):format(seed, run.broken.text))
        for id, terms in pairs(logs) do -- the events have missed no entry
          local copy = {}
          for index, entry in ipairs(run.members[id].log) do
            copy[index] = entry.term
          end
          assert.same(terms, copy, "seed " .. seed)
        end
        for _, record in ipairs(records) do
          seen[record.kind] = true
        end
      end
      assert(seen["raft.truncate"] and seen["sim.crash"])
    end)
  end

  for _, rule in ipairs(doctored.rules) do
    it("break " .. rule .. " if they are falsified", function()
      local records = doctored.falsify(runs.record { seed = 1 }, rule)
      assert.equal(rule, (judge.broken_rule(records, 3)))
    end)
  end
end)
