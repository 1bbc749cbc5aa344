-- SPDX-License-Identifier: MIT
-- Accounts and their money. The legs of a posting sum to zero for each asset.
local records = require "raft.records"
local Ledger = require("raft.service").new()

records.define(Ledger, "accounts", { key = { "name" } })
records.define(Ledger, "balances", { key = { "account", "asset" } })
records.define(Ledger, "legs", {
  indexes = { account = { "account", "-time", "-id" } },
})

function Ledger:init()
  self.last_posting = 0
  self.accounts:put { name = "@bank" } -- pays deposits, so it is overdrawn
  self.accounts:put { name = "@fees" }
end

function Ledger:account(name)
  local account = self.accounts:get(name)
  if not account then self:refuse("no_account", "no account " .. name) end
  return account
end

function Ledger:check_not_frozen(name)
  if self:account(name).frozen then
    self:refuse("frozen", name .. " is frozen")
  end
end

function Ledger:balance(account, asset)
  return self.balances:get(account, asset)
    or { account = account, asset = asset, total = 0, held = 0 }
end

-- Adds to the "total" of a balance, or to the part that is "held" for orders.
function Ledger:add(field, account, asset, amount)
  local balance = self:balance(account, asset)
  balance[field] = balance[field] + amount
  if balance.total < balance.held and account ~= "@bank" then
    self:refuse("funds", account .. " lacks " .. asset)
  end
  self.balances:put(balance)
end

function Ledger:post(kind, legs)
  self.last_posting = self.last_posting + 1
  local sums = {}
  for _, leg in ipairs(legs) do
    self:account(leg.account) -- must exist
    if leg.amount < 0 then self:check_not_frozen(leg.account) end
    self:add("total", leg.account, leg.asset, leg.amount)
    sums[leg.asset] = (sums[leg.asset] or 0) + leg.amount
    leg.posting, leg.kind, leg.time = self.last_posting, kind, self:time()
    self.legs:put(leg)
    leg.key = leg.account .. "/" -- for a watch with a prefix
    self:publish("ledger", leg)
  end
  for asset, sum in pairs(sums) do
    if sum ~= 0 then
      self:refuse("unbalanced", asset .. " is off by " .. sum)
    end
  end
  return self.last_posting
end

return Ledger
