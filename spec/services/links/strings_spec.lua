-- SPDX-License-Identifier: MIT
--
-- A state that holds one long string at many places fits after a restore too.

local Rig = require "spec.services.rig"
local core = require "raft.core"
local version = require "raft.internal.member.upgrade.version"
local workshop = require "spec.support.workshop"

local MEMORY = 4 * 1024 * 1024

local INBOXES = [[
  function S:init() self.boxes = {} %s end
  function S.command:fill()
    local a, b = ("a"):rep(10000), ("a"):rep(9999) .. "b"
    for i = 1, 500 do self.boxes[i] = { [a] = b, own = ("x"):rep(50) .. i } end
  end
  function S.query:box(i) return self.boxes[i] end]]

local PLAIN = [[local M = {} M.__index = M
  function M.new() return setmetatable({ list = {} }, M) end
  function M:apply(command) for i = 1, 500 do self.list[i] = command[1] end end
  function M:query() return self.list[500] end
  function M:snapshot() return self.list end
  function M:restore(list) self.list = list end
  return M]]

describe("equal long strings are shared", function()
  for name, init in pairs { ["compact maps"] = "self.map = service.compact()",
    ["shared tables"] = "self.a = {} self.b = self.a" } do
    it("after a restore and an upgrade, beside " .. name, function()
      local source = INBOXES:format(init)
      local function open()
        return Rig.of(
          assert(workshop.open(Rig.file_of(source), { memory = MEMORY })))
      end
      local first, second = open(), open()
      first:run "fill"
      assert(second:restore(first))
      second:upgrade(source)
      for _, i in ipairs { 1, 2, 500 } do
        assert.same(assert(first:ask("box", i)), (second:ask("box", i)))
      end
    end)
  end

  it("in a plain machine of semantics 1", function()
    local rig = Rig.of(assert(core.machine_open(
      { unversioned = true, memory = MEMORY },
      version.encode { name = "main.lua", sandbox = true, semantics = 1,
        sources = { [""] = PLAIN } }, 1)))
    local text = ("x"):rep(10000)
    rig:run(text)
    assert(rig:restore(rig))
    assert.equal(text, (rig:ask()))
  end)
end)
