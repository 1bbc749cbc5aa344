-- SPDX-License-Identifier: MIT
--
-- defaults.lua - generates docs/reference/defaults.md.

local defaults = require "raft.support.defaults"
local markdown = require "scripts.lib.reference.markdown"

local page = {}

local HEAD = [[
# Defaults of tests

Write `defaults = "1.8"` in each new scenario, or give `--defaults 1.8` to
`luaraft sim` or `luaraft chaos`. The test then has the rules below, and later
releases add none to it. A saved failure keeps the defaults of its run: neither
the flag nor the file that `of` names changes them.]]

local DOUBTS = [[
## Doubts

A doubt is a reason why a pass may mean nothing. With `defaults`, it makes the
test inconclusive, and the exit code is 3. Without, most doubts are only
remarks. In the simulator, one seed may prove what another has left in doubt.
If a doubt is intended, name it in the scenario: `accept = { "no_read" }`.]]

local STRIKES = [[
## Faults that wait for a line

With any defaults, [a fault at a log line](nemeses.md#faults-at-a-log-line)
makes a run inconclusive in these cases:

- The line never comes.
- The run ends before the fault's turn.
- The run has fewer than `strikes` strikes within `duration`.]]

---@return table<string, string> texts by path
function page.pages()
  local rules, doubts = {}, {}
  for _, row in ipairs(defaults.ROWS) do
    if row.doubt then
      table.insert(doubts, { "`" .. row.doubt .. "`", row.since, row.text })
    else
      table.insert(rules, { row.since, row.text })
    end
  end
  return { ["docs/reference/defaults.md"] = table.concat({ HEAD,
    markdown.table({ "since", "rule" }, rules), DOUBTS,
    markdown.table({ "doubt", "since", "meaning" }, doubts),
    STRIKES }, "\n\n") }
end

return page
