-- SPDX-License-Identifier: MIT
--
-- parameters.lua - gives a random call arguments from the state.
--
-- A call such as pay(seat) does something only if that seat exists, which a
-- random value seldom achieves. So each success is used to learn which columns
-- of the state (rows.lua) held its arguments. The more often one column did,
-- the more often the parameter takes its value from there. If it nearly always
-- did, the parameter is called a reference, as an id or a token is. A declared
-- field within a parameter counts as a parameter too.
--
-- Other declared arguments often get a narrow range, so that the values of
-- different calls meet.

local Samples = require "raft.internal.fuzz.generate.samples"
local arguments = require "raft.internal.fuzz.generate.arguments"
local facts = require "raft.internal.fuzz.search.facts"
local leases = require "raft.internal.fuzz.generate.leases"
local ordered = require "raft.ordered"
local random = require "raft.internal.support.random"

---@class raft.fuzz.FilledArgument: raft.fuzz.Argument
---@field param raft.fuzz.Parameter? what the search has learned about it
---@field row raft.fuzz.Row? the row of the state that its value comes from
---@field column raft.fuzz.Column? the value's column in that row
---@field is_literal true? its value comes from the machine's source
---@field choice number? how the value was chosen; see raft.fuzz.Parameter

---@class raft.fuzz.Parameter
---@field successes number weighted by RANDOM_SUCCESS
---@field hits table<raft.fuzz.Column, number> those in which it had the value
---@field best number the share of the column with the most hits
---@field weights table<raft.fuzz.Column, number> a cache for weight_of
---@field tries table<number, integer> by choice: a row's shape, or a bound
---@field wins table<number, integer> the successes among those

---@class raft.fuzz.Parameters
---@field rows raft.fuzz.Rows
---@field random raft.support.Random
---@field known table<string, raft.fuzz.Parameter> by the path of an argument
---@field bounds table<raft.fuzz.Parameter, integer> of this sequence
---@field may_rename boolean? calls go beyond the usual few names
---@field literals raft.fuzz.Literals? once the search tries edges (guided.lua)
local Parameters = {}
Parameters.__index = Parameters

local COUNTED, SAMPLE_ODDS = 200, 12 -- later successes are only sampled
local SAME_NAME = 12 -- the weight of a column that is named like the parameter
local NEIGHBOUR = 6 -- and of a column beside that of the previous argument
local KEY = 16 -- and of keys, for a parameter that has long had no success
local REFERENCE_SHARE = 0.85 -- of one column: the parameter is a reference
-- The weight of a success with a random value. A borrowed one proves less,
-- since it is always found in its column.
local RANDOM_SUCCESS = 8
-- The sizes of the ranges from which narrow() draws a value.
local BOUNDS = { 4, 8, 5000, 1000000, 0 } -- 0: the sample stays as it is
-- Several numbers of a call have to meet others, as prices and quantities do.
-- A single one is mostly an amount, which has to cover a price or pass a limit.
local BOUND_WEIGHTS = { several = { [4] = 2.5, [8] = 2.5 },
  single = { [5000] = 1.7, [1000000] = 1.7 } }
local OTHER_BOUND_ODDS = 12
local NEW_NAMES, OLD_NAME_ODDS = 999, 3
local LITERAL_ODDS = 4
local ENDED_LEASE_ODDS = 8
local GUESS_MAX = 10001 -- a handler may loop as often as a number says

---@param rows raft.fuzz.Rows
---@param generator raft.support.Random
---@return raft.fuzz.Parameters
function Parameters.new(rows, generator)
  return setmetatable({ rows = rows, random = generator, known = {},
    bounds = {} }, Parameters)
end

local function chance(self)
  return self.random:draw() / random.MAX
end

local function success_rate(param, choice)
  return ((param.wins[choice] or 0) + 1) / ((param.tries[choice] or 0) + 1)
end

local function has_same_name(arg, column)
  return column.name == arg.name or column.name == arg.name .. "s"
end

-- Without a declaration, only a name justifies another type than the guess has.
local function weight_of(arg, column)
  local param, is_named = arg.param, has_same_name(arg, column)
  local share = ((param.hits[column] or 0) + 1) / (param.successes + 1)
  local is_id = is_named or column.is_key and arg.name:find "%f[%a]id$"
  if column.type ~= type(arg.holder[arg.key])
     and (arg.schema.kind or not is_id) then
    share = 0
  end
  local cube = share * share * share -- pow() differs between C libraries
  param.weights[column] = cube * cube * (is_named and SAME_NAME or 1)
  return param.weights[column]
end

local function choose_column(self, arg, previous)
  local columns, present = self.rows.columns, self.rows.view.has
  local weights, sum, ends = arg.param.weights, 0, {}
  local near = previous and previous.column.kind
  local is_stuck = self.literals and arg.param.successes == 0
  for at = 1, #columns do
    local column = columns[at]
    if present[column] then
      sum = sum + (weights[column] or weight_of(arg, column))
        * (column.kind == near and NEIGHBOUR or 1)
        * (is_stuck and column.is_key and KEY or 1)
    end
    ends[at] = sum
  end
  local point = chance(self) * sum
  for at = 1, #ends do
    if ends[at] > point then
      return columns[at]
    end
  end
end

-- Values belong together if their rows are close, or name each other.
local function closeness(row, column, taken)
  local score = 0
  for _, arg in ipairs(taken) do
    local other, value = arg.row, arg.holder[arg.key]
    if other == row then
      score = score + (arg.column == column and -2 or 2)
    elseif other.parent == row or row.parent == other or row.kind ~= other.kind
       and row.parent == other.parent and row.parent.parent then
      score = score + 1
    elseif type(value) == "string" then
      for _, cell in next, row.cells do
        score = score + (cell == value and 1 or 0)
      end
    end
  end
  return score
end

-- A handler without declarations may rely on numbers like the guessed ones.
local function fits(arg, value)
  if arg.schema.kind then
    return Samples.fits(arg.schema, value)
  end
  return type(value) == "string" or value > 0 and value % 1 == 0
end

local function borrow(self, arg, taken)
  local column, most = choose_column(self, arg, taken[#taken]), -math.huge
  -- A status makes a bad name for something new, but a constant may be an id.
  local takes_words = column and has_same_name(arg, column)
    or arg.param.best >= REFERENCE_SHARE
  for _, row in ipairs(column and self.rows.view.rows[column.kind] or {}) do
    local value = row.cells[column]
    if value and fits(arg, value) and (type(value) == "number"
       or takes_words or not self.rows.is_word[value]) then
      local noise = chance(self)
      local score = closeness(row, column, taken)
        + noise * noise * success_rate(arg.param, row.shape)
        / math.sqrt((arg.param.tries[row.shape] or 0) + 1)
      if score > most then
        arg.row, most = row, score
      end
    end
  end
  if arg.row then
    arg.holder[arg.key] = arg.row.cells[column]
    arg.column, arg.choice, taken[#taken + 1] = column, arg.row.shape, arg
  end
end

local function bound_weights_of(list)
  local numbers = 0
  for _, arg in ipairs(list) do
    numbers = numbers + (type(arg.holder[arg.key]) == "number" and 1 or 0)
  end
  return numbers == 1 and BOUND_WEIGHTS.single or BOUND_WEIGHTS.several
end

-- Values from a narrow range meet each other, as the prices of two orders must.
local function narrow(self, arg, weights)
  local param, schema = arg.param, arg.schema
  local bound, most = self.bounds[param], -1
  if not bound or self.random:number(OTHER_BOUND_ODDS) == 1 then
    for _, one in ipairs(BOUNDS) do
      local score = chance(self) * success_rate(param, one)
        * (weights[one] or 1)
      if score > most then
        bound, most = one, score
      end
    end
    self.bounds[param] = self.bounds[param] or bound
  end
  arg.choice = bound
  local least, value = math.max(math.ceil(schema.min), 1), nil
  if bound > 0 and schema.kind == "text" then
    value = string.char(96 + self.random:number(3)):rep(least)
  elseif bound > 0 and least <= schema.max then
    value = least - 1 + self.random:number(
      math.floor(math.min(bound, schema.max - least + 1)))
  end
  if Samples.fits(schema, value) then
    arg.holder[arg.key] = value
  end
end

-- A few names cannot exceed a limit on seats or members. Some arguments keep
-- their usual names, so that many players can join one table.
local function rename(self, arg)
  local value, schema = arg.holder[arg.key], arg.schema
  if type(value) == "string" and value:find "^%a+$" -- not a guessed duration
     and not (schema.from or schema.examples)
     and self.random:number(OLD_NAME_ODDS) > 1 then
    local name = ("%s%d"):format(value, self.random:number(NEW_NAMES))
    if fits(arg, name) then
      arg.holder[arg.key] = name
      return true
    end
  end
end

-- Only a word that is compared with this parameter is meant for it. Any other
-- may be a status, which a machine need not expect as a name.
local function take_literal(self, arg)
  local list = self.literals.limits
  if type(arg.holder[arg.key]) == "string" then
    list = self.literals.words[arg.name] or {}
  end
  if list[1] and not (arg.schema.from or arg.schema.examples)
     and self.random:number(LITERAL_ODDS) == 1 then
    local value = list[self.random:number(#list)]
    if fits(arg, value)
       and (arg.schema.kind or type(value) == "string" or value <= GUESS_MAX)
    then
      arg.holder[arg.key], arg.is_literal, arg.choice = value, true, nil
    end
  end
end

-- A lease that has ended gets a call refused before it can do anything else.
local function revive(self, arg)
  local living = self.rows.view.leases
  if living and next(living) and not living[arg.holder[arg.key]]
     and (arg.schema.from == leases.GRANT or leases.is_name(arg.name))
     and self.random:number(ENDED_LEASE_ODDS) > 1 then
    local ids = ordered.keys(living)
    arg.holder[arg.key] = ids[self.random:number(#ids)]
  end
end

--- Returns a call like this one, whose references mostly suit the state.
---@param handler raft.machine.Handler
---@param sample table a valid call
---@return table call
---@return table[] arguments for Parameters:learn
---@return integer case a hash of its choices, and of the rows that it names
---@return boolean has_new_name
function Parameters:fill(handler, sample)
  local call, all = arguments.of_call(sample, handler)
  local list, taken, case, has_new_name = {}, {}, 0, false
  for _, arg in ipairs(all) do
    local kind = type(arg.holder[arg.key])
    if arg.path and (kind == "string" or kind == "number") then
      list[#list + 1] = arg
    elseif kind == "boolean" and arg.schema.kind == "boolean" then
      -- Samples are mostly false. Here the case tells which value is rare.
      arg.holder[arg.key] = self.random:number(2) == 1
      case = case + self.rows.hashes[arg.holder[arg.key]]
    end
  end
  for _, arg in ipairs(list) do
    local schema = arg.schema
    if not schema.kind or schema.min and schema.kind ~= "duration" then
      local param = self.known[arg.path] or { successes = 0, hits = {},
        best = 1, weights = {}, tries = {}, wins = {} }
      self.known[arg.path], arg.param = param, param
      local square = param.best * param.best
      if chance(self) < math.max(0.1, 0.9 * square * square) then
        borrow(self, arg, taken)
      end
      if arg.row and param.best >= REFERENCE_SHARE then
        case = case + facts.refine(arg.row)
      elseif schema.kind and not (arg.row or schema.from or schema.examples)
      then
        narrow(self, arg, bound_weights_of(list))
      end
      if self.may_rename and not arg.row and rename(self, arg) then
        has_new_name = true
      elseif self.literals and not arg.row then
        take_literal(self, arg)
      end
      revive(self, arg)
    elseif schema.choices and arg.holder == call then
      case = case + self.rows.hashes[call[arg.key]]
    end
  end
  return call, list, case, has_new_name
end

local function count_hits(self, arg, view)
  local param, value = arg.param, arg.holder[arg.key]
  local weight, most = arg.row and 1 or RANDOM_SUCCESS, 0
  for _, column in ipairs(self.rows.columns) do
    for _, row in ipairs(view.rows[column.kind] or {}) do
      if row.cells[column] == value then
        param.hits[column] = (param.hits[column] or 0) + weight
        break
      end
    end
    most = math.max(most, param.hits[column] or 0)
  end
  param.successes = param.successes + weight
  param.best, param.weights = most / param.successes, {}
end

--- Learns from the outcome of a call.
---@param list table[] its arguments, from Parameters:fill
---@param view raft.fuzz.View the state before the call
---@param has_worked boolean
function Parameters:learn(list, view, has_worked)
  for _, arg in ipairs(list) do
    local param, choice = arg.param, arg.choice
    if choice then
      param.tries[choice] = (param.tries[choice] or 0) + 1
      param.wins[choice] = (param.wins[choice] or 0) + (has_worked and 1 or 0)
    end
    if param and has_worked
       and (param.successes < COUNTED or self.random:number(SAMPLE_ODDS) == 1)
    then
      count_hits(self, arg, view)
    end
  end
end

return Parameters
