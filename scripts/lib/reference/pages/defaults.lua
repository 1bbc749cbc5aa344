-- SPDX-License-Identifier: MIT
--
-- defaults.lua - generates docs/reference/defaults.md.

local doubts = require "raft.check.doubts"
local input = require "raft.support.input"
local markdown = require "scripts.lib.reference.markdown"

local page = {}

local HEAD = [[
# Defaults of tests, and inconclusive runs

Write `defaults = "1.9"` in each new scenario, or give `--defaults 1.9` to
`luaraft sim` or `luaraft chaos`. The test then has the rules and doubts of this
page, and later releases add none to it. A saved failure keeps the defaults of
its run: neither the flag nor the file that `of` names changes them.

A test with earlier defaults, or with none, has
[fewer rules](older-releases.md#earlier-defaults).

For a machine, `service.new { defaults = "1.9" }` or
`require "raft.defaults_1_9"` means [rollback](atomic.md),
[a limit on strings](atomic.md#long-strings) and semantics 8 of the sandbox, in
later releases too.

## Rules

- Simulated members have the [settings](simulation.md#settings) of a new
  cluster, unless you choose others.
- A slow leader hands over, also among real members.]]

local INCONCLUSIVE = "scripts/lib/reference/texts/inconclusive.md"

---@return table<string, string> texts by path
function page.pages()
  local rules, rows = { HEAD }, {}
  for _, row in ipairs(doubts.ROWS) do
    table.insert(rows, { "`" .. row[1] .. "`", row[2] })
  end
  return { ["docs/reference/defaults.md"] = table.concat(rules, "\n") .. "\n\n"
    .. assert(input.read(INCONCLUSIVE)) .. "\n"
    .. markdown.table({ "doubt", "meaning" }, rows) }
end

return page
