-- SPDX-License-Identifier: MIT
--
-- asked.lua - changes its state in queries, by counting them.

require "raft.no_rollback"

local Machine = {}
Machine.__index = Machine

function Machine.new()
  return setmetatable({ held = {}, count = 0 }, Machine)
end

function Machine:apply(command)
  self.held[command] = true
end

function Machine:query()
  self.count = self.count + 1
  return self.count
end

function Machine:snapshot()
  return { held = self.held, count = self.count }
end

function Machine:restore(image)
  self.held, self.count = image.held, image.count
end

function Machine.commands(random)
  return "key " .. random(6)
end

return Machine
