-- SPDX-License-Identifier: MIT
--
-- rewrite.lua - puts a write barrier and a count of steps into Lua source. Each
-- token stays on its line. With B for the barrier:
--
--   while c do      while c do B();       also for, repeat, goto and functions
--   a.b[f()] = v    do local t,k,x=a.b,f(),v; B(t,k,"field 'b'") t[k]=x end
--   upvalue = v     do local x=v; B("upvalue",upvalue) upvalue=x end
--   s = s .. v      do local x=s .. v; B(x) s=x end
--
-- Lua itself still does each write, so metamethods and their errors are as
-- before. bindings/machine/atomic/barrier.c has B. Where B is called belongs to
-- the revision of the sandbox, since it decides which commands fail.

local parser = require "raft.machine.syntax.parser"

local rewrite = {}

local find, format, sub = string.find, string.format, string.sub
local concat, insert = table.concat, table.insert

local HAS_ENV = _VERSION ~= "Lua 5.1" -- globals are fields of _ENV
local IS_LUAJIT = rawget(_G, "jit") ~= nil

---@class raft.atomic.Draft
---@field tokens raft.machine.Token[]
---@field texts string[] what stands in the place of each token
---@field barrier string its name, which also begins all other new names
---@field globals string the name of their table

--- The parts of one rewritten assignment.
---@class raft.atomic.Assignment
---@field locals string[] for what is evaluated first
---@field calls string[] of the barrier
---@field targets string[]
---@field is_single boolean there is one target

-- Returns a name that is no part of the source, and so cannot meet the user's.
local function unused_name(source)
  local longest = 0
  for digits in string.gmatch(source, "_atomic(0*)") do
    longest = math.max(longest, #digits + 1)
  end
  return "_atomic" .. string.rep("0", longest)
end

local function prepend(draft, at, text)
  draft.texts[at] = " " .. text .. " " .. draft.texts[at]
end

local function append(draft, at, text)
  draft.texts[at] = draft.texts[at] .. " " .. text .. " "
end

-- Removes tokens, and returns their text.
local function take(draft, first, last)
  local text = concat(draft.texts, "", first, last)
  for at = first, last do
    draft.texts[at] = " "
  end
  return text
end

local function contains(draft, first, last, kind)
  for at = first, last do
    if draft.tokens[at].kind == kind then
      return true
    end
  end
  return false
end

-- ---- calls of the barrier ---------------------------------------------------

-- Returns how Lua's errors name the table of an index, as Lua text.
local function table_name(draft, target)
  local base = target.base
  if base.last ~= target.opens - 1 then
    return "nil" -- a call, or something in parentheses
  end
  local name = base.name or string.match(
    concat(draft.texts, "", base.opens, base.last), "^%[[\"']([%w_]+).%]$")
  if IS_LUAJIT and not name then
    return "nil"
  end
  return format("\"%s '%s'\"", base.scope or "field", name or "?")
end

local function note_field(draft, table_text, key, name)
  return format("%s(%s,%s,%s)", draft.barrier, table_text, key, name)
end

local function note_variable(draft, target)
  local name = target.name
  if target.scope == "local" then
    return ""
  elseif target.scope == "upvalue" or HAS_ENV and name == "_ENV" then
    return format('%s("%s",%s)', draft.barrier, name, name)
  end
  return note_field(draft, draft.globals, '"' .. name .. '"', "nil")
end

-- ---- assignments ------------------------------------------------------------

local function new_local(draft, parts)
  insert(parts.locals, format("%s_%d", draft.barrier, #parts.locals))
  return parts.locals[#parts.locals]
end

-- Returns the text that stands for a table or a key in the write. Lua reads a
-- local variable only then. Among several targets, a metamethod of one could
-- change that variable after the barrier has seen it.
local function operand(draft, parts, node, first, last)
  local literal = draft.tokens[first].source
  if first == last and (literal and not find(literal, "[\r\n]")
                        or parts.is_single and node.scope == "local") then
    return take(draft, first, last)
  end
  append(draft, last, ",")
  return new_local(draft, parts)
end

-- Lua assigns from right to left, so the last target's error comes first.
---@param parts raft.atomic.Assignment
local function add_target(draft, parts, target)
  if target.kind == "name" then
    insert(parts.calls, 1, note_variable(draft, target))
    insert(parts.targets, take(draft, target.first, target.last))
    return
  end
  local opens, name = target.opens, table_name(draft, target)
  local base = operand(draft, parts, target.base, target.first, opens - 1)
  local key
  if target.key then
    key = operand(draft, parts, target.key, opens + 1, target.last - 1)
  else
    key = '"' .. target.name .. '"'
  end
  take(draft, opens, opens)
  take(draft, target.last, target.last)
  insert(parts.calls, 1, note_field(draft, base, key, name))
  insert(parts.targets, format("%s[ %s]", base, key))
end

local function has_only_locals(write)
  for _, target in ipairs(write.targets) do
    if target.scope ~= "local" then
      return false
    end
  end
  return true
end

local REWRITERS = {}

-- A value that may grow with each round of a loop is counted too. Otherwise the
-- memory or the time would run out before the steps do.
function REWRITERS.assignment(draft, write)
  local equals = write.targets[#write.targets].last + 1
  local is_local = has_only_locals(write)
  local may_grow = contains(draft, equals, write.last, "..")
    or is_local and contains(draft, equals, write.last, "{")
  if is_local and not may_grow then
    return
  end
  local parts = { locals = {}, calls = {}, targets = {},
    is_single = #write.targets == 1 }
  local values = {}
  for _, target in ipairs(write.targets) do
    add_target(draft, parts, target)
    take(draft, target.last + 1, target.last + 1) -- a comma, or =
  end
  for i = 1, #write.targets do
    values[i] = new_local(draft, parts)
    if may_grow then
      insert(parts.calls, format("%s(%s)", draft.barrier, values[i]))
    end
  end
  prepend(draft, write.first, "do local " .. concat(parts.locals, ",") .. "=")
  append(draft, write.last, format(";%s %s=%s end", concat(parts.calls),
    concat(parts.targets, ","), concat(values, ",")))
end

function REWRITERS.global(draft, write)
  for _, target in ipairs(write.targets) do
    prepend(draft, write.first, note_variable(draft, target))
  end
end

REWRITERS["function"] = function(draft, write)
  local target = write.targets[1]
  if target.kind == "name" then
    prepend(draft, write.first, note_variable(draft, target))
    return
  end
  local base = draft.barrier .. "_0"
  local note = note_field(draft, base, '"' .. target.name .. '"',
    table_name(draft, target))
  prepend(draft, write.first, format("do local %s=%s %s", base,
    take(draft, target.first, target.opens - 1), note))
  draft.texts[target.first] = base
  append(draft, write.last, "end")
end

-- ---- files ------------------------------------------------------------------

local function join(draft, source)
  local pieces, at = {}, 1
  for i, token in ipairs(draft.tokens) do
    pieces[i] = sub(source, at, token.first - 1) .. draft.texts[i]
    at = token.last + 1
  end
  return concat(pieces)
end

--- Returns the source of a chunk that takes the barrier and the table of the
--- globals, and returns the function that 'source' compiles to.
---@param source string it must compile
---@return string
function rewrite.source(source)
  local syntax, barrier = parser.parse(source), unused_name(source)
  ---@type raft.atomic.Draft
  local draft = { tokens = syntax.tokens, texts = {}, barrier = barrier,
    globals = HAS_ENV and "_ENV" or barrier .. "_globals" }
  local step = barrier .. "();"
  for i, token in ipairs(draft.tokens) do
    draft.texts[i] = sub(source, token.first, token.last)
  end
  for _, at in ipairs(syntax.bodies) do
    append(draft, at, step)
  end
  for _, at in ipairs(syntax.jumps) do
    prepend(draft, at, step)
  end
  for _, write in ipairs(syntax.writes) do
    REWRITERS[write.kind](draft, write)
  end
  -- Lua 5.1 gives a function the table 'arg' unless that function uses '...'.
  return format("local %s,%s=... return function(...) do local _=... end %s",
    barrier, draft.globals, step) .. join(draft, source) .. "\nend"
end

return rewrite
