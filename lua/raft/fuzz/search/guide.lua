-- SPDX-License-Identifier: MIT
--
-- guide.lua - steers the short rounds of a search by the machine's state. It
-- keeps a snapshot for each sign (signs.lua), returns to the rare ones, and
-- prefers the commands that have had rare effects.

local Rows = require "raft.fuzz.search.rows"
local Parameters = require "raft.fuzz.search.parameters"
local checkpoints = require "raft.fuzz.run.checkpoints"
local signs = require "raft.fuzz.search.features"
local work = require "raft.fuzz.run.work"

---@class raft.fuzz.Goal
---@field seen integer how many steps had its sign
---@field visits integer how many rounds have begun at it
---@field least integer the lowest depth at which it was seen
---@field point { saved: table, depth: integer, bounds: table }

---@class raft.fuzz.Guide
---@field runner raft.fuzz.Runner
---@field commands raft.fuzz.Commands
---@field rows raft.fuzz.Rows
---@field parameters raft.fuzz.Parameters
---@field goals table<string, raft.fuzz.Goal[]> by family
---@field by_sign table<integer, raft.fuzz.Goal>
---@field tries table<integer, integer> by command name, and by case
---@field gains table<integer, number> the rarity of what those have done
---@field drawn table? the latest command, with its 'arguments' and its 'case'
---@field depth integer how many steps of this sequence have changed the state
---@field news integer how many effects and changes are known
---@field bytes integer of all states that were read
---@field is_blind boolean? this sequence's state is too large, or unreadable
---@field is_too_large boolean? so was a state near the start
local Guide = {}
Guide.__index = Guide

local BYTES_MAX = 65536 -- reading such a state takes as long as 30 commands
local GOALS_MAX = 600 -- of a family; each may hold a snapshot
local STEPS_MAX = 300 -- before a goal, so that a round has room after it
local SHALLOW = 8 -- steps
local DETOUR = 2 -- steps; a slightly longer way replaces a goal's, for variety
local RIVALS = 16 -- goals, of which a round takes the rarest
local COMMON = 100 -- steps with one sign
local DRAW_WORK = 200
local CANDIDATES = 3 -- commands, of which a step takes the most promising
local BYTES_PER_WORK = 6

---@param runner raft.fuzz.Runner
---@param commands raft.fuzz.Commands
---@return raft.fuzz.Guide
function Guide.new(runner, commands)
  local rows, goals = Rows.new(), {}
  for _, family in ipairs(signs.FAMILIES) do
    goals[family] = {}
  end
  return setmetatable({ runner = runner, commands = commands, rows = rows,
    parameters = Parameters.new(rows, commands.generator), goals = goals,
    by_sign = {}, tries = {}, gains = {}, news = 0, bytes = 0 }, Guide)
end

local function read(self)
  local bytes = self.runner.handle:view "state"
  work.charge(self.runner, #(bytes or "") / BYTES_PER_WORK + #self.rows.columns)
  self.bytes = self.bytes + #(bytes or "")
  if bytes and #bytes > BYTES_MAX then
    bytes, self.is_too_large = nil, self.is_too_large or self.depth <= SHALLOW
  end
  self.is_blind = not bytes
  self.rows:read(bytes)
end

-- A family whose signs are all common leaves its turn to another.
local function choose_goal(self)
  local best, least = nil, math.huge
  for _ = 1, #signs.SHARES do
    local goals = self.goals[self.commands:pick(signs.SHARES)]
    for _ = 1, math.min(RIVALS, #goals) do
      local goal = self.commands:pick(goals)
      local cost = (goal.seen + goal.visits) * (goal.point.depth + SHALLOW)
      if cost < least then
        best, least = goal, cost
      end
    end
    if best and best.seen < COMMON then
      break
    end
  end
  return best
end

--- Begins a sequence.
---@param may_return boolean to a rare state; otherwise the state is new
---@return boolean has_returned
function Guide:begin(may_return)
  local goal = may_return and choose_goal(self)
  self.depth, self.parameters.bounds = 0, {}
  if goal then
    checkpoints.resume(self.runner, goal.point.saved)
    goal.visits, self.depth = goal.visits + 1, goal.point.depth
    if self.commands.generator:number(3) > 1 then
      self.parameters.bounds = goal.point.bounds
    end
  else
    self.runner:reset()
  end
  if not self.runner.failure then
    read(self)
  end
  return self.depth > 0
end

local function name_of(self, command)
  local name = type(command) == "table" and command[1]
  return type(name) == "string" and self.rows.hashes[name] or 0
end

-- Its case is a hash of its name, and of the shapes of the rows that it names.
local function draw_candidate(self)
  local commands = self.commands
  local value, message, is_question = commands:draw()
  local drawn = { value = value, message = message, is_question = is_question,
    caller = commands:caller(), is_generated = commands.is_generated, case = 0 }
  local handler = not is_question and commands.handlers:find(value)
  if handler and not drawn.is_generated then
    drawn.value, drawn.arguments, drawn.case =
      self.parameters:fill(handler, value)
  elseif type(value) == "table" then
    for _, argument in next, value do
      drawn.case = drawn.case + (self.rows.view.shapes[argument] or 0)
    end
  end
  drawn.name = name_of(self, value)
  drawn.case = Rows.mix(drawn.name, drawn.case)
  return drawn
end

--- Draws some commands, and returns one whose case is new or has done well.
---@return raft.fuzz.Drawn
function Guide:draw()
  local tries, gains, most = self.tries, self.gains, -1
  work.charge(self.runner, DRAW_WORK)
  for i = 1, CANDIDATES do
    local drawn = draw_candidate(self)
    if drawn.message or drawn.is_question and i == 1 then
      return drawn
    end
    local hope = ((gains[drawn.name] or 0) + 1) / ((tries[drawn.name] or 0) + 1)
    -- A call with more arguments has more combinations to try.
    local size = 1 + #(drawn.arguments or {})
    local score = self.commands.generator:draw() * size * size
      * ((gains[drawn.case] or 0) + hope)
      / ((tries[drawn.case] or 0) + 1)
    if score > most and not drawn.is_question then
      self.drawn, most = drawn, score
    end
  end
  return self.drawn
end

-- Keeps a way to each sign. Returns how often the rarest effect was seen.
local function keep(self, found)
  local by_sign, depth, fewest, point = self.by_sign, self.depth, math.huge, nil
  for _, family in ipairs(signs.FAMILIES) do
    local goals = self.goals[family]
    table.sort(found[family])
    for _, sign in ipairs(found[family]) do
      local goal = by_sign[sign]
      if not goal and #goals < GOALS_MAX then
        goal = { seen = 0, visits = 0, least = depth }
        by_sign[sign], goals[#goals + 1] = goal, goal
      end
      if goal then
        goal.seen, goal.least = goal.seen + 1, math.min(goal.least, depth)
        if family == "effects" then
          fewest = math.min(fewest, goal.seen)
        end
        if depth <= goal.least + DETOUR then
          point = point or { saved = checkpoints.take(self.runner),
            depth = depth, bounds = self.parameters.bounds }
          goal.point = point
        end
      end
    end
  end
  self.news = #self.goals.effects + #self.goals.changes
  return fewest
end

-- What a client has chosen is a name, although it may look like a field.
local function note_names(rows, step, drawn)
  local names = { step.caller }
  for _, arg in ipairs(drawn.arguments or {}) do
    if arg.param and not arg.row then
      table.insert(names, arg.holder[arg.key])
    end
  end
  for _, name in ipairs(names) do
    rows.is_field[name], rows.is_word[name] = false, false
  end
  if not drawn.arguments and type(drawn.value) == "table" then
    for key, argument in next, drawn.value do
      if key ~= 1 and type(argument) == "string" then
        rows.is_field[argument] = false
      end
    end
  end
end

--- Learns from the step that the runner has just played.
---@param step raft.fuzz.Step a command or a pause
---@param ok boolean?
---@param is_kept boolean a later round may return to its state
function Guide:observe(step, ok, is_kept)
  local drawn, before = self.drawn or { name = 0, case = 0 }, self.rows.view
  local has_worked, gain = false, 0
  self.drawn = nil
  if self.is_blind or self.runner.failure then
    return
  elseif ok then
    note_names(self.rows, step, drawn)
    read(self)
    local found = signs.of(before, self.rows.view, drawn.name)
    has_worked = found.effects[1] ~= nil
    self.depth = self.depth + (has_worked and 1 or 0)
    if is_kept and not self.is_blind and #self.runner.steps <= STEPS_MAX then
      gain = 1 / keep(self, found)
    end
  end
  self.parameters:learn(drawn.arguments or {}, before, has_worked)
  for _, key in ipairs { drawn.case, ok and drawn.name or nil } do
    self.tries[key] = (self.tries[key] or 0) + 1
    self.gains[key] = (self.gains[key] or 0) + gain
  end
end

return Guide
