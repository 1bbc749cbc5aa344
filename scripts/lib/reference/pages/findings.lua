-- SPDX-License-Identifier: MIT
--
-- findings.lua - generates docs/reference/findings.md from what the trial of an
-- upgrade can find.

local findings = require "raft.internal.member.upgrade.checks.findings"
local input = require "raft.internal.support.input"
local markdown = require "scripts.lib.reference.markdown"

local page = {}

local TEXT = "scripts/lib/reference/texts/findings.md"

local function refusals()
  local rows = {}
  for at, row in ipairs(findings.REFUSALS) do
    local flag = findings.flag_of(row)
    rows[at] = {
      ("`%s%s`"):format(row.kind, row.subject and ":" .. row.subject or ""),
      row.meaning .. (flag and (" `%s` accepts it."):format(flag) or "") }
  end
  return markdown.table({ "name", "meaning" }, rows)
end

local function notices()
  local rows = {}
  for at, row in ipairs(findings.NOTICES) do
    rows[at] = { row.meaning, row.is_warning and "warning" or "remark" }
  end
  return markdown.table({ "finding", "shown as" }, rows)
end

---@return table<string, string> texts by path
function page.pages()
  return { ["docs/reference/findings.md"] = (assert(input.read(TEXT)):gsub(
    "@([%u_]+)@", { REFUSALS = refusals(), NOTICES = notices() })) }
end

return page
