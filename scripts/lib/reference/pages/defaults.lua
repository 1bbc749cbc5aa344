-- SPDX-License-Identifier: MIT
--
-- defaults.lua - generates docs/reference/defaults.md.

local defaults = require "raft.support.defaults"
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
  local rules, doubts = { HEAD }, {}
  for _, row in ipairs(defaults.ROWS) do
    if row.doubt then
      table.insert(doubts, { "`" .. row.doubt .. "`", row.text })
    elseif row.rule ~= "settings" then -- HEAD has the newest of these
      table.insert(rules, "- " .. row.text)
    end
  end
  return { ["docs/reference/defaults.md"] = table.concat(rules, "\n") .. "\n\n"
    .. assert(input.read(INCONCLUSIVE)) .. "\n"
    .. markdown.table({ "doubt", "meaning" }, doubts) }
end

return page
