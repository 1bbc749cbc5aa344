-- SPDX-License-Identifier: MIT
--
-- anchors.lua - the anchors of the manual's pages.

local whole_file = require "spec.support.whole_file"

local anchors = {}

--- Returns the set of anchors that GitHub gives a page: those of its headings,
--- and those that it writes out as HTML. Code has none.
function anchors.of(path)
  local prose = ("\n" .. whole_file.read(path)):gsub("\n```.-\n```", "")
  local set = {}
  for heading in prose:gmatch "\n##* ([^\n]+)" do
    set[heading:lower():gsub("[^%w_ -]", ""):gsub(" ", "-")] = true
  end
  for id in prose:gsub("%b``", ""):gmatch '<a id="([^"]+)"></a>' do
    set[id] = true
  end
  return set
end

--- Lists the published links into docs/reference that lead nowhere.
---@param anchors_of fun(page: string): table<string, boolean> gets a name such
--- as "lua/client"
function anchors.lost(anchors_of)
  local lost, count = {}, 0
  local published = whole_file.read "spec/fixture/anchors.txt"
  local page, present
  for word in published:gmatch "%S+" do
    if word:find "%.md$" then
      page, present = word, anchors_of(word:sub(1, -4))
    elseif present[word] then
      count = count + 1
    else
      lost[#lost + 1] = page .. "#" .. word
    end
  end
  assert(count + #lost > 800, "the list of anchors is incomplete")
  return lost
end

return anchors
