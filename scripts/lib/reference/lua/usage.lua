-- SPDX-License-Identifier: MIT
--
-- usage.lua - reads the examples of a page of the Lua API, from usage/PAGE.md.
--
-- Examples are not comments in the sources, because a cluster stores the source
-- of each library that its machine requires.
--
-- A file begins with the page's first example. Then it may have a heading
-- "## NAME" and one block of Lua for each function.
-- spec/real/manual/usage_spec.lua runs them.

local input = require "raft.internal.support.input"

local usage = {}

---@param page string its name, such as "records"
---@return { introduction: string, examples: table<string, string> }
function usage.read(page)
  local path = "scripts/lib/reference/usage/" .. page .. ".md"
  local introduction, rest = (assert(input.read(path)) .. "\n## ")
    :match "^(.-)\n(\n## .*)"
  local examples = {}
  rest = rest:gsub("\n## (%S+)\n```lua\n(.-\n)```\n", function (name, code)
    assert(not examples[name], path .. " has two examples of " .. name)
    examples[name] = code
    return ""
  end)
  assert(rest == "\n## ",
    path .. ": expected a heading and a block, got " .. rest)
  return { introduction = introduction, examples = examples }
end

return usage
