-- SPDX-License-Identifier: MIT
--
-- statements.lua - finds the statements of a file that a test should run, and
-- how often each one has run. Versions of Lua disagree on which lines have
-- code, so a hit on any line of a statement counts for its first line.

local set_of = require("raft.internal.support.list").set_of

local statements = {}

local NO_CODE = set_of "; :: break do repeat"
local LOOPS = set_of "for while repeat ::"
local BEGINS_BRANCH = set_of "then else do"
local CLOSES_LOOPS = _VERSION >= "Lua 5.4"

-- Returns whether some Lua may compile a statement to nothing of its own.
local function may_vanish(tokens, span)
  local first, second = tokens[span.first], tokens[span.first + 1]
  if first.kind == "local" and second.kind ~= "function" then
    local at = span.first + 2
    while tokens[at].kind == "," do
      at = at + 2
    end
    return tokens[at].kind ~= "=" or tokens[span.last].source == "nil"
  elseif first.kind == "name" and (second.kind == "=" or second.kind == ",")
  then -- Lua joins neighbouring assignments of nil
    return tokens[span.last].source == "nil" and span.block.first < span.first
  elseif first.text == "goto" or first.text == "global" then
    return true
  end
  return NO_CODE[first.kind]
end

-- bindings/machine/call/lines.h explains the four places of a line.
local function place_of(tokens, within, line, hits)
  local place = 4 * line
  if not within then -- raft.atomic wraps a file in a function at line 1
    return hits[place] and place or place + 1
  end
  return place + (line == within.line and 1 or 0)
    + (line == tokens[within.last].line and 2 or 0)
end

-- Returns whether a function hits a line even if it skips the statement there.
-- That is so for an inner block on the line of the function's 'end'.
local function is_hit_anyway(tokens, span, line)
  local within = span.within
  return within and span.block and line > within.line
    and line == tokens[within.last].line
    and tokens[span.block.first - 1].kind ~= ")"
end

-- Returns nil if the hits do not tell whether the statement has run.
local function count_of(tokens, span, hits)
  local last = tokens[span.last]
  local _, breaks = (last.source or ""):gsub("\n", "") -- of a long string
  for line = tokens[span.first].line, last.line + breaks do
    local count = hits[place_of(tokens, span.within, line, hits)]
    if count and count > 0 and is_hit_anyway(tokens, span, line) then
      return span.is_call and (hits[-line] or 0) or nil
    elseif count then
      return count
    end
  end
  return 0
end

-- Returns how often a loop has ended, if the line after it shows that.
local function exits_of(tokens, loop, after, hits)
  local at, within = loop.last + 1, loop.within
  if within and within.last == at then
    after = { first = at, last = at, within = within }
  elseif not after or LOOPS[tokens[at].kind] or may_vanish(tokens, after)
     or tokens[after.last].line > tokens[at].line
     or tokens[after.last + 1].line == tokens[at].line then
    return 0
  end
  for inner = loop.first, at do
    if tokens[inner].line == tokens[loop.last].line
       and (inner == loop.first or inner == at or tokens[inner].kind == "break")
    then
      return 0 -- leaving the loop is no hit of its own
    end
  end
  return count_of(tokens, after, hits) or 0
end

-- From Lua 5.4 on, leaving a generic 'for' hits the line of its 'end'. Returns
-- the hits without those, because that line may hold a statement of the body.
local function without_exits(syntax, hits)
  local tokens, span_at = syntax.tokens, {}
  local rest = setmetatable({}, { __index = hits })
  for _, span in ipairs(syntax.spans) do
    span_at[span.first] = span
  end
  for _, span in ipairs(syntax.spans) do
    if tokens[span.first].kind == "for" and tokens[span.first + 2].kind ~= "="
       and tokens[span.last + 1].kind ~= "elseif" then
      local place = place_of(tokens, span.within, tokens[span.last].line, hits)
      local exits = exits_of(tokens, span, span_at[span.last + 1], hits)
      if hits[place] and hits[place] >= exits then
        rest[place] = hits[place] - exits
      end
    end
  end
  return rest
end

-- Returns the statements that define invariants.
local function invariants_of(syntax)
  local tokens, invariants, named = syntax.tokens, {}, {}
  for _, span in ipairs(syntax.spans) do
    local third = tokens[math.min(span.first + 2, span.last)]
    if third.text == "invariant" or tokens[span.first].text == "invariant" then
      invariants[named[tokens[span.last - 1].text] or span] = true
    elseif tokens[span.first + 1].kind == "function" then
      named[third.text or ""] = span
    end
  end
  return invariants
end

-- Returns the blocks in which an invariant fails. No passing test runs them.
-- If the block is a whole function, only its last statement is returned.
local function failing_blocks(syntax)
  local tokens, invariants, blocks = syntax.tokens, invariants_of(syntax), {}
  local invariant_ends = 0
  for _, span in ipairs(syntax.spans) do
    local word, value = tokens[span.first].text, tokens[span.first + 1].source
    if invariants[span] then
      invariant_ends = span.last
    elseif span.first < invariant_ends and (word == "error"
       or word == "return" and (value == "false" or value == "nil")) then
      local is_last = span.within and span.within.last == span.last + 1
      blocks[is_last and span or span.block] = true
    end
  end
  return blocks
end

-- Returns whether a statement is on the line of its condition or loop.
local function shares_line(tokens, span)
  local before = tokens[span.first - 2]
  return before ~= nil and BEGINS_BRANCH[tokens[span.first - 1].kind]
    and before.line == tokens[span.first].line
end

--- Sets 'count' and 'is_unmeasured' in those of syntax.spans that a test should
--- run.
---@param syntax raft.syntax.Syntax
---@param hits table<integer, integer> by place
function statements.count(syntax, hits)
  local failing, skipped_to = failing_blocks(syntax), 0
  if CLOSES_LOOPS then
    hits = without_exits(syntax, hits)
  end
  for _, span in ipairs(syntax.spans) do
    local count = count_of(syntax.tokens, span, hits)
    if (failing[span.block] or failing[span]) and count == 0 then
      skipped_to = math.max(skipped_to, span.last)
    elseif span.first > skipped_to and not may_vanish(syntax.tokens, span) then
      span.count = count
      span.is_unmeasured = not failing[span.block]
        and shares_line(syntax.tokens, span)
    end
  end
end

--- Sets the hits of a line to 0. count_of then looks at no later line.
---@param hits table<integer, integer> by place
---@param line integer
function statements.discount(hits, line)
  for place = 4 * line, 4 * line + 3 do
    hits[place] = hits[place] and 0
  end
end

return statements
