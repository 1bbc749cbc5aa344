-- SPDX-License-Identifier: MIT
--
-- suite.lua - the options --junit and --tap of luaraft sim and luaraft chaos.
--
-- A report must never look better than the command's run was. So its file is
-- written before the first scenario and after each one, and has an error until
-- the command has finished. That also holds if the command is killed.

local core = require "raft.core"
local file_tree = require "raft.internal.support.file_tree"
local output = require "raft.internal.support.output"
local printable = require "raft.internal.support.printable"

---@class SuiteCase
---@field name string
---@field failure string? the name of the check that failed, "unknown", "not
--- applicable" or "cannot run"; nil: it has passed
---@field text string? the reason
---@field printed string what the command has printed about it
---@field us integer how long it took

---@class Suite
---@field name string such as "luaraft sim"
---@field paths table<string, string> by format
---@field cases SuiteCase[]
---@field printed string[] since the last case
---@field since integer when the last case ended
local Suite = {}
Suite.__index = Suite

local suite = {}

local FORMATS = { "junit", "tap" }
local CANNOT_RUN = "cannot run"
local XML_TEXT_MAX = 1000000 -- bytes; libxml2 refuses a text of 10 MB

-- The JUnit element of each kind of failure; the default is "failure".
local ELEMENTS = { ["not applicable"] = "skipped", unknown = "error",
                   [CANNOT_RUN] = "error" }

local function element_of(case)
  return case.failure and (ELEMENTS[case.failure] or "failure")
end

-- ---- formats --------------------------------------------------------------

--- Leaves out the middle of a text that has more than 'most' bytes.
---@param text string
---@param most integer an even number
---@return string
function suite.cut(text, most)
  if #text <= most then
    return text
  end
  return ("%s\n(%d bytes are left out)\n%s"):format(
    printable.text(text:sub(1, most / 2)), #text - most,
    printable.text(text:sub(-most / 2)))
end

local function attribute(text)
  return printable.markup(printable.line(suite.cut(text, XML_TEXT_MAX)))
end

local function seconds(us) -- "%f" would follow the locale
  return ("%d.%03d"):format(math.floor(us / 1e6), math.floor(us / 1000) % 1000)
end

local function junit_case(name, case)
  local element = element_of(case)
  local body = printable.markup(suite.cut(case.printed, XML_TEXT_MAX))
  return ('    <testcase classname="%s" name="%s" time="%s">\n      %s\n'
    .. "    </testcase>\n"):format(name, attribute(case.name), seconds(case.us),
    element == "skipped" and ('<skipped message="%s"/>'):format(
      attribute(case.text))
    or element and ('<%s type="%s" message="%s">%s</%s>'):format(element,
      attribute(case.failure), attribute(case.text), body, element)
    or ("<system-out>%s</system-out>"):format(body))
end

local WRITERS = {}

function WRITERS.junit(name, cases)
  local counts, us, parts = { failure = 0, error = 0, skipped = 0 }, 0, {}
  for i, case in ipairs(cases) do
    local element = element_of(case)
    if element then
      counts[element] = counts[element] + 1
    end
    parts[i], us = junit_case(name, case), us + case.us
  end
  return ('<?xml version="1.0" encoding="UTF-8"?>\n<testsuites name="luaraft">'
    .. '\n  <testsuite name="%s" tests="%d" failures="%d" errors="%d"'
    .. ' skipped="%d" time="%s">\n%s  </testsuite>\n</testsuites>\n'):format(
    name, #cases, counts.failure, counts.error, counts.skipped, seconds(us),
    table.concat(parts))
end

-- An unescaped "#" in a name would begin a directive, which can hide a failure.
local function tap_name(text)
  return (printable.line(text):gsub("[\\#]", "\\%0"))
end

function WRITERS.tap(_, cases)
  local parts = { ("TAP version 13\n1..%d\n"):format(#cases) }
  for i, case in ipairs(cases) do
    local is_skipped = element_of(case) == "skipped"
    parts[i + 1] = ("%s %d - %s%s\n%s"):format(
      case.failure and not is_skipped and "not ok" or "ok", i,
      tap_name(case.name),
      is_skipped and " # SKIP " .. printable.line(case.text) or "",
      (printable.text(case.printed):gsub("\n*([^\n]+)\n*", "# %1\n")))
  end
  return table.concat(parts)
end

-- ---- writing --------------------------------------------------------------

local function unfinished(text)
  return { name = "the command", failure = CANNOT_RUN, text = text,
           printed = text .. "\n", us = 0 }
end

-- Pipes and standard output can take only the last version.
local function write(self, is_last)
  local ok, message = true, nil ---@type boolean?, string?
  for _, format in ipairs(FORMATS) do
    local path = self.paths[format]
    if path and (is_last or output.target(path)) then
      local is_written, why = output.swap(path, format,
        WRITERS[format](self.name, self.cases))
      ok = ok and is_written
      message = message or not is_written
        and ("--%s: cannot write %s"):format(format, why) or nil
    end
  end
  return ok, message
end

local function write_so_far(self)
  table.insert(self.cases, unfinished(self.name .. " has not finished"))
  local ok, message = write(self, false)
  table.remove(self.cases)
  return ok, message
end

--- Returns a function that prints a text and keeps it for the next case.
---@param print_text fun(text: string)
---@return fun(text: string)
function Suite:tee(print_text)
  return function(text)
    self.printed[#self.printed + 1] = text
    print_text(text)
  end
end

--- Adds a case, with all that was printed since the last one.
---@param name string
---@param failure string? see SuiteCase
---@param text string?
---@param us integer? how long it took; default: since the last case
function Suite:add(name, failure, text, us)
  local now = core.now()
  table.insert(self.cases, { name = name, failure = failure, text = text,
    printed = table.concat(self.printed), us = us or now - self.since })
  self.printed, self.since = {}, now
  write_so_far(self) -- Suite:close reports a failure to write
end

--- Writes the final reports.
---@param io { err: function }
---@param code integer the exit code of the command
---@param problem string? why the command has ended early
---@return integer code not 0 if a report is missing
function Suite:close(io, code, problem)
  self.cases[#self.cases + 1] = problem and unfinished(problem)
  local ok, message = write(self, true)
  if not ok then
    io.err(("%s: %s\n"):format(self.name, message))
  end
  return (ok or code ~= 0) and code or 1
end

--- Begins the reports that the command line asks for, which may be none.
---@param name string of the command
---@param args { junit: string?, tap: string?, files: string[] }
---@return Suite? suite
---@return string? message
function suite.open(name, args)
  if args.junit and args.junit == args.tap then
    return nil, "expected different files for --junit and --tap, got "
      .. args.tap
  end
  for _, format in ipairs(FORMATS) do
    local path = args[format]
    local ok, message = output.check(path or "-", format, args.files)
    if not ok then
      return nil, ("--%s: %s"):format(format, message)
    end
    local dir = path and path:match "^(.+)/"
    if dir and not core.file_look(dir) then
      file_tree.make(dir) -- writing reports a failure
    end
  end
  local self = setmetatable({ name = name, cases = {}, printed = {},
    paths = { junit = args.junit, tap = args.tap }, since = core.now() },
    Suite)
  local ok, message = write_so_far(self)
  return ok and self or nil, message
end

return suite
