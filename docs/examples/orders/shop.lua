-- SPDX-License-Identifier: MIT
--
-- shop.lua - the store of the example: a queue, a lock and a fenced ledger.

local args = require "raft.arguments"
local service = require "raft.service"

local Shop = service.new(require "raft.services.queue",
  (require "raft.services.lock"))

function Shop:init()
  self.rows, self.fence = {}, 0
end

args.command(Shop, "load", { token = args.integer() })
function Shop.command:load(token)
  self.fence = math.max(self.fence, token)
  return self.rows
end

args.command(Shop, "save", { token = args.integer() },
  { rows = args.list(args.list(args.any()), { max = 1000000 }) })
function Shop.command:save(token, rows)
  if token < self.fence then
    self:refuse "fenced"
  end
  self.rows = rows
end

return Shop
