-- SPDX-License-Identifier: MIT
--
-- jepsen.lua - models for histories recorded by Jepsen tests: bank and
-- versioned-register. They compute each step in Lua.

local check_user = require "raft.internal.checker.user"
local core = require "raft.core"
local messages = require "raft.internal.support.messages"

local jepsen = {}

local NIL = core.null

-- Converts an account name to a string. Account names are strings in JSON
-- ({"0":50}) but numbers in other formats.
local function name_of(account)
  return type(account) == "number" and ("%.0f"):format(account)
    or tostring(account)
end

-- ---- bank ------------------------------------------------------------------

-- Parses a transfer { from, to, amount }, with named or positional fields.
local function transfer_of(value)
  if type(value) ~= "table" then
    return nil
  end
  local from, to = value.from or value[1], value.to or value[2]
  local amount = value.amount or value[3]
  if from == nil or to == nil or type(amount) ~= "number" then
    return nil
  end
  return name_of(from), name_of(to), amount
end

-- Returns the balances that a read saw, by account name, or nil if they are
-- malformed. The read's output is a map, or a list that begins with the account
-- numbered 'first'.
local function balances_of(operation, first)
  local value = operation.output
  if type(value) ~= "table" then
    return nil
  end
  local offset = not operation.has_map
    and #value == messages.count(value) and first - 1 or 0
  local balances = {}
  for account, balance in pairs(value) do
    if balance ~= NIL and type(balance) ~= "number" then
      return nil
    end
    balances[name_of(offset ~= 0 and account + offset or account)] = balance
  end
  return balances
end

-- Before the first read of a bank, its balances are unknown. The state then has
-- each account's net change ('sums'), and what the transfers have shown of its
-- initial balance: it was 'least' or more, and less than 'below'.
local function may_begin_with(state, account, balance)
  return balance >= (state.least[account] or 0)
    and balance < (state.below[account] or math.huge)
end

local function has_beginning(state, account)
  return may_begin_with(state, account, state.least[account] or 0)
end

-- The model's step for the first read, which reveals the balances.
local function read_first(state, balances)
  for account, sum in pairs(state.sums) do
    local balance = balances[account] or 0
    if balance == NIL or not may_begin_with(state, account, balance - sum) then
      return false
    end
  end
  for _, balance in pairs(balances) do
    if balance == NIL or balance < 0 then
      return false
    end
  end
  return true, { balances = balances }
end

-- Compares a read with the known balances. An account that is missing from the
-- read counts as 0.
local function read(state, balances)
  for account, balance in pairs(balances) do
    if balance ~= (state.balances[account] or 0) then
      return false
    end
  end
  for account, balance in pairs(state.balances) do
    if balance ~= 0 and balances[account] == nil then
      return false
    end
  end
  return true, state
end

local function add(state, account, amount)
  if state.balances then
    state.balances[account] = (state.balances[account] or 0) + amount
    return state.balances[account] >= 0
  end
  state.sums[account] = (state.sums[account] or 0) + amount
  state.least[account] = math.max(state.least[account] or 0,
    -state.sums[account])
  return has_beginning(state, account)
end

-- A bank refuses a transfer only if the account holds less than the amount.
local function refuse(state, account, amount)
  if state.balances then
    return (state.balances[account] or 0) < amount
  end
  state.sums[account] = state.sums[account] or 0
  state.below[account] = math.min(state.below[account] or math.huge,
    amount - state.sums[account])
  return has_beginning(state, account)
end

local function transfer(state, input, output)
  local from, to, amount = transfer_of(input.value)
  if output and output.value == false then
    return refuse(state, from, amount), state
  end
  return add(state, from, -amount) and add(state, to, amount), state
end

-- Validates the input and output of a bank operation.
local function check_bank(operation)
  if operation.f == "transfer" and not transfer_of(operation.input) then
    return messages.expected("a transfer { from, to, amount }",
      operation.input)
  elseif operation.f == "read" and operation.outcome == "ok"
     and not balances_of(operation, 0) then
    return messages.expected("the balances of all accounts",
      operation.output)
  end
  return true
end

-- Scans the whole history. The first result maps each key (one bank) to the
-- index of the first event in which a read of that bank returned successfully.
-- The second result lists the numbers that the first account may have. If a
-- read or 'initial' has a list of N balances, only a transfer that names the
-- account 0 or N tells whether the list begins with account 0 or 1.
local function survey(operations, initial)
  local ends, accounts = {}, {}
  local longest = type(initial) == "table" and #initial or 0
  for _, operation in operations do
    local bank = name_of(operation.key)
    if operation.f == "read" and operation.outcome == "ok" then
      ends[bank] = math.min(ends[bank] or operation.finish, operation.finish)
      if type(operation.output) == "table" and not operation.has_map then
        longest = math.max(longest, #operation.output)
      end
    elseif operation.f == "transfer" then
      local from, to = transfer_of(operation.input)
      accounts[from or 0], accounts[to or 0] = true, true
    end
  end
  if longest == 0 or accounts["0"] then
    return ends, { 0 }
  end
  return ends, accounts[name_of(longest)] and { 1 } or { 0, 1 }
end

-- ---- versioned-register ----------------------------------------------------

local function same(left, right)
  local _, bytes = core.encode(left)
  local _, others = core.encode(right)
  return bytes == others
end

-- Unpacks { version, value }. The version may be nil.
local function versioned(pair)
  local version, value = pair[1], pair[2]
  return version ~= NIL and version or nil, value
end

local function register_step(state, input, output)
  local _, value = versioned(input.value or { NIL, NIL })
  local seen = output and type(output.value) == "table" and output.value
  local version, result = versioned(seen or { NIL, NIL })
  if input.f == "read" then
    return (not version or version == state[1]) and same(result, state[2]),
      state
  elseif input.f == "cas" then
    if not same(value[1], state[2]) then
      return output ~= nil and output.value == false, state
    elseif output and output.value == false then
      return false
    end
    value = value[2]
  end
  return not version or version == state[1] + 1, { state[1] + 1, value }
end

local function check_register(operation)
  local input = operation.input
  if operation.f ~= "read" and (type(input) ~= "table" or #input ~= 2
     or operation.f == "cas" and type(input[2]) ~= "table") then
    return messages.expected("{ version, value }", input)
  elseif operation.f == "read" and operation.outcome == "ok"
     and type(operation.output) ~= "table" then
    return messages.expected("{ version, value }", operation.output)
  end
  return true
end

-- ---- models ----------------------------------------------------------------

-- Makes a model from 'definition', a table as in checker/user.lua. The model
-- accepts only operations whose names are in the set 'words', and validates
-- their values with 'check'.
local function model(name, words, check, definition)
  definition.name = name
  definition.key = function (input)
    return input.key
  end
  local result = assert(check_user.model(definition))
  local convert = result:word()
  function result.word(_, operation)
    return words[operation.f] and function (...)
      local ok, message = check(operation)
      if not ok then
        return nil, message
      end
      return convert(...)
    end
  end
  result.words = words
  return result
end

local function new_bank(ends, first)
  local result = model("bank", { read = true, transfer = true }, check_bank, {
    init = function ()
      return { sums = core.map {}, least = core.map {}, below = core.map {} }
    end,
    step = function (state, input, output)
      if input.f == "transfer" then
        return transfer(state, input, output)
      end
      return (state.balances and read or read_first)(state, output.value)
    end,
    -- The first read changes the model's state by revealing the balances. So a
    -- read is treated as read-only only if it cannot be the first, because
    -- another read ended before it began, and it may not be stale.
    looks = { read = function (operation)
      return not operation.age
        and operation.call > (ends[name_of(operation.key)] or 0)
    end },
  })
  local ask, initial = result.ask, result.initial
  function result.initial(value)
    local balances = balances_of({ output = value }, first)
    if value ~= nil and not balances then
      return messages.expected("the balances of all accounts", value)
    end
    return initial(balances and { balances = balances })
  end
  function result.ask(state, operation)
    return ask(state, operation.f ~= "read" and operation or {
      f = "read", outcome = "ok", output = balances_of(operation, first),
    })
  end
  return result
end

--- Creates the bank model. The number of accounts and their initial balances
--- are unknown, and no balance may become negative.
---@param operations fun(): integer?, table? yields those of the history
---@param initial any the history's initial state
---@return table model if it has an 'alternative', the history fits that model
--- equally well
function jepsen.bank(operations, initial)
  local ends, firsts = survey(operations, initial)
  local result = new_bank(ends, firsts[1])
  result.alternative = firsts[2] and new_bank(ends, firsts[2])
  return result
end

--- Creates the model of a register that counts its writes (its version). An
--- operation's input and output are { version, value }; the version in an input
--- is ignored.
---@return table
function jepsen.versioned_register()
  return model("versioned-register",
    { cas = true, read = true, write = true }, check_register, {
    init = function ()
      return { 0, NIL }
    end,
    step = register_step,
    looks = { read = true },
  })
end

return jepsen
