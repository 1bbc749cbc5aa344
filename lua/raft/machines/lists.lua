-- SPDX-License-Identifier: MIT
--
-- lists.lua - a machine for tests: transactions on lists of whole numbers.
--
-- Commands:  { "txn", { { "append", name, number }, { "r", name }, … } }
--            one list for each step "r": what that list held at that step
-- Questions: { "read", name }           the list

local Lists = {}
Lists.__index = Lists

function Lists.new()
  return setmetatable({ lists = {} }, Lists)
end

local function is_step(step)
  return type(step) == "table" and type(step[2]) == "string"
    and (step[1] == "r" or step[1] == "append" and type(step[3]) == "number"
      and step[3] % 1 == 0)
end

-- All steps are checked first, so that a transaction is never applied in part.
local function steps_of(command)
  local steps = type(command) == "table" and command[1] == "txn" and command[2]
  if type(steps) ~= "table" then
    error('expected "txn" and a list of steps', 0)
  end
  for _, step in ipairs(steps) do
    if not is_step(step) then
      error('expected steps such as { "append", "x", 1 } and { "r", "x" }', 0)
    end
  end
  return steps
end

function Lists:apply(command)
  local reads = {}
  for _, step in ipairs(steps_of(command)) do
    local name = step[2]
    if step[1] == "r" then
      reads[#reads + 1] = self:query(step)
    else
      self.lists[name] = self.lists[name] or {}
      table.insert(self.lists[name], step[3])
    end
  end
  return reads
end

function Lists:query(question)
  local copy = {}
  for i, number in ipairs(self.lists[question[2]] or {}) do
    copy[i] = number
  end
  return copy
end

function Lists:snapshot()
  return self.lists
end

function Lists:restore(image)
  self.lists = image
end

-- A random command, for luaraft lint.
function Lists.commands(random)
  return { "txn", { { "append", "list " .. random(20), random(1000) },
                    { "r", "list " .. random(20) } } }
end

return Lists
