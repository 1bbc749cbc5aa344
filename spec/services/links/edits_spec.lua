-- SPDX-License-Identifier: MIT
--
-- Upgrades to random edits of files. The state must keep its thing, or the
-- upgrade must ask.

local edits = require "spec.services.links.edits"
local helper = require "spec.support.helper"
local steps = require "spec.services.links.steps"

local SEEDS = helper.full and 1000 or 40

describe("an upgrade to a random edit", function()
  it("keeps the identity of stored things, and seldom asks #long", function()
    local named, asked = 0, 0
    for seed = 1, SEEDS do
      local case = edits.make(seed)
      local rig = steps.open_file(case.old)
      rig:run "store"
      local _, message, questions = steps.rename(rig, case.new)
      local about = ("seed %d: %s"):format(seed, message or case.new)
      if message then
        assert(questions and #questions == 1, about)
        assert(#case.edits > 1 or case.edits[1] ~= "body" or not case.is_named,
          about)
        assert(steps.rename(rig, case.new, { [questions[1].name] = case.path
          .. (questions[1].kind == "function" and "()" or "") }))
      end
      assert.equal(case.id, rig:ask "id", about)
      if case.is_named then
        named, asked = named + 1, asked + (message and 1 or 0)
      end
      rig.machine:close()
    end
    assert(asked > 0 and asked <= named / 5, asked .. " of " .. named)
  end)
end)
