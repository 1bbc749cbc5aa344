-- SPDX-License-Identifier: MIT
--
-- declarations.lua - compares the handlers of two versions of a service, and
-- finds what may break a client that was written for the old version.
--
-- Calls give their arguments by position, so a renamed parameter breaks none.
-- A new field in an answer breaks no client either.

local background = require "raft.internal.member.upgrade.checks.background"
local bare = require "raft.machine.bare"
local check = require "raft.arguments.check"
local json = require "raft.internal.support.json"
local printable = require "raft.internal.support.printable"
local shorten = require "raft.internal.support.shorten"
local version = require "raft.internal.member.upgrade.version"
local widening = require "raft.records.widening"

local declarations = {}

---@class raft.upgrade.Incompatible
---@field kind string "removed", "reordered", "required", "narrower", "answer",
--- "default" or "indexing"
---@field noun "command"|"query"|"index" what the handler serves
---@field handler string the handler's name, or COLLECTION.INDEX
---@field text string what has changed

---@alias raft.upgrade.AddFinding fun(kind: string, format: string, ...: any)

-- ---- types ------------------------------------------------------------------

-- Returns a type without what compare_types checks itself.
local function outline(schema)
  return { kind = schema.kind, expected = schema.expected, min = schema.min,
    max = schema.max, pattern = schema.pattern, choices = schema.choices,
    item = schema.item and { kind = "any" }, fields = {}, names = {} }
end

-- Of the types that hold microseconds, only a duration accepts "30s". An
-- optional parameter takes null for nothing, which loses a meaning only if the
-- client could also send nothing.
local function accepts(receiver, sender, is_answer)
  local takes_null = receiver.is_nullable or not is_answer
    and receiver.is_optional and receiver.default == nil
    and not sender.is_optional
  if sender.is_nullable and not takes_null then
    return false
  elseif sender.kind == "duration" and receiver.kind == "number"
     and not is_answer then
    return false
  end
  return widening.keeps_records({ outline(sender) }, { outline(receiver) })
end

---@class raft.upgrade.Comparison
---@field add raft.upgrade.AddFinding
---@field is_answer boolean? the new code sends the value, and a client gets it

local compare_types

-- Returns whether a value has all that an older one had. Only an object may
-- gain fields, which no old client knows.
---@param schema raft.arguments.Type? the old value's type
local function keeps(schema, old, new)
  if not (schema and (schema.fields or schema.item)) or type(old) ~= "table"
     or type(new) ~= "table" then
    return json.encode(old) == json.encode(new)
  end
  for key, value in pairs(old) do
    if not keeps(schema.item or schema.fields[key], value, new[key]) then
      return false
    end
  end
  for key in pairs(new) do
    if old[key] == nil and (schema.item or schema.fields[key]) then
      return false
    end
  end
  return true
end

local function default_text(schema)
  if schema.default == nil then
    return "no default"
  end
  return "the default " .. shorten.keep_first(json.encode(schema.default), 100)
end

-- Compares what a handler gets for a missing value, so "1min" equals "60s".
local function compare_defaults(add, path, old, new)
  if old.default ~= nil and (new.default == nil
     or not keeps(old, check.value(old, nil), (check.value(new, nil)))) then
    add("default", "%s had %s, and now has %s", path, default_text(old),
      default_text(new))
  end
end

-- args.any fills in none of the defaults within the type that it replaces.
local function lose_defaults(add, path, old)
  if old.item then
    lose_defaults(add, path .. "[]", old.item)
  end
  for _, name in ipairs(old.names or {}) do
    compare_defaults(add, path .. "." .. name, old.fields[name], {})
    lose_defaults(add, path .. "." .. name, old.fields[name])
  end
end

-- Compares a parameter, a field or an answer. Either type may be missing.
---@param how raft.upgrade.Comparison
---@param path string
---@param old raft.arguments.Type?
---@param new raft.arguments.Type?
local function compare_slots(how, path, old, new)
  local was_required = old and not old.is_optional
  local is_required = new and not new.is_optional
  if old and not new then
    how.add(how.is_answer and "answer" or "removed", "%s is removed", path)
  elseif how.is_answer and was_required and not is_required then
    how.add("answer", "%s may now be missing", path)
  elseif not how.is_answer and is_required and not was_required then
    how.add("required", "%s is %s required", path, old and "now" or "new and")
  elseif not how.is_answer and old and new then
    compare_defaults(how.add, path, old, new)
  end
  if old and new then
    compare_types(how, path, old, new)
  end
end

function compare_types(how, path, old, new)
  local sender, receiver = old, new
  if how.is_answer then
    sender, receiver = new, old
  end
  if not accepts(receiver, sender, how.is_answer) then
    how.add(how.is_answer and "answer" or "narrower",
      "%s was %s, and is now %s", path, old.expected, new.expected)
  end
  if new.kind == "any" and not how.is_answer then
    return lose_defaults(how.add, path, old)
  elseif old.kind ~= new.kind then
    return
  elseif old.key then
    compare_types(how, "a key of " .. path, old.key, new.key)
  end
  if old.item then
    compare_types(how, path .. "[]", old.item, new.item)
  end
  for _, name in ipairs(old.names or {}) do
    compare_slots(how, path .. "." .. name, old.fields[name], new.fields[name])
  end
  for _, name in ipairs(new.names or {}) do
    if not old.fields[name] then
      compare_slots(how, path .. "." .. name, nil, new.fields[name])
    end
  end
end

-- ---- handlers ---------------------------------------------------------------

-- Adds a finding if a name has another position, and returns whether so.
local function compare_order(add, old, new)
  for i, name in ipairs(old) do
    for j, other in ipairs(new) do
      if name == other and name ~= "_" and new[i] ~= name and old[j] ~= name
      then
        add("reordered", "the parameters (%s) become (%s)",
          table.concat(old, ", "), table.concat(new, ", "))
        return true
      end
    end
  end
  return false
end

---@param add raft.upgrade.AddFinding
---@param old raft.machine.Handler
---@param new raft.machine.Handler
local function compare_handlers(add, old, new)
  local are_declared = old.types and new.types
  local is_reordered = are_declared
    and compare_order(add, old.parameters, new.parameters)
    or compare_order(add, old.written or old.parameters,
      new.written or new.parameters)
  if are_declared and not is_reordered then
    for i = 1, math.max(#old.types, #new.types) do
      compare_slots({ add = add }, new.parameters[i] or old.parameters[i],
        old.types[i], new.types[i])
    end
  elseif new.types and not old.types then
    add("narrower", "it took any arguments, and now has a declaration")
  elseif old.types and not new.types then
    for i, wanted in ipairs(old.types) do
      compare_defaults(add, old.parameters[i], wanted, {})
      lose_defaults(add, old.parameters[i], wanted)
    end
  end
  if old.answer and new.answer then
    compare_slots({ add = add, is_answer = true }, "answer", old.answer,
      new.answer)
  elseif old.answer then
    add("answer", "its answer is no longer declared")
  end
end

-- Without the sandbox, the log lacks the code.
---@param code string
---@return raft.machine.Description?
local function describe(code)
  local decoded = version.decode(code)
  if not decoded.sandbox or not decoded.sources["raft.service"] then
    return nil
  end
  return (bare.read({ commands = true }, { code = code }, bare.describe))
end

--- Lists the changes that may break a client of the old version.
---@param codes { old: string, new: string }
---@return raft.upgrade.Incompatible[]? findings nil: one of the versions is not
--- a service in the sandbox
function declarations.compare(codes)
  local old, new, findings = describe(codes.old), describe(codes.new), {}
  if not old or not new then
    return nil
  end
  for _, noun in ipairs { "command", "query" } do
    local by_name = {}
    for _, handler in ipairs(new[noun]) do
      by_name[handler.name] = handler
    end
    for _, handler in ipairs(old[noun]) do
      local name = handler.name
      local function add(kind, format, ...)
        findings[#findings + 1] = { kind = kind, noun = noun,
          handler = name, text = format:format(...) }
      end
      if by_name[name] then
        compare_handlers(add, handler, by_name[name])
      elseif new.closed and new.closed[name] == noun then
        add("removed", "callers.allow lets nobody call it")
      else
        add("removed", "it is removed")
      end
    end
  end
  return findings
end

--- Adds a finding for each index that answers now, and would refuse.
---@param report raft.upgrade.Report
---@param answering table a result of census.answering_indexes
function declarations.add_indexes(report, answering)
  for _, job in ipairs(report.incompatible and report.tasks or {}) do
    for _, name in ipairs(job.indexes or {}) do
      if answering[job.collection] and answering[job.collection][name] then
        table.insert(report.incompatible, { kind = "indexing", noun = "index",
          handler = job.collection .. "." .. name,
          text = ("it answers now, and would refuse %s. Build it under a new"
            .. " name first"):format(background.duration_text(job)) })
      end
    end
  end
end

--- Returns the lines of a dry run.
---@param findings raft.upgrade.Incompatible[]?
---@return string
function declarations.text(findings)
  local lines = {}
  for i, one in ipairs(findings or {}) do
    lines[i] = printable.line(("incompatible: %s %s: %s"):format(one.noun,
      one.handler, one.text)) .. "\n"
  end
  return table.concat(lines)
end

--- Returns why the flag --compatible fails a dry run, if it does.
---@param findings raft.upgrade.Incompatible[]?
---@return string? reason
function declarations.failure(findings)
  if not findings then
    return "--compatible needs two versions that are services in the sandbox"
  elseif findings[1] then
    return ("incompatible changes: %d"):format(#findings)
  end
  return nil
end

return declarations
