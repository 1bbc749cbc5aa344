-- SPDX-License-Identifier: MIT
--
-- bugs.lua - generates docs/reference/bugs.md from the headers of spec/bugs.
--
-- scripts/mutants verifies that each check in a line "Caught:" really fails.

local impossible = require "spec.bugs.impossible"
local input = require "raft.internal.support.input"
local markdown = require "scripts.lib.reference.markdown"
local ordered = require "raft.ordered"
local patches = require "scripts.lib.patches.patches"
local sentences = require "scripts.lib.reference.sentences"
local simulator = require "scripts.lib.reference.pages.simulator"

local bugs = {}

local HEAD = [[
# Known bugs of Raft implementations

luaraft tests its checks with %d bugs. Implementations of Raft have had most of
them, and the others are *deliberate* mistakes in the parts that only luaraft
has. Each is a patch in `spec/bugs`:

    luaraft bugs                        # what each does, and where it was seen
    luaraft bugs show commit_old_term   # its patch, and what catches it

Among the sources, `#` precedes the number of a project's issue or pull request,
and `@` precedes a commit. "Paper" is the Raft paper, and "Diss." is Ongaro's
dissertation.

[A special build](../internals/contributing.md#a-build-with-known-bugs) has all
of these bugs, and `--bug NAME` [switches one on](../learning.md#break-it).]]

local CAUGHT = [[
## What catches them

A patch's line `Caught:` names an [invariant](simulator-options.md#invariants).
`scripts/mutants` runs random simulations with each bug, and fails unless one of
them violates that invariant, although other seeds may violate another first.
No [profile](simulator-options.md#profiles) of these runs was written for a
particular bug. If the random runs do not reach a bug, the line names the spec
that does.]]

local IMPOSSIBLE = [[
## Bugs that are impossible here

These known bugs have no patch, because luaraft's design rules them out.]]

local function check_caught(patch, invariants)
  local caught = assert(patch.caught, patch.path .. ": expected a line Caught:")
  if not invariants[caught] then
    local spec = input.read(caught) or ""
    assert(spec:find("%f[%w_]" .. patch.name .. "%f[^%w_]"), patch.path
      .. ": expected an invariant or a spec with this bug, got " .. caught)
  end
end

---@param list table[]? of patches; default: those in spec/bugs
---@return table<string, string> texts by path
function bugs.pages(list)
  list = list or patches.list "."
  local groups, invariants = {}, simulator.violations()
  for _, patch in ipairs(list) do
    check_caught(patch, invariants)
    local group = patch.path:match "^spec/bugs/([^/]+)"
    groups[group] = groups[group] or {}
    table.insert(groups[group], "`" .. patch.name .. "`")
  end
  local subjects = {}
  for group, names in ordered.pairs(groups) do
    subjects[#subjects + 1] = { group, table.concat(names, ", ") }
  end
  local parts = { HEAD:format(#list),
    markdown.table({ "subject", "bugs" }, subjects), CAUGHT }
  local rows = {}
  for _, bug in ordered.pairs(impossible) do
    rows[#rows + 1] = { sentences.of(bug.does), bug.seen,
      sentences.of(bug.reason) }
  end
  parts[#parts + 1] = IMPOSSIBLE
  parts[#parts + 1] = markdown.table({ "bug", "seen in", "why not here" }, rows)
  return { ["docs/reference/bugs.md"] = table.concat(parts, "\n\n") }
end

return bugs
