-- SPDX-License-Identifier: MIT
--
-- advice.lua - adds to an error of the sandbox what its text cannot say.
--
-- A machine may store these texts, so they are frozen and carry no code. Their
-- endings identify them in every revision, even before a traceback. Only
-- reports for the author get the advice: a machine and its clients never do.

local advice = {}

-- The watcher runs this in a machine's Lua state, where s:sub is the machine's.
local find, sub = string.find, string.sub

local ROWS = {
  { ending = "; the time is entry.time",
    text = ", or self:time() in a service's handler. To pass it to existing"
      .. " code, see docs/libraries.md" },
  { ending = "; state belongs into the machine",
    text = ". If that is no state, use a local variable, as docs/libraries.md"
      .. " shows" },
  { ending = ": random numbers come with the entry",
    text = ". Remove this call, since math.random needs no seed" },
  { ending = ": they can be drawn in apply only",
    text = ". In a service, draw them in a command or a timer" },
}

--- Returns the text of an error, with the advice for it if there is any.
---@param text string
---@return string
function advice.added_to(text)
  for _, row in ipairs(ROWS) do
    local _, last = find(text, row.ending, 1, true)
    if last then
      return sub(text, 1, last) .. row.text .. sub(text, last + 1)
    end
  end
  return text
end

return advice
