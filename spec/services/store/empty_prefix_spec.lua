-- SPDX-License-Identifier: MIT
--
-- Tests that delete_prefix takes the empty prefix only if a call asks for it.

local Rig = require "spec.services.rig"
local core = require "raft.core"
local null = require("raft").null
local blockers = require "raft.internal.member.upgrade.checks.blockers"
local ordered = require "raft.ordered"
local version = require "raft.internal.member.upgrade.version"
local workshop = require "spec.support.workshop"

local SOURCE = [[
  S = service.new((require "raft.services.store"))
  function S.command:wipe(tenant) self.command.delete_prefix(self, tenant) end]]

describe("the empty prefix", function()
  local rig

  local function open(options)
    rig = Rig.of(assert(workshop.open(Rig.file_of(SOURCE), options)))
    assert(rig:run("set", "color", "red"))
  end

  after_each(function() rig.machine:close() end)

  it("deletes all keys only with the option all", function()
    open()
    assert.same({ nil, "invalid" }, { rig:run("delete_prefix", "") })
    assert.same({ nil, "invalid" }, { rig:run("wipe", "") })
    for _, all in ipairs { false, null, "false", 1 } do
      assert.same({ nil, "invalid" },
        { rig:run("delete_prefix", "", { all = all }) })
    end
    assert.equal(1, rig:run("delete_prefix", "", { all = true }).count)
  end)

  it("is a form of its own, which the trial of an upgrade sees", function()
    open()
    assert.same({ nil, "invalid" },
      { rig:ask("ready", { "delete_prefix", "" }) })
    assert.is_true(version.decode(
      (rig.machine:look(version.encode { malformed = true }))).malformed)
    local sent = {}
    for _, prefix in ipairs { "", "a", "b" } do
      blockers.note_command(sent, { time = core.wall(),
        payload = version.encode { "delete_prefix", prefix } })
    end
    assert.equal(2, #ordered.keys(sent))
  end)

  it("needs no option in a log without a version", function()
    open { unversioned = true, semantics = 9 }
    assert.same({ nil, "invalid" },
      { rig:run("delete_prefix", "", { all = true }) })
    assert.equal(1, rig:run("delete_prefix", "").count)
  end)
end)
