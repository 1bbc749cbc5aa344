-- SPDX-License-Identifier: MIT
--
-- member.lua - the program that each member process of luaraft chaos runs.
--
-- It reads commands that cause faults from its standard input
-- (core/uv/faults.h). On its standard output it writes one line per trace
-- record, with five fields separated by tabs: wall clock time in microseconds,
-- member id, term, the record as text, and the record as JSON. A member that
-- fails to start or stops with an error writes a last record of the kind
-- "chaos.ended", with that error. If the output cannot be written, the process
-- ends at once, because a run without records cannot be checked.

local core = require "raft.core"
local input = require "raft.internal.support.input"
local node = require "raft.node"

local chaos_member = {}

local FAILED = 1

chaos_member.LOG_FAILED = 74 -- exit code: the log cannot be written

local function plain(text)
  return (tostring(text):gsub("[%c]", " "))
end

local function write_record(wall, member, term, text, json)
  local line = ("%.0f\t%.0f\t%.0f\t%s\t%s\n"):format(wall, member, term,
    plain(text), plain(json))
  if not io.stdout:write(line) then
    os.exit(chaos_member.LOG_FAILED)
  end
end

local function read_options(path)
  local ok, options = core.decode(assert(input.read(path)))
  assert(ok, options)
  return options
end

local function end_with(id, message, code)
  write_record(0, id, 0, ("chaos.ended code=%s %s"):format(tostring(code),
    tostring(message)), "{}")
  os.exit(FAILED)
end

--- Runs a member until the process is killed.
---@param path string a file with an encoded table: the options of raft.node,
--- and the member's 'id'
function chaos_member.run(path)
  local options = read_options(path)
  local id = options.id
  options.id = nil
  options.hold_unsynced, options.is_controlled = true, true
  io.stdout:setvbuf("line")
  options.on_log = function(record)
    write_record(record.wall, id, record.term, record.text, record.json)
  end
  local member, message, code = node.start(options)
  if not member then
    return end_with(id, message, code)
  end
  write_record(0, id, 0, "chaos.open " .. member:address(), "{}")
  local ok
  ok, message, code = member:run()
  if not ok then
    end_with(id, message, code)
  end
end

return chaos_member
