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

return anchors
