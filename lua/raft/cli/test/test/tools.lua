-- SPDX-License-Identifier: MIT
--
-- tools.lua - runs busted, luaraft lint and luaraft sim for luaraft test. Each
-- gets a process, so that its crash is a result and ends no other test.

local core = require "raft.core"
local defaults = require "raft.support.defaults"
local input = require "raft.support.input"
local jobs = require "raft.cli.test.sim.jobs"
local json = require "raft.support.json"
local printable = require "raft.support.printable"
local shell = require "raft.support.shell"

local tools = {}

---@class raft.cli.test.Case
---@field verdict "passed"|"failed"|"inconclusive"|"skipped"|"error"
---@field text string? in a few words
---@field output string? what the tool has printed
---@field part string?
---@field file string?
---@field saved string? the file that keeps its failure

-- The configuration of busted runs luaraft. Debian's busted starts under
-- another Lua, which fails if the variables name modules for ours.
local BUSTED = 'PATH="$PATH":%s; busted --version > /dev/null 2>&1'
  .. " || unset LUA_PATH LUA_CPATH; exec busted --output=TAP %s %s"
local BUSTED_CONFIG = input.here() .. "../../begin/template/busted.txt"
-- If its time ran out, lint would warn of handlers that it has not reached.
local LINT = { "lint", "--limit-time", "5min" }
local VERDICTS = { [0] = "passed", [1] = "failed", [3] = "inconclusive" }
local POLL_US = 100000
local READS_MAX = 1000 -- pieces of a stream that are kept, of up to 64 KiB

local function read(process, stream, pieces)
  for _ = 1, READS_MAX do
    local text = process:read(stream)
    if not text or text == "" then
      return
    elseif #pieces == READS_MAX then
      table.remove(pieces, READS_MAX / 2)
    end
    table.insert(pieces, text)
  end
end

-- Returns the exit code, if any, stdout and stderr. Ctrl-C sends 'signal'.
local function execute(line, signal, show)
  local process = assert(core.process_start { "/bin/sh", "-c", line.text,
    has_pipes = true })
  local out, err, how, code = {}, {}, nil, nil
  while not how do
    show()
    if signal and core.sim_interrupted() then
      process:signal(signal)
      signal = nil
    end
    core.poll({ process:fd(1), process:fd(2) }, {}, POLL_US)
    how, code = process:ended(1000)
    read(process, 1, out)
    read(process, 2, err)
  end
  process:close()
  if how ~= "exit" then
    table.insert(err, ("\nended by signal %d\n"):format(code))
  end
  return how == "exit" and code or nil, table.concat(out), table.concat(err)
end

-- A tool has failed a test only if it also says so on stdout.
local function case_of(code, has_result, output)
  local case = { verdict = has_result and VERDICTS[code] or "error",
    output = printable.text(output) }
  if core.sim_interrupted() and case.verdict ~= "failed" then
    case.verdict, case.text = "inconclusive", "interrupted"
  end
  return case
end

local function luaraft(words, file, show)
  local options = file.machine_options
  return execute(shell.line("exec %s %s --strict --defaults %s %s -- %s",
    jobs.command(), words,
    (file.options or {}).defaults or defaults.VERSIONS[#defaults.VERSIONS],
    options == nil and {} or { "--machine-options", json.encode(options) },
    file.path), "INT", show)
end

local function last_object(out)
  local ok, value = json.decode(("\n" .. out):match "^.*\n(.+)\n$" or "")
  return ok and type(value) == "table" and value or nil
end

---@param words table the arguments of busted
---@param show fun() shows the progress
---@return raft.cli.test.Case
function tools.busted(words, show)
  if not shell.finish "command -v busted" then
    return { verdict = "inconclusive", text = "expected busted on the PATH" }
  end
  local command = jobs.command()
  local code, out, err = execute(shell.line(BUSTED,
    command[#command]:match "^(.*)/" or ".",
    core.file_look ".busted" and {} or { "-f", BUSTED_CONFIG }, words),
    "TERM", show)
  local rest, passed = ("\n" .. out):gsub("\nok %d+ %- [^#][^\n]*", "")
  local _, failed = rest:gsub("\nnot ok %d+ ", "")
  local case = case_of(failed > 0 and 1 or code,
    failed > 0 or code == 0 and rest:find "\n1%.%.%d+\n",
    rest:gsub("\n1%.%.%d+\n", "\n") .. err)
  if case.verdict == "passed" and passed == 0 then
    case.verdict = "skipped"
  end
  case.text = case.text or case.verdict == "error" and "busted did not finish"
    or ("%d of %d tests passed"):format(passed, passed + failed)
  return case
end

---@param file raft.cli.test.File
---@param show fun() shows the progress
---@return raft.cli.test.Case
function tools.lint(file, show)
  local code, out, err = luaraft(LINT, file, show)
  return case_of(code, out ~= "", out .. err)
end

--- Repeats a run of lint that has failed, and returns the spec that it saves.
---@param file raft.cli.test.File
---@param show fun() shows the progress
---@return string?
function tools.save_lint(file, show)
  local _, out = luaraft({ LINT, "--save", "--json" }, file, show)
  return ((last_object(out) or {}).finding or {}).saved
end

---@param file raft.cli.test.File
---@param words table further arguments
---@param show fun() shows the progress
---@return raft.cli.test.Case
---@return table result the line of --json; empty if there is none
function tools.sim(file, words, show)
  local code, out, err = luaraft({ "sim", words, "--json" }, file, show)
  local result = last_object(out)
  local case = case_of(code, result, err)
  if result and result.verdict == "not_applicable" and file.options then
    case = { verdict = "skipped", text = result.failure.text }
  elseif result and result.seeds == 0 and case.verdict == "passed" then
    case.verdict, case.text = "inconclusive", "--time allowed no seed"
  end
  return case, result or {}
end

return tools
