-- SPDX-License-Identifier: MIT
--
-- coverage.lua - sums the hits that machines have counted on the lines of the
-- user's files (bindings/machine/call/lines.h), and says which lines never ran.

local core = require "raft.core"
local generator = require "raft.internal.harness.coverage.generator"
local input = require "raft.internal.support.input"
local machine_files = require "raft.machine.files"
local parser = require "raft.machine.syntax.parser"
local printable = require "raft.internal.support.printable"
local statements = require "raft.internal.harness.coverage.statements"

local coverage = {}

local HERE = input.here()
local SHOWN_RANGES = 6

---@class raft.coverage.File one text of a file
---@field name string as in error messages
---@field path string "" if the text came from the log
---@field source string
---@field hits table<integer, integer> by place

---@class raft.coverage.Lines
---@field path string
---@field source string with line feeds, and without a byte order mark
---@field is_changed boolean the file has another text by now, or is gone
---@field rows { line: integer, count: integer, is_partial: true? }[] the lines
--- that count
---@field unread_line integer? where the parser gave up; then there are no rows

---@class raft.coverage.Summary
---@field lines integer how many lines count
---@field ran integer how many of them ran
---@field partial integer? how many of those have a branch that may not have
--- run, as in `if a then b() end`
---@field percent number their share, rounded down to a tenth
---@field files { path: string, lines: integer, ran: integer, changed: true?,
--- missed: integer[][] }[] the same for each file. 'missed' has the first and
--- last line of each range that never ran.
---@field unmeasured string[]? the file and line of each unknown syntax. Those
--- files have no lines that count.

-- A text from the log has no path, and may be that of any file.
local function may_be_same(path, other)
  return path == other or path == "" or other == ""
    or select(2, core.file_look(path)) == select(2, core.file_look(other))
end

local function entry_of(all, file)
  for _, known in ipairs(all) do
    if known.name == file.name and known.source == file.source
       and may_be_same(known.path, file.path) then
      return known
    end
  end
  all[#all + 1] = { name = file.name, source = file.source, path = "",
    hits = {} }
  return all[#all]
end

--- Adds hits to a sum, which begins as an empty table.
---@param all raft.coverage.File[]
---@param more raft.coverage.File[]? line_hits of a result
function coverage.add(all, more)
  for _, file in ipairs(more or {}) do
    local sum = entry_of(all, file)
    if sum.path == "" then
      sum.path = file.path
    end
    for place, count in pairs(file.hits) do
      sum.hits[place] = (sum.hits[place] or 0) + count
    end
  end
end

--- Makes some lines count as never run.
---@param all raft.coverage.File[] the sum
---@param places { file: string?, line: integer? }[]
function coverage.discount(all, places)
  for _, place in ipairs(places) do
    for _, file in ipairs(all) do
      if file.name == place.file then
        statements.discount(file.hits, place.line)
      end
    end
  end
end

local function is_users(file)
  local _, id = core.file_look(file.path)
  for _, dir in ipairs { "", "machines/", "services/" } do
    if id and select(2, core.file_look(HERE .. dir .. file.name)) == id then
      return false
    end
  end
  return file.path ~= "" and not machine_files.is_kv(file.source, package.path)
end

-- A line has run as often as the rarest statement that begins on it.
local function rows_of(syntax, is_test)
  local rows = {}
  for _, span in ipairs(syntax.spans) do
    local token, last = syntax.tokens[span.first], rows[#rows]
    if span.count and not is_test[token] then
      if last and last.line == token.line then
        last.count = math.min(last.count, span.count)
      else
        rows[#rows + 1] = { line = token.line, count = span.count }
      end
    end
    if span.is_unmeasured and not is_test[token] and rows[1] then
      rows[#rows].is_partial = true
    end
  end
  return rows
end

-- Readers of LCOV compare paths as strings. A ".." after a symbolic link stays.
local function normalised(path)
  local parts = {}
  for part in path:gmatch "[^/]+" do
    if part == ".." and parts[1] and parts[#parts] ~= ".." then
      parts[#parts] = nil
    elseif part ~= "." then
      parts[#parts + 1] = part
    end
  end
  local short = path:match "^/?" .. table.concat(parts, "/")
  return may_be_same(path, short) and short or path
end

--- Returns the user's files, with how often each line has run.
---@param all raft.coverage.File[]
---@return raft.coverage.Lines[]
function coverage.lines(all)
  local files = {}
  for _, file in ipairs(all) do
    local source = file.source:gsub("^\239\187\191", ""):gsub("\r\n?", "\n")
    -- A file without hits may not even compile.
    if next(file.hits) and is_users(file) then
      local syntax, unread_line = parser.read_known(source)
      if unread_line then
        syntax = parser.parse ""
      end
      statements.count(syntax, file.hits)
      files[#files + 1] = { name = file.name, syntax = syntax, source = source,
        path = file.path:gsub("^%./", ""), unread_line = unread_line,
        is_changed = input.read(file.path) ~= file.source }
    end
  end
  local is_test = generator.tokens(files)
  for _, file in ipairs(files) do
    file.rows, file.syntax = rows_of(file.syntax, is_test), nil
  end
  return files
end

local function summary_of(file)
  local ran, missed, range = 0, {}, nil
  for _, row in ipairs(file.rows) do
    if row.count > 0 then
      ran, range = ran + 1, nil
    elseif range then
      range[2] = row.line
    else
      range = { row.line, row.line }
      missed[#missed + 1] = range
    end
  end
  return { path = file.path, lines = #file.rows, ran = ran, missed = missed,
    changed = file.is_changed or nil }
end

--- Counts the lines that ran, and lists those that never did.
---@param all raft.coverage.File[]
---@return raft.coverage.Summary? summary nil: no file is the user's
function coverage.summary(all)
  local files, lines, ran, partial, unmeasured = {}, 0, 0, nil, nil
  for i, file in ipairs(coverage.lines(all)) do
    files[i] = summary_of(file)
    lines, ran = lines + files[i].lines, ran + files[i].ran
    for _, row in ipairs(file.rows) do
      if row.is_partial and row.count > 0 then
        partial = (partial or 0) + 1
      end
    end
    if file.unread_line then
      unmeasured = unmeasured or {}
      table.insert(unmeasured, file.path .. ":" .. file.unread_line)
    end
  end
  if lines == 0 and not unmeasured then
    return nil
  end
  return { lines = lines, ran = ran, files = files, unmeasured = unmeasured,
    partial = partial,
    percent = math.floor(1000 * ran / math.max(lines, 1)) / 10 }
end

--- not public: says what a count of the lines that ran does not show.
---@param summary { partial: integer?, unmeasured: string[]? }
---@return string text follows that count
function coverage.caveats(summary)
  local text = ""
  if summary.partial then
    text = (", %d with an unmeasured branch"):format(summary.partial)
  end
  if summary.unmeasured then
    text = text .. "; not measured, because of unknown syntax: "
      .. table.concat(summary.unmeasured, ", ")
  end
  return text
end

--- Returns the line that `luaraft sim` and `luaraft lint` print.
---@param summary raft.coverage.Summary? from raft.coverage.summary
---@return string line "" without a summary
function coverage.text(summary)
  if not summary then
    return ""
  end
  local ranges = {}
  for _, file in ipairs(summary.files) do
    local label = file.path .. (file.changed and " (earlier text):" or ":")
    for _, range in ipairs(file.missed) do
      local last = range[2] > range[1] and "-" .. range[2] or ""
      ranges[#ranges + 1], label = label .. range[1] .. last, ""
    end
  end
  local text = ("lines: %d of %d ran (%g%%)%s"):format(summary.ran,
    summary.lines, summary.percent, coverage.caveats(summary))
  if ranges[1] then
    text = text .. "; never: "
      .. table.concat(ranges, ", ", 1, math.min(#ranges, SHOWN_RANGES))
  end
  if #ranges > SHOWN_RANGES then
    text = ("%s and %d more"):format(text, #ranges - SHOWN_RANGES)
  end
  return printable.line(text) .. "\n"
end

--- Returns a tracefile of LCOV. Its readers take the source from the disk, so
--- it leaves out the versions of a file that are no longer there.
---@param all raft.coverage.File[]
---@return string
function coverage.lcov(all)
  local parts = {}
  for _, file in ipairs(coverage.lines(all)) do
    if file.rows[1] and not file.is_changed then
      parts[#parts + 1] = ("TN:\nSF:%s\n"):format(normalised(file.path))
      for _, row in ipairs(file.rows) do
        parts[#parts + 1] = ("DA:%d,%.0f\n"):format(row.line, row.count)
      end
      parts[#parts + 1] = ("LF:%d\nLH:%d\nend_of_record\n"):format(#file.rows,
        summary_of(file).ran)
    end
  end
  return table.concat(parts)
end

return coverage
