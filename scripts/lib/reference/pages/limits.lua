-- SPDX-License-Identifier: MIT
--
-- limits.lua - generates the page of a member's limits: texts/limits.md, with
-- the defaults of core/base/limit.h and the ranges that raft.node accepts.

local bounds = require "raft.internal.member.node.limits"
local core = require "raft.core"
local input = require "raft.internal.support.input"
local number = require "raft.internal.support.number"
local quantity = require "raft.internal.support.quantity"
local sections = require "scripts.lib.reference.sections"

local limits = {}

local WRITERS = { size = quantity.size_text, whole = number.text,
  duration = quantity.duration_text }

-- Values appear as a user would write them.
local function facts_of(limit)
  local range = bounds.range(limit)
  local function text(value)
    if value == 0 then
      return "0"
    end
    return WRITERS[range[1]](value)
  end
  return ("Default: `%s`. Range: `%s` to `%s`."):format(text(limit.value),
    text(range.min), text(range.max))
end

---@return table<string, string>
function limits.pages()
  local facts = {}
  for _, limit in ipairs(core.limits) do
    facts[bounds.public_name(limit)] = facts_of(limit)
  end
  local text = assert(input.read "scripts/lib/reference/texts/limits.md")
  return { ["docs/reference/member-limits.md"] = sections.fill(text, facts) }
end

return limits
