-- SPDX-License-Identifier: MIT
--
-- mutants_page.lua - writes docs/bugs.md from the output of scripts/mutants.

local ordered = require "raft.ordered"

local page = {}

local HEAD = [[
# Known bugs of Raft implementations

luaraft tests its checks with bugs that implementations of Raft have had, and
with *deliberate* mistakes in the parts that only luaraft has. Each is a patch
in `spec/bugs`:

    luaraft bugs                        # what each does, and where it was seen
    luaraft bugs show commit_old_term   # its patch

[A special build](contributing.md#a-build-with-known-bugs) has all of them, and
`--bug NAME` switches one on ([an example](learning.md#break-it)).

## What catches them

`scripts/mutants` runs random simulations with each bug until a
[check](simulator.md#invariants) fails; with `--page docs/bugs.md` it writes
this page. None of its [fault profiles](simulator.md) was written for a
particular bug. Bugs that these runs do not reach have a spec.

| check or spec | bugs |
|---|---|
]]

local MIDDLE = [[

## Bugs that are impossible here

Some known bugs have no patch, because these properties rule them out:

]]

local ROW = "^%s*%S+  (%S+)%s+(%S+)%s+%d+%s+[%d.]+%s+%S+%s+%S+"

-- Parses one line of the output of scripts/mutants.
---@return string? bug
---@return string? found the check or spec that caught the bug; for a line about
--- an impossible bug, the reason why it is impossible
local function read(line)
  local bug, check = line:match(ROW)
  if bug then
    return bug, check
  end
  local only
  bug, only = line:match "^%s*%S+  (%S+)%s+caught by (.-)%s*$"
  if bug then
    return bug, (only:gsub(" only$", ""))
  end
  return nil, line:match "impossible by design: (.-)%s*$"
end

--- Writes the Markdown page that lists each check and the bugs that it caught.
---@param path string
---@param lines string[] the output of scripts/mutants
function page.write(path, lines)
  local caught, reasons, seen = {}, {}, {}
  for _, line in ipairs(lines) do
    local bug, found = read(line)
    if bug then
      caught[found] = caught[found] or {}
      caught[found][bug] = true -- a patch may stand for several known bugs
    elseif found and not seen[found] then
      seen[found], reasons[#reasons + 1] = true, found
    end
  end
  local file = assert(io.open(path, "w"))
  file:write(HEAD)
  for check, bugs in ordered.pairs(caught) do
    file:write(("| `%s` | `%s` |\n"):format(check,
      table.concat(ordered.keys(bugs), "`, `")))
  end
  file:write(MIDDLE)
  for _, reason in ipairs(reasons) do
    file:write("- ", reason, "\n")
  end
  file:close()
end

return page
