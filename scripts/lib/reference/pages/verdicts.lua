-- SPDX-License-Identifier: MIT
--
-- verdicts.lua - generates docs/reference/verdicts.md from the stages that
-- decide a verdict.

local input = require "raft.internal.support.input"
local markdown = require "scripts.lib.reference.markdown"
local stages = require "raft.internal.harness.scenario.verdict.stages"

local page = {}

local TEXT = "scripts/lib/reference/texts/verdicts.md"

local function table_of(list)
  local rows = {}
  for _, stage in ipairs(list) do
    for _, code in ipairs(stage.codes) do
      table.insert(rows, {
        code[1] == stages.ANY and "the check's name" or "`" .. code[1] .. "`",
        code[2], code[3] })
    end
  end
  return markdown.table({ "finding", "kind", "meaning" }, rows)
end

---@return table<string, string> texts by path
function page.pages()
  local tables = { OF_RUN = table_of(stages.OF_RUN),
    OF_SEEDS = table_of(stages.OF_SEEDS) }
  return { ["docs/reference/verdicts.md"] =
    (assert(input.read(TEXT)):gsub("@([%u_]+)@", tables)) }
end

return page
