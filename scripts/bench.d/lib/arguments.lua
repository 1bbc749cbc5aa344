-- SPDX-License-Identifier: MIT
--
-- arguments.lua - reads the command line arguments of a benchmark.

local arguments = {}

--- Prints what was expected instead of 'word', and exits with the code 2.
---@param expected string
---@param word string|integer
function arguments.refuse(expected, word)
  io.stderr:write(('scripts/bench: expected %s, got "%s"; see scripts/bench'
    .. " --help\n"):format(expected, word))
  os.exit(2)
end

--- Returns 'word' as a positive integer, or exits with a message.
---@param word string|integer
---@param noun string what is counted, such as "keys"
---@return integer
function arguments.count(word, noun)
  local number = tonumber(word) or 0
  if number < 1 or number % 1 ~= 0 then
    arguments.refuse("a positive number of " .. noun, word)
  end
  return math.floor(number)
end

return arguments
