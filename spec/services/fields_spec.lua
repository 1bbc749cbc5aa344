-- SPDX-License-Identifier: MIT
--
-- A service's field may have the name of a plain machine's optional method.

local raft = require "raft"
local Rig = require "spec.services.rig"
local workshop = require "spec.support.workshop"

local ADD = [[function S.command:add()
  self.NAME = (self.NAME or 0) + 1
  return self.NAME
end]]

for _, name in ipairs { "close", "digest", "opened" } do
  describe("a field named " .. name, function()
    local function survives(source)
      local file = Rig.file_of((source:gsub("NAME", name)))
      local path = workshop.write(file)
      local unit = raft.unit(path)
      finally(function()
        unit:close()
        os.remove(path)
      end)
      assert.same({ true, 1 }, { unit:propose { "add" } })
      unit:restart()
      assert.same({ true, 2 }, { unit:propose { "add" } })
      unit:upgrade(workshop.write(file .. " -- changed", path))
      assert.equal(2, unit:state()[name])
    end

    it("survives a restart and an upgrade, if init makes it", function()
      survives("function S:init() self.NAME = 0 end " .. ADD)
    end)

    it("does so if a command makes it", function()
      survives(ADD)
    end)
  end)
end
