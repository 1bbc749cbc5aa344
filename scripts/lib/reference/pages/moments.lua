-- SPDX-License-Identifier: MIT
--
-- moments.lua - generates docs/reference/moments.md.

local input = require "raft.internal.support.input"
local markdown = require "scripts.lib.reference.markdown"
local moments = require "raft.internal.harness.scenario.cluster.moments"

local page = {}

local TEXT = "scripts/lib/reference/texts/moments.md"

---@return table<string, string> texts by path
function page.pages()
  local rows = {}
  for at, row in ipairs(moments.ROWS) do
    rows[at] = { "`" .. row.name .. "`", row.text, "`" .. row.kind .. "`" }
  end
  return { ["docs/reference/moments.md"] = assert(input.read(TEXT)) .. "\n"
    .. markdown.table({ "moment", "meaning", "record" }, rows) }
end

return page
