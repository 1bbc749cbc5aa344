-- SPDX-License-Identifier: MIT
--
-- accounts.lua - the machine of scripts/bench peers: transfers between
-- accounts, in plain Lua. Each account begins with a balance of 1,000.

require "raft.no_rollback"

local Accounts = {}
Accounts.__index = Accounts

function Accounts.new()
  return setmetatable({ balances = {} }, Accounts)
end

function Accounts:apply(command)
  local from, to, amount = command[1], command[2], command[3]
  local balances = self.balances
  local available = balances[from] or 1000
  if available < amount then
    return false
  end
  balances[from] = available - amount
  balances[to] = (balances[to] or 1000) + amount
  return true
end

function Accounts:snapshot()
  return self.balances
end

function Accounts:restore(image)
  self.balances = image
end

return Accounts
