-- SPDX-License-Identifier: MIT
--
-- sections.lua - joins written explanations with facts from the product.
--
-- Some names are declared in C, and need more explanation than fits there. A
-- file in texts/ is their whole page, with a section "### `NAME`" for each.

local ordered = require "raft.ordered"

local sections = {}

--- Puts the facts of each name below its heading. Raises an error unless each
-- name has exactly one section with a text, and each section has a name.
---@param text string of the page
---@param facts table<string, string> a paragraph for each name
---@return string page
function sections.fill(text, facts)
  local is_explained = {}
  local page = text:gsub("\n### `([^`\n]+)`()", function (name, after)
    assert(facts[name], "the product has no " .. name)
    assert(not is_explained[name], "two sections explain " .. name)
    is_explained[name] = text:find("^%s*[^#%s]", after) ~= nil
    return ("\n### `%s`\n\n%s"):format(name, facts[name])
  end)
  for name in ordered.pairs(facts) do
    assert(is_explained[name],
      "no section in scripts/lib/reference/texts explains " .. name)
  end
  return page
end

return sections
