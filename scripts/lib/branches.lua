-- SPDX-License-Identifier: MIT
--
-- branches.lua - the report of scripts/seeds --coverage.

-- Prints the lines with a branch that no run has taken, sorted by file and
-- line.
local function show(places)
  table.sort(places, function (a, b)
    if a.file ~= b.file then
      return a.file < b.file
    end
    return a.line < b.line
  end)
  for _, place in ipairs(places) do
    if place.taken < place.all then
      print(("%s:%d: %d of %d: %s"):format(place.file, place.line,
        place.all - place.taken, place.all, place.text:match "^%s*(.-)$"))
    end
  end
end

-- Reads the sources that `gcov -t -b` has annotated from stdin, and prints the
-- branches of core/raft that no run has taken.
local function branches()
  local source, place, places, taken, all = nil, nil, {}, 0, 0
  for line in io.lines() do
    source = line:match "0:Source:(.*)$" or source
    local at, code = line:match "^%s*[%d#=*-]+%*?:%s*(%d+):(.*)$"
    if at then
      place = { line = tonumber(at), text = code, taken = 0, all = 0,
                file = source and source:match "core/raft/.*" }
    end
    local outcome = line:match "^branch%s+%d+ (.*)$"
    if outcome and place.file
       and not place.text:find("raft_assert", 1, true) then
      local is_taken = not (outcome:find "^taken 0" or outcome:find "never")
      if place.all == 0 then
        places[#places + 1] = place
      end
      place.all, all = place.all + 1, all + 1
      if is_taken then
        place.taken, taken = place.taken + 1, taken + 1
      end
    end
  end
  show(places)
  print(("core/raft: %d of %d branches taken, %.1f %%"):format(taken, all,
    100 * taken / math.max(all, 1)))
end

branches()
