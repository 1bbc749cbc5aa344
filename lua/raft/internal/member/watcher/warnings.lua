-- SPDX-License-Identifier: MIT
--
-- warnings.lua - makes warnings of the notes that watched machines have taken
-- (watcher/checks.lua), in one run or in many.
--
-- A note is a warning, or has the kind "calls" and counts the calls of one
-- handler that ended in one way, or is a "suspect" (checks/variables.lua).
-- Notes are plain values, so that worker processes can send them as JSON. A
-- warning with 'is_guess' is only a remark, which fails no test.

local printable = require "raft.internal.support.printable"
local stderr = require "raft.internal.support.warnings"

local warnings = {}

---@class raft.Warning a likely mistake in a machine
---@field kind string the [kind of warning](docs/debugging.md#warnings)
---@field text string what is probably wrong
---@field file string? the machine's file, if it is known
---@field line integer? the line in that file
---@field count integer how many entries and queries have shown it
---@field call string? the first of those commands or queries, as Lua source
---@field index integer? the entry of that command
---@field seed integer? the seed of the run that has shown it
---@field traceback string? a traceback through the user's files
---@field advice string? what to do if the error is intended
---@field key string the same for the same warning in another run

local SHOWN_MAX = 50
local NO_WARNINGS = { calls = true, invariant = true, suspect = true,
  woken = true, -- checks/handlers.lua
  mute = true, asserted = true, -- checks/no_return.lua
  mistake = true, -- checks/errors.lua
  schema = true, written = true, -- checks/schemas.lua; see warnings.of_all
  undone = true, cut = true, runaway = true } -- these three: checks/undos.lua

-- A machine's texts may quote any bytes that a client has sent.
local function printable_copy(note)
  local copy = {}
  for name, value in pairs(note) do
    if type(value) == "string" then
      copy[name] = printable.line(value)
    else
      copy[name] = value
    end
  end
  return copy
end

--- Adds the notes of a run to those of earlier runs.
---@param all table[]
---@param notes table[]?
---@param combine (fun(a: integer, b: integer): integer)? counts; default: sum
---@return table[] all
function warnings.merge(all, notes, combine)
  local by_key = {}
  for _, note in ipairs(all) do
    by_key[note.key] = note
  end
  for _, note in ipairs(notes or {}) do
    local known = by_key[printable.line(note.key)]
    if not known then
      all[#all + 1] = printable_copy(note)
    elseif combine then
      known.count = combine(known.count, note.count)
    else
      known.count = known.count + note.count
    end
  end
  return all
end

--- Returns the warnings among some notes, in the order in which they came up.
---@param notes table[]
---@return raft.Warning[]
function warnings.of(notes)
  local list = {}
  for _, note in ipairs(notes) do
    if not NO_WARNINGS[note.kind] and not note.is_guess then
      local warning = printable_copy(note)
      warning.count = math.max(note.count, 1) -- 0: it is about a state
      warning.timer = nil
      list[#list + 1] = warning
    end
  end
  return list
end

--- Returns the remarks among some notes.
---@param notes table[]
---@return { place: string, text: string }[]
function warnings.remarks(notes)
  local list = {}
  for _, note in ipairs(notes) do
    if note.is_guess then
      local place = note.place
        or ("%s:%d"):format(note.file or "?", note.line or 0)
      list[#list + 1] = printable_copy { place = place, text = note.text }
    end
  end
  return list
end

--- Makes warnings of the suspects among the notes of a run in which members
--- have come to differ.
---@param notes table[]
function warnings.blame_suspects(notes)
  for _, note in ipairs(notes) do
    if note.kind == "suspect" then
      note.kind, note.key = "variable", "blamed " .. note.key
    elseif note.kind == "hole" and note.is_guess then
      note.is_guess, note.key = nil, "blamed " .. note.key
    end
  end
end

--- Returns the note about the first broken invariant, if there is one.
---@param notes table[]
---@return table?
function warnings.broken(notes)
  for _, note in ipairs(notes) do
    if note.kind == "invariant" then
      return printable_copy(note)
    end
  end
end

--- Describes a handler that raft.atomic has cut off after a long time, if any.
---@param notes table[]
---@return string?
function warnings.runaway(notes)
  for _, note in ipairs(notes) do
    if note.kind == "runaway" then
      local copy = printable_copy(note)
      copy.count = 0
      return warnings.headline(copy)
    end
  end
end

--- Counts the commands that have raised a Lua error, as opposed to a refusal.
---@param notes table[]
---@return integer
function warnings.count_raised(notes)
  local count = 0
  for _, note in ipairs(notes) do
    if note.noun == "command" and note.outcome == "raised" then
      count = count + note.count
    end
  end
  return count
end

-- ---- handlers that never succeed --------------------------------------------

-- Returns the user's handlers in the order of their lines, each with the sum of
-- its calls.
local function handlers_of(notes)
  local list, by_name = {}, {}
  for _, note in ipairs(notes) do
    if note.kind == "calls" and note.name and note.file
       and not note.file:find "^raft/" then
      local name = note.noun .. " " .. note.name
      local handler = by_name[name]
      if not handler then
        handler = { name = name, noun = note.noun, kind = note.name,
          file = note.file, line = note.line, count = 0, has = {} }
        list[#list + 1], by_name[name] = handler, handler
      end
      handler.count = handler.count + note.count
      handler.has[note.outcome] = true
      handler.closed_by = handler.closed_by or note.closed_by
      handler.is_recurring = handler.is_recurring or note.is_recurring
      if note.text
         and (not handler.failure or note.count > handler.failure.count) then
        handler.failure = note
      end
    end
  end
  table.sort(list, function(a, b)
    if a.file ~= b.file then
      return a.file < b.file
    elseif a.line ~= b.line then
      return a.line < b.line
    end
    return a.name < b.name
  end)
  return list
end

--- Returns how often each timer of the user's files has run.
---@param notes table[]
---@return table<string, integer> counts by kind
function warnings.timers_of(notes)
  local counts = {}
  for _, handler in ipairs(handlers_of(notes)) do
    if handler.noun == "timer" then
      counts[handler.kind] = handler.count
    end
  end
  return counts
end

local function why_not(handler)
  if handler.closed_by then
    return "callers.allow has no row for it; add one, with the rule false if"
      .. " no client shall call it"
  elseif handler.failure and handler.failure.count < handler.count then
    return handler.failure.text .. ", among other reasons"
  elseif handler.failure then
    return handler.failure.text
  elseif handler.count > 0 then
    return "it always had to wait"
  elseif handler.has.set or handler.has.gone then
    return ("it was never due; it was %s. If it lasts over an hour, read its"
      .. " duration with service.option(self, NAME), and shorten it with"
      .. " --machine-options"):format(handler.has.gone and "set and cancelled"
        or "set")
  elseif handler.noun == "timer" then
    return "it was never due; no command has left it set"
  end
  return "it was never called; add it to the generator, function S.commands"
end

-- Adds the first command, and the first query, that no handler has taken.
-- Queries are guessed at random for a service that has none of its own.
local function add_unknown(list, notes, handlers)
  local is_known = {}
  for _, handler in ipairs(handlers) do
    is_known[handler.noun] = true
  end
  for _, note in ipairs(notes) do
    if note.outcome == "refused" and not note.file and is_known[note.noun] then
      list[#list + 1] = { kind = "never_succeeded", count = note.count,
        key = "no handler " .. note.noun, call = note.call,
        text = ("the generator has made a %s that has no handler; define it as"
          .. " function S.%s:NAME"):format(note.noun, note.noun) }
    end
  end
end

--- Returns the writes that a schema has refused each time.
---@param notes table[] of all runs
---@return raft.Warning[]
function warnings.refused_writes(notes)
  local list, has_key = {}, {}
  for _, note in ipairs(notes) do
    has_key[note.key] = true
  end
  for _, note in ipairs(notes) do
    if note.kind == "schema"
       and not has_key[("written %s:%d"):format(note.file, note.line)] then
      list[#list + 1] = printable_copy(note)
    end
  end
  return list
end

-- In a timer, the refusal is a Lua error, which has a warning already.
local function add_refused_writes(list, notes)
  local has_error = {}
  for _, warning in ipairs(list) do
    if warning.kind == "error" and warning.file then
      has_error[("%s:%d"):format(warning.file, warning.line)] = true
    end
  end
  for _, warning in ipairs(warnings.refused_writes(notes)) do
    if not has_error[("%s:%d"):format(warning.file, warning.line)] then
      list[#list + 1] = warning
    end
  end
end

--- Like warnings.of, for the notes of all runs. It adds the handlers and writes
--- that have never succeeded, which a single run of many cannot tell.
---@param notes table[]
---@param with_uncalled boolean? the runs were meant to call every handler
---@return raft.Warning[]
function warnings.of_all(notes, with_uncalled)
  local list, handlers = warnings.of(notes), handlers_of(notes)
  add_refused_writes(list, notes)
  if with_uncalled then
    add_unknown(list, notes, handlers)
  end
  for _, handler in ipairs(handlers) do
    if not handler.has.ok and handler.closed_by ~= "false"
       and (handler.count > 0 or with_uncalled and not handler.is_recurring)
    then
      list[#list + 1] = { kind = "never_succeeded", count = handler.count,
        key = "never_succeeded " .. handler.name, file = handler.file,
        line = handler.line, call = handler.failure and handler.failure.call,
        text = ("the %s %s never succeeded: %s"):format(handler.noun,
          handler.kind, why_not(handler)) }
    end
  end
  return list
end

-- ---- text -------------------------------------------------------------------

--- Returns a warning's place, text and count as one line.
---@param warning raft.Warning
---@return string
function warnings.headline(warning)
  local text = warning.text
  if warning.file then
    text = ("%s:%d: %s"):format(warning.file, warning.line, text)
  end
  if warning.count == 1 then
    return text .. " (once)"
  elseif warning.count > 1 then
    return ("%s (%d times)"):format(text, warning.count)
  end
  return text
end

--- Returns a traceback as an indented line.
---@param traceback string?
---@return string
function warnings.indented(traceback)
  if not traceback then
    return ""
  end
  return "  " .. traceback .. "\n"
end

-- Returns the indented lines that follow a warning's headline.
local function details(warning)
  local parts, text = {}, ""
  if warning.seed then
    parts[#parts + 1] = ("seed %.0f"):format(warning.seed)
  end
  if warning.index then
    parts[#parts + 1] = ("entry %.0f"):format(warning.index)
  end
  parts[#parts + 1] = warning.call
  if warning.index or warning.call then
    text = "  first: " .. table.concat(parts, ", ") .. "\n"
  end
  if warning.traceback ~= ("at %s:%s"):format(tostring(warning.file),
                                              tostring(warning.line)) then
    text = text .. warnings.indented(warning.traceback)
  end
  return text .. warnings.indented(warning.advice)
end

local function each_shown(list, show)
  for i = 1, math.min(#list, SHOWN_MAX) do
    show(warnings.headline(list[i]), details(list[i]))
  end
  if #list > SHOWN_MAX then
    show(("and %d more"):format(#list - SHOWN_MAX), "")
  end
end

--- Returns warnings as lines of text.
---@param list raft.Warning[]
---@return string
function warnings.text(list)
  local parts = {}
  each_shown(list, function(headline, more)
    parts[#parts + 1] = "warning: " .. headline .. "\n" .. more
  end)
  return table.concat(parts)
end

--- Writes warnings to stderr, unless this process has written the same before.
---@param list raft.Warning[]
function warnings.write(list)
  each_shown(list, stderr.once)
end

--- Like warnings.write, for the remarks among some notes.
---@param notes table[]
function warnings.write_remarks(notes)
  for _, remark in ipairs(warnings.remarks(notes)) do
    stderr.once(remark.place .. ": " .. remark.text, nil, "remark")
  end
end

--- Describes the failure of a run that has more warnings than it may have.
---@param list raft.Warning[]
---@param most integer? nil: any number is allowed
---@return string? text
function warnings.excess(list, most)
  if not most or #list <= most then
    return nil
  elseif most == 0 then
    return warnings.headline(list[1])
  end
  return ("expected at most %d, got %d; the last: %s"):format(most, #list,
    warnings.headline(list[#list]))
end

return warnings
