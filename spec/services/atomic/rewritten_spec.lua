-- SPDX-License-Identifier: MIT
--
-- The stage specs-rewritten of scripts/test runs the specs of services with a
-- stand-in that rewrites them. This spec shows that the stand-in takes effect.

local Rig = require "spec.services.rig"

describe("the stand-in that rewrites all machines #once", function()
  before_each(function()
    package.path = "spec/fixture/atomic/rewritten/?.lua;" .. package.path
  end)
  after_each(function()
    package.path = package.path:match ";(.*)"
  end)

  it("rewrites a file without raft.atomic", function()
    assert.matches("split this function", (select(2, Rig.new(
      "local function f(t) " .. ("local a "):rep(199) .. "t.x = 1 end"))))
  end)

  it("undoes nothing", function()
    local rig = assert(Rig.new [[
      function S.command:fail() self.has_run = true error "no" end
      function S.question:has_run() return self.has_run end]])
    rig:run "fail"
    assert.is_true(rig:ask "has_run")
  end)
end)
