-- SPDX-License-Identifier: MIT
--
-- commands.lua - generates random commands and queries for a machine.
--
-- luaraft lint and luaraft sim both use it. A machine can supply its own
-- generator, commands(random, earlier); see machine/generator.lua. Otherwise
-- commands are guessed from the handlers of a service, or from the words in the
-- source and the way apply reads its argument. Only a few keys and small
-- numbers are used, so that many commands touch the same key.

local Handlers = require "raft.internal.fuzz.generate.handlers"
local Names = require "raft.internal.fuzz.generate.names"
local bare = require "raft.machine.bare"
local files = require "raft.machine.files"
local input = require "raft.internal.support.input"
local limits = require "raft.internal.support.user_code.limits"
local lint_source = require "raft.internal.fuzz.static.source"
local random = require "raft.internal.support.random"
local retype = require "raft.internal.fuzz.generate.retype"
local subject = require "raft.machine.subject"

---@class raft.fuzz.Commands
---@field generator table random numbers
---@field problem string? why the machine could not be described
---@field text string source of the machine's file
---@field vocabulary table see lint_source.vocabulary
---@field handlers raft.fuzz.Handlers those of a service
---@field invariants integer how many the machine has
---@field requests integer how many requests the generator has got
---@field source raft.core.Machine? an instance that runs the machine's
--- commands(random), if there is such a function
---@field asked any[]? the latest queries of that function, if it asks any
---@field callers string[]? the names of callers.test_as
---@field names raft.fuzz.Names? if the service uses callers.allow
---@field open string[]? built-in handlers that any client may call
---@field has_checks boolean? the service seems to care who calls it, or how
---@field closed_mirrors string[]? the queries of mirrors that have no row
---@field unitless raft.service.Schedule[]? those whose period is a bare number
---@field named string? the caller that the generator gave its latest call
---@field bits string? of the latest draw, if the machine's generator made it
---@field subject raft.machine.Subject
---@field mix raft.machine.Handler[]? the only commands to invent, until forget
local Commands = {}
Commands.__index = Commands

local KEYS = { "a", "b", "c", "d" }
local ASKED_MAX = 20
local DRAWS_MAX = 1000 -- queries of a generator in a row
local QUERY_ODDS = 8 -- where a generator leaves a call to the declarations

-- Parsing a large source takes long, so the seeds of a run share the results.
local main, latest = {}, {} -- for the main file, and for all files

-- Returns the source of the machine and of the modules that it requires. If a
-- string literal in the machine's source names a module, this function assumes
-- that the machine requires that module.
local function texts_of(machine, path)
  local texts, seen = { (input.read(path)) }, {}
  local beside = files.escape(files.folder(path)) .. "?.lua"
  if machine ~= path and not machine:find "^raft%." then
    beside = files.beside(machine, path)
  end
  if main.text ~= texts[1] then
    main = { text = texts[1], strings = select(2, lint_source.read(texts[1])) }
  end
  for _, name in ipairs(main.strings) do
    if not seen[name] and name:find("^[%a_][%w_.]*$") then
      seen[name] = true
      local found = files.search(name, beside)
      if not found and (name == "raft.kv" or name:find "^raft%.services") then
        found = files.search(name, package.path)
      end
      texts[#texts + 1] = found and input.read(found)
    end
  end
  return texts
end

local function vocabulary_of(texts)
  local key = table.concat(texts, "\0")
  if latest.key ~= key then
    latest = { key = key, vocabulary = lint_source.vocabulary(texts) }
  end
  return latest.vocabulary
end

-- Makes a generator that keeps its first guesses for the types of arguments.
---@return raft.fuzz.Commands
local function new_guessing(name, options)
  local machine, path = assert(subject.find(name))
  local self = setmetatable({ generator = random.new(options.seed),
    text = input.read(path), requests = 0 }, Commands)
  self.vocabulary = limits.uncounted(function()
    return vocabulary_of(texts_of(machine, path))
  end)
  self.subject = { machine = machine, sandbox = options.sandbox,
    instructions = options.instructions }
  local source, problem = subject.load(self.subject)
  local description
  if source then
    description, problem = bare.describe(source)
  end
  self.handlers, self.problem = Handlers.new(description), problem
  self.invariants = description and description.invariants or 0
  self.callers = description and description.callers
  self.closed_mirrors = description and description.closed_mirrors
  self.unitless = description and description.unitless
  if description and description.closed then
    self.names = Names.new(description)
  elseif description then
    self.open = description.open
    self.has_checks = description.has_checks or self.callers ~= nil
  end
  if description and description.has_commands then
    self.source = source
  elseif source then
    source:close()
  end
  return self
end

--- Makes a generator of commands. Guessed arguments that the machine always
--- refuses get other types (retype.lua).
---@param name string a module name, or the path of the machine's file
---@param options table 'seed', 'sandbox', 'instructions' and 'machine_options'
---@return raft.fuzz.Commands
function Commands.new(name, options)
  local self = new_guessing(name, options)
  if not self.source then
    limits.uncounted(function()
      retype.correct(self, options, latest.key, new_guessing)
      return true
    end)
  end
  return self
end

--- Returns the author's commands, if the service has built-in ones too.
---@return raft.machine.Handler[]?
function Commands:user_commands()
  local handlers, is_built_in = {}, {}
  for _, name in ipairs(self.open or {}) do
    is_built_in[name] = true
  end
  for _, handler in ipairs(self.handlers.command) do
    if not is_built_in[handler.name] or handler.is_of_leases then
      handlers[#handlers + 1] = handler
    end
  end
  return handlers[1] and #handlers < #self.handlers.command and handlers or nil
end

--- Returns a random item of a list.
function Commands:pick(list)
  return list[self.generator:number(#list)]
end

--- Returns 64 random bits as 16 hexadecimal digits, for the field 'random' of
-- an entry.
---@return string
function Commands:random_bits()
  return ("%08x%08x"):format(self.generator:draw(), self.generator:draw())
end

-- Returns a random key, number, word or boolean.
local function scalar(self)
  local kind = self.generator:number(8)
  if kind <= 4 then
    return self:pick(KEYS)
  elseif kind <= 6 then
    return self.generator:number(5)
  elseif kind == 7 and #self.vocabulary.words > 0 then
    return self:pick(self.vocabulary.words)
  end
  return self.generator:number(2) == 1
end

-- Returns a random command such as { "set", "a", 3 }; an item may be a list
-- itself.
local function list(self, depth)
  local words = self.vocabulary.words
  local command = { #words > 0 and self:pick(words) or scalar(self) }
  for at = 2, self.generator:number(4) do
    command[at] = depth == 0 and self.generator:number(3) == 1
      and list(self, 1) or scalar(self)
  end
  return command
end

-- Returns a random command such as { op = "set", key = "a" }, with the fields
-- that apply reads.
local function map(self)
  local command = {}
  for _, field in ipairs(self.vocabulary.fields) do
    if self.generator:number(4) > 1 then
      local words = self.vocabulary.words
      command[field] = self.generator:number(2) == 1 and #words > 0
        and self:pick(words) or scalar(self)
    end
  end
  return command
end

-- Returns a random command, usually in the shape (list or map) that apply
-- expects.
local function guess(self)
  local kind = self.generator:number(12)
  local vocabulary = self.vocabulary
  if vocabulary.is_list and kind > 1 then
    return list(self, 0)
  elseif #vocabulary.fields > 0 and kind > 1 then
    return map(self)
  elseif kind > 4 then
    return scalar(self)
  end
  return list(self, 0)
end

local function choose_caller(self, call, noun, owner)
  if not self.names then
    return owner
  end
  return self.names:choose(self.handlers:find(call, noun), self.generator,
    owner)
end

--- Makes a call without the machine's generator.
---@param noun "command"|"query"
---@param mix raft.machine.Handler[]? those to choose from
---@return any
function Commands:invent(noun, mix)
  local call, caller = self.handlers:guess(noun, self.generator,
    mix or noun == "command" and self.mix or nil)
  self.named = choose_caller(self, call, noun, caller)
  return self.handlers:with_units(call, noun) or guess(self)
end

-- Passes a request to the machine's generator (machine/generator.lua).
local function request(self, random_bits, value)
  self.requests = self.requests + 1
  local results, message = self.source:apply {
    { index = self.requests, random = random_bits, command = value },
  }
  local result = results and results[1]
  if not result or result.status ~= "ok" then
    return nil, result and tostring(result.value) or message
  end
  return result.value
end

--- Generates a command, or a query if the machine's generator chooses one.
---@return any value
---@return string? message the machine's generator raised this error
---@return boolean? is_query
function Commands:draw()
  if self.problem then
    return nil, self.problem -- a guess might bypass the machine's generator
  elseif not self.source then
    return self:invent("command")
  end
  local bits = self:random_bits()
  local drawn, message = request(self, bits, {})
  self.bits = drawn and drawn.value ~= nil and bits or nil
  if not drawn then
    return nil, message
  elseif drawn.value == nil and self.handlers.samples then
    drawn.is_query = self.handlers.query[1] ~= nil
      and self.generator:number(QUERY_ODDS) == 1
    drawn.value = self:invent(drawn.is_query and "query" or "command")
    drawn.caller = drawn.caller or self.named
  elseif drawn.caller then
    self.has_checks = true
  else
    drawn.caller = choose_caller(self, drawn.value,
      drawn.is_query and "query" or "command")
  end
  drawn.value = self.handlers:with_units(drawn.value,
    drawn.is_query and "query" or "command")
  if drawn.is_query then
    self.asked = self.asked or {}
    table.insert(self.asked, 1, { drawn.value, drawn.caller })
    self.asked[ASKED_MAX + 1] = nil
  end
  self.named = drawn.caller
  return drawn.value, nil, drawn.is_query
end

--- Generates the next command.
---@return any command
---@return string? message the machine's generator raised this error
function Commands:next()
  for _ = 1, DRAWS_MAX do
    local value, message, is_query = self:draw()
    if not is_query then
      return value, message
    end
  end
  return nil, ("expected a command, got %d queries"):format(DRAWS_MAX)
end

--- Returns a recent query of the machine's generator, or else a guess.
---@return any
function Commands:query()
  if self.asked then
    local asked = self:pick(self.asked)
    self.named = asked[2]
    return asked[1]
  end
  return self:invent("query")
end

--- Half of the time, returns a query that runs the rules of raft.callers.
---@param notes table[] of a watched machine; without rules they have no topics
---@return table? query
function Commands:reading(notes)
  local wakes = {}
  for _, note in ipairs(notes) do
    if note.kind == "woken" then
      wakes[#wakes + 1] = note
    end
  end
  if wakes[1] and self.generator:number(2) == 1 then
    local note = self:pick(wakes)
    self.named = self.generator:number(2) == 1 and note.caller or nil
    return { "events", note.topic, "0-0" }
  end
end

--- Chooses the caller of the latest command or query.
---@return string? name nil: a client without a name
function Commands:caller()
  local name = self.named or choose_caller(self)
  if not name and self.callers and self.callers[1] then
    name = self:pick(self.callers)
  end
  return name ~= "" and name or nil
end

--- Records a command that has succeeded, so that later ones can use its result.
--- The result false counts as a refusal.
---@param command any
---@param result any
---@param caller string?
function Commands:note(command, result, caller)
  if result == false then
    return
  end
  self.handlers:note(command, result, caller)
  if self.names then
    self.names:note(self.handlers:find(command), caller)
  end
  if self.source then
    request(self, ("0"):rep(16), { noted = { command = command,
      answer = result, caller = caller } })
  end
end

--- Forgets all earlier calls, for a machine that starts afresh.
function Commands:forget()
  self.handlers, self.asked, self.mix = Handlers.new(self.handlers), nil, nil
  if self.source then
    request(self, ("0"):rep(16), { forget = true })
  end
end

--- Returns the call that the machine's generator makes now from earlier bits.
---@param bits string
---@return any call nil: it makes none
function Commands:redraw(bits)
  return (self.source and request(self, bits, {}) or {}).value
end

--- Loads the machine's generator anew, which resets its variables.
function Commands:restart()
  self:close()
  self.source, self.problem = subject.load(self.subject)
end

--- Closes the machine that generates commands.
function Commands:close()
  if self.source then
    self.source:close()
    self.source = nil
  end
end

return Commands
