-- SPDX-License-Identifier: MIT
--
-- programs.lua - the processes of a driver's client program: one for each
-- client, and one for each member and function such as 'leads'.
--
-- This module starts and ends them, and passes lines without waiting.
-- chaos/driver/client.lua knows what the lines mean. The processes inherit the
-- network namespace of the clients from this thread.

local core = require "raft.core"
local process_tree = require "raft.internal.chaos.external.process_tree"
local printable = require "raft.internal.support.printable"
local shorten = require "raft.internal.support.shorten"

---@class ClientProgram
---@field name string such as "client-3"
---@field log string the file with its error output, and lines that are noise
---@field process any as from core.process_start; nil: it has been stopped
---@field began number
---@field request { text: string, id: integer, sent: integer }? not answered yet
---@field has_started boolean? it has answered its first request
---@field parts string[] the line that is arriving
---@field size integer of these parts
local Program = {}
Program.__index = Program

---@class ClientPrograms
---@field options ExternalOptions
---@field by_name table<string, ClientProgram>
---@field sweeper Sweeper?
---@field last_id integer of all requests
---@field has_warned boolean?
local Programs = {}
Programs.__index = Programs

local programs = {}

-- Clients are never closed, and a scenario may create any number.
programs.limits = { processes = 100 }

local QUOTED_BYTES = 300

-- ---- one process -----------------------------------------------------------

--- Appends a line to the program's log.
---@param line string
function Program:note(line)
  local file = io.open(self.log, "ab")
  if file then
    file:write(line, "\n")
    file:close()
  end
end

--- Returns the end of the program's log, on one line.
---@return string
function Program:last_words()
  local file = io.open(self.log, "rb")
  if not file then
    return ""
  end
  file:seek("set", math.max(file:seek "end" - 2 * QUOTED_BYTES, 0))
  local text = shorten.keep_last(file:read(2 * QUOTED_BYTES) or "",
    QUOTED_BYTES)
  file:close()
  return printable.text((text:gsub("%s+", " "):gsub(" $", "")))
end

--- Sends more of the request, and returns the lines that have become complete.
---@return string[] lines
---@return string? ending how the program has ended, once all its output is read
function Program:exchange()
  local request, lines = self.request, {}
  if request and request.sent < #request.text then
    request.sent = request.sent + self.process:send(request.text, request.sent)
  end
  local how, code = self.process:ended(0)
  local bytes = self.process:read(1) or ""
  for part, line_break in bytes:gmatch "([^\n]*)(\n?)" do
    table.insert(self.parts, part)
    self.size = self.size + #part
    if line_break ~= "" then
      table.insert(lines, table.concat(self.parts))
      self.parts, self.size = {}, 0
    end
  end
  if how and bytes == "" then
    return lines, ("%s %d"):format(how, code)
  end
  return lines
end

--- Kills the program and its process group.
function Program:stop()
  if self.process then
    self.process:close()
    if self.size > 0 then
      self:note(shorten.keep_first(table.concat(self.parts), QUOTED_BYTES))
    end
  end
  self.process, self.parts = nil, {}
end

-- ---- all of a run ----------------------------------------------------------

---@param options ExternalOptions
---@return ClientPrograms
function programs.new(options)
  return setmetatable({ options = options, by_name = {}, last_id = 0 },
    Programs)
end

-- The sweeper's tag is for processes that leave the group.
local SHELL = '%s; exec 2>> "$1"; CDPATH= cd -- "$2" && shift 2 && exec "$@"'

local function start(self, name, place)
  local driver = self.options.driver
  local log = ("%s/%s.log"):format(self.options.dir, name)
  self.sweeper = self.sweeper or process_tree.new_sweeper()
  local plan = { "/bin/sh", "-c", SHELL:format(self.sweeper.tag), "sh", log,
    driver.client_dir, has_pipes = true,
    environment = { "PYTHONUNBUFFERED=1" } }
  for _, word in ipairs(place.wrap(driver.client)) do
    table.insert(plan, word)
  end
  local process, message = core.process_start(plan)
  if not process then
    error(("driver %s: client: %s"):format(driver.name, message), 0)
  end
  return setmetatable({ name = name, log = log, process = process,
    began = core.now(), parts = {}, size = 0 }, Program)
end

-- At the limit, stops the oldest program that has no request.
local function make_room(self)
  local count, idle = 0, nil
  for name, program in pairs(self.by_name) do
    if not program.process then
      self.by_name[name] = nil
    else
      count = count + 1
      if not (program.request or idle and idle.began < program.began) then
        idle = program
      end
    end
  end
  if idle and count >= programs.limits.processes then
    idle:stop()
  end
end

--- Returns the program of this name. Starts it unless it is running.
---@param name string
---@param place DriverPlace gives it the driver's user and environment
---@return ClientProgram
function Programs:get(name, place)
  local program = self.by_name[name]
  if program and program.process then
    if not (program.has_started and program.process:ended(0)) then
      return program
    end
    program:stop()
  end
  make_room(self)
  self.by_name[name] = start(self, name, place)
  return self.by_name[name]
end

--- Warns, only once in a run, since a program that dies does so again.
---@param text string
function Programs:warn_once(text)
  if not self.has_warned then
    self.has_warned = true
    self.options.warn(text)
  end
end

--- Kills all programs, and what they have started.
function Programs:close()
  for _, program in pairs(self.by_name) do
    program:stop()
  end
  if self.sweeper then
    self.sweeper:close()
  end
  self.by_name, self.sweeper = {}, nil
end

return programs
