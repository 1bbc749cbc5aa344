-- SPDX-License-Identifier: MIT
--
-- guide.lua - steers the short rounds of a search by the machine's state.
--
-- Most random calls are refused, or repeat what has been seen. So the guide
-- reads the state after each successful step, and gives the step's features to
-- the corpus, which tells how rare they are. For the next step it draws a few
-- candidates, and prefers one whose case is new or has had rare effects. A case
-- is a command or a timer, together with the shapes (rows.lua) of the rows that
-- it names, such as "pay for a seat that is held".
--
-- A state that is too large to read quickly gives no guidance.

local Corpus = require "raft.internal.fuzz.search.corpus"
local Rows = require "raft.internal.fuzz.search.rows"
local Parameters = require "raft.internal.fuzz.search.parameters"
local checkpoints = require "raft.internal.fuzz.run.checkpoints"
local facts = require "raft.internal.fuzz.search.facts"
local features = require "raft.internal.fuzz.search.features"
local subject = require "raft.machine.subject"
local work = require "raft.internal.fuzz.run.work"

---@class raft.fuzz.Guide
---@field runner raft.fuzz.Runner
---@field commands raft.fuzz.Commands
---@field rows raft.fuzz.Rows
---@field parameters raft.fuzz.Parameters
---@field corpus raft.fuzz.Corpus
---@field tries table<integer, integer> by command name, and by case
---@field gains table<integer, number> the rarity of what those have done
---@field drawn table? the latest command, with its 'arguments' and its 'case'
---@field depth integer how many steps of this sequence have changed the state
---@field has_climbed boolean? the latest step has raised a counter or a size
---@field bytes integer of all states that were read
---@field is_unread boolean? this sequence's state is too large, or unreadable
---@field is_too_large boolean? the state exceeded BYTES_MAX within the first
--- SHALLOW steps
local Guide = {}
Guide.__index = Guide

local BYTES_MAX = 65536 -- reading such a state takes as long as 30 commands
local STEPS_MAX = 300 -- before a corpus entry, so that a round has room left
local SHALLOW = 8 -- steps
local DRAW_WORK = 200
local CANDIDATES = 3 -- commands, of which a step takes the most promising
local TIMER_ODDS = 2 -- that the next timer is one more candidate
local NEW_NAME_WEIGHT = 16 -- or other commands would empty a table as it fills
local BYTES_PER_WORK, PAIRS_PER_WORK = 6, 2

---@param runner raft.fuzz.Runner
---@param commands raft.fuzz.Commands
---@return raft.fuzz.Guide
function Guide.new(runner, commands)
  local rows = Rows.new(subject.constants(commands.subject))
  return setmetatable({ runner = runner, commands = commands, rows = rows,
    parameters = Parameters.new(rows, commands.generator),
    corpus = Corpus.new(commands), tries = {}, gains = {}, bytes = 0 }, Guide)
end

local function read(self)
  local bytes = self.runner.handle:view "state"
  work.charge(self.runner, #(bytes or "") / BYTES_PER_WORK + #self.rows.columns)
  self.bytes = self.bytes + #(bytes or "")
  if bytes and #bytes > BYTES_MAX then
    bytes, self.is_too_large = nil, self.is_too_large or self.depth <= SHALLOW
  end
  self.is_unread = not bytes
  self.rows:read(bytes)
  work.charge_size(self.runner, "read", self.rows.view.size)
end

--- Begins a sequence.
---@param may_restore boolean a state of the corpus; otherwise the state is new
---@return boolean has_restored
function Guide:begin(may_restore)
  local family = self.parameters.may_rename and "peaks" or nil
  local start = may_restore and self.corpus:choose(family)
  self.depth, self.parameters.bounds = 0, {}
  self.rows.round = self.rows.round + 1
  if start then
    checkpoints.resume(self.runner, start.checkpoint)
    self.depth = start.depth
    if self.commands.generator:number(3) > 1 then
      self.parameters.bounds = start.bounds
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

local function shape_of(self, key)
  local row, sum = self.rows.view.by_key[key], 0
  while row do
    row, sum = row.same_key, sum + facts.refine(row)
  end
  return sum
end

-- A pause that ends just past the next timer competes like a command.
local function timer_candidate(self)
  local kind, key = next(self.rows.view.timer or {})
  local name = self.rows.hashes[kind or ""] + 1 -- a command may have that name
  return { is_pause = true, name = name,
    case = Rows.mix(name, shape_of(self, key)) }
end

-- Its case is a hash of its name, and of the shapes of the rows that it names.
local function draw_candidate(self)
  local commands = self.commands
  local value, message, is_query = commands:draw()
  local drawn = { value = value, message = message, is_query = is_query,
    caller = commands:caller(), bits = commands.bits, case = 0 }
  local handler = not is_query and commands.handlers:find(value)
  if handler and not drawn.bits then
    drawn.value, drawn.arguments, drawn.case, drawn.has_new_name =
      self.parameters:fill(handler, value)
  elseif type(value) == "table" then
    for _, argument in next, value do
      drawn.case = drawn.case + shape_of(self, argument)
    end
  end
  drawn.name = name_of(self, value)
  drawn.case = Rows.mix(drawn.name, drawn.case)
  return drawn
end

--- Draws some candidates, and returns one whose case is new or has done well.
---@return raft.fuzz.Drawn|{ is_pause: true }
function Guide:draw()
  local tries, gains, most = self.tries, self.gains, -1
  work.charge(self.runner, DRAW_WORK)
  work.charge_size(self.runner, "scan", self.rows.view.size)
  local has_timer = self.runner.tick_at
    and self.commands.generator:number(TIMER_ODDS) == 1
  for i = 1, CANDIDATES + (has_timer and 1 or 0) do
    local drawn = i > CANDIDATES and timer_candidate(self)
      or draw_candidate(self)
    work.charge_size(self.runner, "call", work.size_of(drawn.value))
    if drawn.message or drawn.is_query and i == 1 then
      return drawn
    end
    local mean_gain = ((gains[drawn.name] or 0) + 1)
      / ((tries[drawn.name] or 0) + 1)
    -- A call with more arguments has more combinations to try.
    local size = 1 + #(drawn.arguments or {})
    local score = self.commands.generator:draw() * size * size
      * ((gains[drawn.case] or 0) + mean_gain) / ((tries[drawn.case] or 0) + 1)
      * (drawn.has_new_name and NEW_NAME_WEIGHT or 1)
    if score > most and not drawn.is_query then
      self.drawn, most = drawn, score
    end
  end
  return self.drawn
end

-- Tells 'rows' which strings a client has chosen, such as its own name or a new
-- key. Spelled like "alice", they would otherwise pass for a field or a status
-- (rows.lua), and each new one would count as a new feature.
local function note_names(rows, step, drawn)
  local names = { step.caller }
  for _, arg in ipairs(drawn.arguments or {}) do
    if arg.param and not (arg.row or arg.is_literal) then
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
---@param is_kept boolean its state may enter the corpus
function Guide:observe(step, ok, is_kept)
  local drawn, before = self.drawn or { name = 0, case = 0 }, self.rows.view
  local has_worked, gain = false, 0
  self.drawn, self.has_climbed = nil, false
  if self.is_unread or self.runner.failure then
    return
  elseif ok then
    note_names(self.rows, step, drawn)
    read(self)
    local by_family = features.of(before, self.rows.view, drawn.name)
    work.charge(self.runner, #by_family.pairs / PAIRS_PER_WORK)
    has_worked = by_family.effects[1] ~= nil
    self.has_climbed = by_family.peaks[1] ~= nil
    self.depth = self.depth + (has_worked and 1 or 0)
    if is_kept and not self.is_unread and #self.runner.steps <= STEPS_MAX then
      gain = 1 / self.corpus:add(by_family, self.depth, function()
        return { checkpoint = checkpoints.take(self.runner), depth = self.depth,
          bounds = self.parameters.bounds, chosen = 0 }
      end)
    end
  end
  self.parameters:learn(drawn.arguments or {}, before, has_worked)
  for _, key in ipairs { drawn.case, ok and drawn.name or nil } do
    self.tries[key] = (self.tries[key] or 0) + 1
    self.gains[key] = (self.gains[key] or 0) + gain
  end
end

return Guide
