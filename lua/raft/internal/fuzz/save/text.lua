-- SPDX-License-Identifier: MIT
--
-- text.lua - writes steps as Lua source, for a saved spec or scenario.
--
-- An argument that is a reference (script.lua) must be looked up again in each
-- run, so it is written as an expression, by default a call of raft.saved, and
-- not as the value that it once had.

local Script = require "raft.internal.fuzz.save.script"
local source = require "raft.internal.harness.schedule.source"
local tables = require "raft.internal.support.tables"

local text = {}

local function call_of(reference)
  local path = tables.append({ key = reference.key }, reference)
  if reference.of == "answer" then
    table.insert(path, 1, reference.step)
  else
    path.before, path.was = reference.step, reference.was
  end
  return ("saved.%s %s"):format(reference.of, text.value(path))
end

---@param value any
---@param write (fun(reference: raft.fuzz.Reference): string)? default: as a
--- call of raft.saved
---@return string
function text.value(value, write)
  local plain, mark, texts = source.value(value), "reference", {}
  while plain:find(mark, 1, true) do -- a user's string must stay a string
    mark = mark .. "_"
  end
  local marked = Script.map(value, function(reference)
    table.insert(texts, (write or call_of)(reference))
    return mark .. #texts
  end)
  return (source.value(marked):gsub('"' .. mark .. '(%d+)"', function(number)
    return texts[tonumber(number)]
  end))
end

--- Returns a comment for a call whose reference is only a guess, or else "".
---@param call any
---@param indent string of the line that follows the comment
---@return string
function text.guess_comment(call, indent)
  local comment = ""
  Script.map(call, function(reference)
    if reference.is_guess then
      comment = "-- The id's origin is a guess. In a service, declare it with"
        .. " 'from'.\n" .. indent
    end
  end)
  return comment
end

--- Copies steps for a file. Only those that a reference needs keep their name,
--- and a call that has failed may fail again. The last call is an exception,
--- unless its arguments were guessed: its failure is the bug.
---@param steps raft.fuzz.Played[]
---@param handlers raft.fuzz.Handlers
---@return raft.fuzz.Played[]
function text.prepare(steps, handlers)
  local copies, is_used = {}, {}
  for at = #steps, 1, -1 do
    local step = tables.copy(steps[at])
    step.name, step.may_fail = is_used[step.name] and step.name, nil
    if (step.verb == "propose" or step.verb == "query") and not step.is_ok then
      local handler = handlers:find(step.value)
      local is_guessed = not handler
        or handler.parameters[1] and not handler.types
      if at < #steps or step.is_ok == false and is_guessed then
        step.may_fail = true
      end
    end
    Script.map(step.value, function(reference)
      is_used[reference.step or ""] = true
    end)
    copies[at] = step
  end
  return copies
end

return text
