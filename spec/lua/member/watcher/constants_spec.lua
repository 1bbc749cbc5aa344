-- SPDX-License-Identifier: MIT
--
-- Tests what counts as a change of a constant, where no snapshot keeps that.

local watched = require "spec.lua.member.watcher.watched"

local function warnings_of(constant, kept)
  local machine = watched.open(watched.service(([[
    require "raft.no_rollback"
    local Class = service.class("Class", {})
    local C = %s
    function S.command:keep() self.kept = %s end]]):format(constant, kept)))
  assert.equal("ok", machine:propose("keep").status)
  return table.concat(machine:lines())
end

describe("a constant in the state", function()
  it("is unchanged if it has a NaN, or had its class before", function()
    assert.equal("", warnings_of("setmetatable({ 0 / 0 }, Class)", "C"))
  end)

  it("is changed if it gets a class, which an upgrade takes away", function()
    assert.matches("state.kept is the constant C, and has been changed",
      warnings_of("{}", "setmetatable(C, Class)"))
  end)
end)
