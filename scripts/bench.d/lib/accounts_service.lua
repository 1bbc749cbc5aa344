-- SPDX-License-Identifier: MIT
--
-- accounts_service.lua - accounts.lua as the guides would write it: a service
-- whose commands are rolled back if they fail.

local Accounts = require("raft.service").new()

function Accounts:init()
  self.balances = {}
end

function Accounts.command:transfer(from, to, amount)
  local balances = self.balances
  local available = balances[from] or 1000
  if available < amount then
    return false
  end
  balances[from] = available - amount
  balances[to] = (balances[to] or 1000) + amount
  return true
end

return Accounts
