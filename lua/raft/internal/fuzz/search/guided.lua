-- SPDX-License-Identifier: MIT
--
-- guided.lua - schedules the rounds of the search.
--
-- Most rounds are short. They restore a rare state from the corpus, and go on
-- with calls that suit that state (guide.lua). Some are random rounds
-- (random.lua), whose long sequences reach large states. If the machine's
-- generator keeps variables (generate/memory.lua), all rounds are random.
--
-- A search is stale when it has long found no new feature. Then, or near the
-- end of its default budget, it also tries new names as arguments, edges
-- (edges.lua), and in a large service the commands that have never succeeded. A
-- stale search may end early only after the edges have had their share of work.

local Edges = require "raft.internal.fuzz.search.edges"
local Guide = require "raft.internal.fuzz.search.guide"
local Player = require "raft.internal.fuzz.search.player"
local memory = require "raft.internal.fuzz.generate.memory"
local random = require "raft.internal.fuzz.search.random"
local work = require "raft.internal.fuzz.run.work"

---@class raft.fuzz.Guided
---@field player raft.fuzz.Player
---@field features integer how many it has found
---@field is_too_large boolean? see raft.fuzz.Guide
---@field edges raft.fuzz.Edges? once the search tries those
---@field guide raft.fuzz.Guide
---@field user_commands raft.machine.Handler[]? the commands that are not built
--- in
---@field random_calls integer the calls of random rounds
---@field vain_rounds integer of play_unproven, since one has had a success
---@field features_at integer the player's calls when 'features' last changed
---@field guide_at integer the same when the guide was made
---@field names_at integer? the same when new names were first drawn
---@field edges_end number? the work at which edges have had their chance
---@field was_guided boolean? it could read the states, until edges began
---@field is_stale boolean? it has long found no new feature
local Guided = {}
Guided.__index = Guided

local function mix(pauses)
  return Player.weighted { { "pause", pauses }, { "command", 27 - pauses },
    { "query", 1 }, { "retry", 3 }, { "leave", 1 } }
end

local MIXES = { mix(0), mix(1), mix(2), mix(6) } -- a short round takes one
local PAUSES = Player.weighted { { "past_timer", 1 }, { "any", 1 },
  { "past_timer", 3 }, { "before_timer", 3 } }
-- The successes of a short round, from a corpus entry and from a new state.
local LENGTHS, NEW_STATE_LENGTH = { 3, 6, 12 }, 12
local REFUSAL = 0.34 -- what a refusal counts among those
local NEW_STATE_ODDS = 12 -- of a short round
local BUILT_IN_ODDS = 8 -- of a short round that calls built-in services too
-- Random rounds get one of so many steps, or more if reading the state is slow.
local RANDOM_EVERY, STALE_RANDOM_EVERY, BYTES_PER_STEP = 24, 3, 1000
local RANDOM_LENGTH = 50 -- the steps that a random round is expected to take
-- A search is stale after so many steps without a new feature.
local STALE_STEPS, STALE_STEPS_PER_FEATURE = 1200, 45
local GUIDE_STEPS = 100000 -- then a new guide begins, which bounds the memory
-- New names make calls collide less, so they wait until the search is stale, or
-- near the end of its default budget. Then they begin each period of steps.
local NAMES_WORK, NAMES_STEPS, NAMES_PERIOD = 8000000, 600, 10000
-- Edges would take steps from the search for deep states. So they wait until
-- the search is stale, or only their span of its default budget is left. After
-- a short search they get less.
local EDGES_WORK, EDGES_SPAN = 8500000, 1000000
local NEWS_SPAN = 300000 -- the work that they still get after a new feature
local LATE_ODDS = 4 -- of a short round whose calls come just before timers
-- The budget gives each command enough calls if there are no more than so many.
local USUAL_COMMANDS = 25
local UNPROVEN_ODDS = 4 -- of a step in a round for those that never succeeded

local function own_commands(self)
  return self.user_commands or self.player.commands.handlers.command
end

-- Lists the author's commands that have never succeeded.
local function unproven_of(self)
  local unproven = {}
  for _, handler in ipairs(own_commands(self)) do
    if not self.player.succeeded.command[handler.name] then
      table.insert(unproven, handler)
    end
  end
  return unproven
end

-- If only some commands have succeeded, the state may yet teach the search the
-- arguments of the others.
local function is_learning(self)
  return unproven_of(self)[1] and next(self.player.succeeded.command) ~= nil
end

-- Returns whether the search is busy with edges, and so may not end as stale.
local function note_edges(self, has_news)
  local spent = self.player.runner.work
  if not self.edges and (self.is_stale or spent >= EDGES_WORK) then
    self.edges = Edges.new(self.player)
    self.edges_end = spent + math.min(spent / 2, EDGES_SPAN)
  elseif not self.edges then
    return false
  elseif has_news or is_learning(self) then
    self.edges_end = math.max(self.edges_end, spent + NEWS_SPAN)
  end
  self.guide.parameters.literals = self.edges.literals
  return spent < self.edges_end
end

-- Returns whether a default search may end.
local function note_progress(self, calls)
  local runner, parameters = self.player.runner, self.guide.parameters
  local has_news = self.features ~= self.guide.corpus.features
  if has_news then
    self.features, self.features_at = self.guide.corpus.features, calls
  end
  self.is_too_large = self.guide.is_too_large
  local is_guided = not (self.is_too_large or runner.has_memory)
  self.is_stale = is_guided and calls - self.features_at
    > STALE_STEPS + STALE_STEPS_PER_FEATURE * self.features
  if self.is_stale or runner.work >= NAMES_WORK then
    self.names_at = self.names_at or calls
  end
  parameters.may_rename = self.names_at ~= nil
    and (calls - self.names_at) % NAMES_PERIOD < NAMES_STEPS
  self.is_stale = self.is_stale and not parameters.may_rename
  if not self.edges then -- a state that only edges make large prolongs nothing
    self.was_guided = is_guided
  end
  if note_edges(self, has_news) then
    self.is_stale = false
  elseif self.edges then
    return self.was_guided
  end
  return self.is_stale
end

---@param runner raft.fuzz.Runner
---@param commands raft.fuzz.Commands
---@param limit raft.fuzz.Limit
---@return raft.fuzz.Guided
function Guided.new(runner, commands, limit)
  runner.has_memory = memory.is_evident(commands)
  local self = setmetatable({ random_calls = 0, features = 0, features_at = 0,
    guide_at = 0, vain_rounds = 0, user_commands = commands:user_commands(),
    guide = Guide.new(runner, commands) }, Guided)
  self.player = Player.new(runner, commands, function(calls)
    return limit(calls, note_progress(self, calls))
  end)
  return self
end

local function draw(self, kind)
  local player, commands = self.player, self.player.commands
  if kind == "pause" then
    return player:pause_step(PAUSES)
  elseif kind == "command" then
    local drawn = self.guide:draw()
    local step = drawn.is_pause and player:pause_step { "past_timer" }
      or player:call_step(drawn)
    Edges.mark(step, drawn.arguments)
    return step
  elseif kind ~= "query" then
    return player:waiter_step(kind)
  end
  local step = player:query_step()
  local handler = commands.handlers:find(step.value, "query")
  if handler and not step.is_generated then
    step.value = self.guide.parameters:fill(handler, step.value)
  end
  return step
end

local function play_short(self)
  local player, commands = self.player, self.player.commands
  local left = NEW_STATE_LENGTH
  if commands.generator:number(BUILT_IN_ODDS) > 1 then
    commands.mix = self.user_commands
  end
  if self.guide:begin(commands.generator:number(NEW_STATE_ODDS) > 1) then
    left = commands:pick(LENGTHS)
  end
  player:recall()
  local function observe(step, ok)
    -- The many shapes of built-in services would crowd out the author's.
    self.guide:observe(step, ok, commands.mix == self.user_commands)
  end
  local kinds = commands:pick(MIXES)
  local is_late = self.edges and commands.generator:number(LATE_ODDS) == 1
  while left > 0 and player:has_room() do
    if is_late then
      self.edges:maybe_wait(observe)
    end
    local step = draw(self, player:draw_kind(kinds))
    local ok = player:play(step, observe)
    if ok and self.edges and self.guide.has_climbed then
      self.edges:maybe_repeat(step, observe)
    end
    left = left - (ok and 1 or REFUSAL)
  end
end

local function play_random(self)
  local player, before = self.player, self.player.calls
  local has_memory = player.runner.has_memory
  if has_memory then
    player.commands:restart()
    player.runner.work = player.runner.work + work.LOAD
  end
  random.play(player, not has_memory)
  self.random_calls = self.random_calls + player.calls - before
end

-- Among many commands, the one that another needs is seldom drawn before it. So
-- long rounds fill a state, and prefer the commands that have never succeeded.
-- They are not charged, because they end when they no longer help.
local function play_unproven(self)
  local player, commands = self.player, self.player.commands
  local unproven, spent = unproven_of(self), player.runner.work
  player.runner:reset()
  while player:has_room() do
    local is_preferred = commands.generator:number(UNPROVEN_ODDS) == 1
    local value = commands:invent("command",
      is_preferred and unproven or self.user_commands)
    player:play(player:call_step { value = value, caller = commands:caller() })
  end
  player.runner.work, self.vain_rounds = spent, self.vain_rounds + 1
  if #unproven_of(self) < #unproven then
    self.vain_rounds = 0
  end
end

local function is_unproven_due(self)
  return self.edges and not self.player.commands.source and is_learning(self)
    and (self.vain_rounds + 1) * USUAL_COMMANDS < #own_commands(self)
end

-- A short round skips some of a generator's calls. A generator with variables
-- would then be out of step with the machine.
local function is_random_due(self)
  if self.player.runner.has_memory then
    return true
  elseif self.is_stale then
    return self.random_calls * STALE_RANDOM_EVERY <= self.player.calls
  end
  return (self.random_calls + RANDOM_LENGTH) * RANDOM_EVERY
    < self.player.calls + self.guide.bytes / BYTES_PER_STEP
    or self.guide.is_too_large and self.features == 0
end

-- Returns whether a failed round shows that the generator keeps variables. A
-- new generator must make the same calls from the same bits. It may do so by
-- chance, and still differ once the shrinker drops steps, so a second pass
-- draws each call twice.
local function shows_memory(self)
  local commands, runner = self.player.commands, self.player.runner
  return commands.source and not runner.has_memory
    and not (memory.repeats(commands, runner.steps, 1)
      and memory.repeats(commands, runner.steps, 2))
end

--- Plays one round. The runner then has its steps, and perhaps a failure.
function Guided:play_round()
  local player, runner = self.player, self.player.runner
  local before = player.calls
  player:begin()
  if before - self.guide_at > GUIDE_STEPS then
    self.guide, self.guide_at = Guide.new(runner, player.commands), before
  end
  if is_unproven_due(self) then
    play_unproven(self)
  elseif is_random_due(self) then
    play_random(self)
  else
    play_short(self)
  end
  if runner.failure and shows_memory(self) then
    runner.has_memory = true
    return self:play_round() -- in place of the failed round
  end
  -- Count a failed restore as a step, or the search would never end.
  if player.calls == before and runner.steps[1] then
    player:count_call()
  end
end

return Guided
