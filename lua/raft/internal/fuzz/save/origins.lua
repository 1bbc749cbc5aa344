-- SPDX-License-Identifier: MIT
--
-- origins.lua - finds out which arguments a machine's generator,
-- commands(random, earlier), takes from earlier answers.
--
-- Equal values alone would not tell, as small ids are common. So a spare copy
-- of the generator gets answers in which each number is replaced by a unique
-- mark. An argument that then holds a mark has come from that field of that
-- answer.

local Commands = require "raft.internal.fuzz.generate.commands"
local call_arguments = require "raft.internal.fuzz.generate.arguments"
local ordered = require "raft.ordered"

local origins = {}

local DRAWS = 300
local FIRST_MARK = 64007 -- an unusual number, which a loop still counts to

--- Names an argument of a command, or a field of its answer.
---@param call any
---@param field any nil: the whole answer
---@return string
function origins.name(call, field)
  return ("%s %s"):format(tostring(type(call) == "table" and call[1]),
    tostring(field))
end

-- Copies an answer with marks, and lists their names in 'marks'.
local function marked(marks, call, value, field)
  if type(value) == "number" then
    table.insert(marks, origins.name(call, field))
    return FIRST_MARK + #marks
  elseif type(value) ~= "table" then
    return value
  end
  local copy = {}
  for key, item in ordered.pairs(value) do
    local name = type(key) == "string" and key or field
    copy[key] = marked(marks, call, item, name)
  end
  return copy
end

--- Sets handlers.origins, for references.lua.
---@param handlers raft.fuzz.Handlers
---@param runner raft.fuzz.Runner
---@param played raft.fuzz.Played[] with their answers
function origins.learn(handlers, runner, played)
  local commands = Commands.new(runner.path, runner.options)
  local marks, answers, is_origin = {}, {}, {}
  for _, step in ipairs(played) do
    if step.is_ok and step.verb == "propose" then
      local name = origins.name(step.value)
      answers[name] = answers[name] or marked(marks, step.value, step.answer)
    end
  end
  for _ = 1, commands.source and DRAWS or 0 do
    local call, message, is_query = commands:draw()
    if message then
      break
    end
    local _, arguments = call_arguments.of_step({ value = call, seed = 0,
      verb = is_query and "query" or "propose" }, handlers)
    for _, argument in ipairs(commands.bits and arguments or {}) do
      local value = argument.holder[argument.key]
      local mark = type(value) == "number" and marks[value - FIRST_MARK]
      if mark then
        is_origin[origins.name(call, argument.name or argument.key) .. mark] =
          true
      end
    end
    if not is_query then
      commands:note(call, answers[origins.name(call)], commands:caller())
    end
  end
  commands:close()
  handlers.origins = is_origin
end

return origins
