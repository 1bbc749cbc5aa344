-- SPDX-License-Identifier: MIT
--
-- shop.lua - the store of the example: a queue, a lock and a fenced ledger.

local service = require "raft.service"

local Shop = service.new(require "raft.services.queue",
  (require "raft.services.lock"))

function Shop:init()
  self.rows, self.fence = {}, 0
end

function Shop.command:load(token)
  self.fence = math.max(self.fence, token)
  return self.rows
end

function Shop.command:save(token, rows)
  if token < self.fence then
    self:refuse "fenced"
  end
  self.rows = rows
end

return Shop
