-- SPDX-License-Identifier: MIT
--
-- accounts.lua - the model of workload.bank. Each key is a bank.

local ACCOUNTS, BALANCE = 5, 10 -- as in machines/bank.lua

local function same(left, right)
  for i = 1, ACCOUNTS do
    if left[i] ~= right[i] then
      return false
    end
  end
  return #right == ACCOUNTS
end

local MODEL = {
  name = "bank", looks = { read = true },
  key = function (input)
    return input.key
  end,
  init = function ()
    local balances = {}
    for i = 1, ACCOUNTS do
      balances[i] = BALANCE
    end
    return balances
  end,
  step = function (state, input, output)
    if input.f == "read" then
      return same(state, output.value), state
    end
    local from, to = input.value[1], input.value[2]
    local amount = input.value[3]
    local is_enough = state[from] >= amount
    if output and output.value ~= is_enough then
      return false
    elseif is_enough then
      state[from], state[to] = state[from] - amount, state[to] + amount
    end
    return true, state
  end,
}

return { COUNT = ACCOUNTS, BALANCE = BALANCE, MODEL = MODEL }
