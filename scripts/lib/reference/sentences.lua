-- SPDX-License-Identifier: MIT
--
-- sentences.lua - turns the phrase of a declaration into sentences of a page.

local sentences = {}

--- A semicolon ends a sentence, and a 'name' becomes code. References to source
--- files, such as (sim/swarm.lua), are left out.
---@param phrase string
---@return string markdown
function sentences.of(phrase)
  local text = (" " .. phrase):gsub("%s+", " ")
    :gsub(" %([%l_/]+%.%l+%)", "")
    :gsub("([ (])'([%l_.]+)'", "%1`%2`")
    :gsub("; (.)", function (first) return ". " .. first:upper() end)
  return text:match "^ (.-)%.? ?$":gsub("^%l", string.upper) .. "."
end

return sentences
