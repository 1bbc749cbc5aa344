-- SPDX-License-Identifier: MIT
--
-- turns.lua - measures two systems in turns, since a host's speed varies.

local load = require("lib.load")

local turns = { ROUNDS = 3 }

--- Prints the medians of two lists of figures, and that of their ratios.
---@param title string
---@param own number[]
---@param other number[]
function turns.print_row(title, own, other)
  local ratios = {}
  for round = 1, #own do
    ratios[round] = own[round] / other[round]
  end
  print(("%-48s%10.1f%10.1f%7.2f (%.2f to %.2f)"):format(title,
    load.percentile(own, 0.5), load.percentile(other, 0.5),
    load.percentile(ratios, 0.5), load.percentile(ratios, 0),
    load.percentile(ratios, 1)))
  io.flush()
end

--- Runs two measurements in turns, and prints their row.
---@param title string
---@param ours fun(): number
---@param theirs fun(): number
function turns.compare(title, ours, theirs)
  local own, other = {}, {}
  for round = 1, turns.ROUNDS do
    own[round], other[round] = ours(), theirs()
  end
  turns.print_row(title, own, other)
end

return turns
