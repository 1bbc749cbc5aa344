-- SPDX-License-Identifier: MIT
--
-- tools.lua - runs busted, luaraft lint and luaraft sim for luaraft test. Each
-- gets a process, so that its crash is a result and ends no other test.

local core = require "raft.core"
local input = require "raft.internal.support.input"
local jobs = require "raft.internal.cli.test.sim.jobs"
local json = require "raft.internal.support.json"
local output_file = require "raft.internal.support.output"
local pool = require "raft.internal.cli.test.pool"
local printable = require "raft.internal.support.printable"
local shell = require "raft.internal.support.shell"
local suite = require "raft.internal.cli.test.sim.suite"

local tools = {}

---@class raft.cli.test.Case
---@field verdict "passed"|"failed"|"inconclusive"|"skipped"|"error"
---@field text string? in a few words
---@field output string? what the tool has printed
---@field part string?
---@field file string?
---@field saved string? the file that keeps its failure
---@field kept string? the lines that say so
---@field brief string? what is worth reading of the output
---@field result table? the JSON of lint or sim
---@field lint raft.cli.test.Case? of sim: the machine has failed lint too
---@field is_merged true? of that case of lint, which has no report of its own
---@field failures { file: string?, name: string, text: string }[]? of busted
---@field matches_none boolean? busted finds no spec, although it excludes none
---@field files string[]? the specs of which a test ran
---@field idle string[]? those that busted has loaded, without running a test
---@field command string? would test a file that was skipped
---@field is_no_test boolean? the file is a script or a module
---@field worth raft.cli.test.Worth? of a search that has passed
---@field advice string? lines that say how to make that worth more
---@field us integer? how long it took

-- The configuration of busted runs luaraft. Debian's busted starts under
-- another Lua, which fails if the variables name modules for ours.
local BUSTED = '%s; busted --version > /dev/null 2>&1'
  .. ' || unset LUA_PATH LUA_CPATH; here=$(CDPATH= cd -- %s && pwd);'
  .. ' export LUARAFT_BUSTED="$here" LUARAFT_BUSTED_CONFIG=%s'
  .. ' LUARAFT_BUSTED_PATHS=%s LUARAFT_BUSTED_NAMED=%s'
  .. ' LUARAFT_BUSTED_TOP="$(pwd -P)";'
  .. ' exec busted -f "$here/config.lua" 3>&1 1>&2'
local PATHS_MAX = 20000 -- bytes; Linux limits a command of sh to 128 KiB
local RECORD = ("([\1-\255]*)[^\1-\255]"):rep(4)
local BUSTED_CONFIG = input.here() .. "../../project/template/busted.txt"
-- If its time ran out, lint would warn of handlers that it has not reached.
local LINT = { "lint", "--limit-time", "5min", "--json", "--with-text" }
local VERDICTS = { [0] = "passed", [1] = "failed", [3] = "inconclusive" }
local PRINTED_MAX = 2000 -- bytes of what specs print, in a short report

-- A tool has failed a test only if it also says so on stdout.
local function case_of(code, has_result, output)
  local case = { verdict = has_result and VERDICTS[code] or "error",
    output = printable.text(output) }
  if core.sim_interrupted() and case.verdict ~= "failed" then
    case.verdict, case.text = "inconclusive", "interrupted"
  end
  return case
end

local function luaraft(words, file)
  local options = file.machine_options
  return pool.await(pool.start(shell.line("exec %s %s --strict %s -- %s",
    jobs.command(), words,
    options == nil and {} or { "--machine-options", json.encode(options) },
    file.path)), "INT")
end

local function last_object(out)
  local ok, value = json.decode(("\n" .. out):match "^.*\n(.+)\n$" or "")
  return ok and type(value) == "table" and value or nil
end

-- Reads the records of busted/handler.lua. Without a count, busted has died.
local function read_records(out)
  local failures, passed, ran, idle = {}, nil, {}, {}
  for kind, file, name, text in out:gmatch(RECORD) do
    if kind == "passed" then
      passed = tonumber(text)
      for path in file:gmatch "[^\1]+" do
        table.insert(ran, path)
      end
      for path in name:gmatch "[^\1]+" do
        table.insert(idle, path)
      end
    else
      table.insert(failures, { kind = kind, name = name, text = text,
        file = file ~= "" and file or nil })
    end
  end
  return failures, passed, ran, idle
end

-- Returns the assignment with which .busted finds this luaraft. In a rock, the
-- script's directory holds nothing else, so it may come first. The tree's bin
-- comes last, in case only the tree has busted.
local function search_path()
  local command = jobs.command()
  local dir = command[#command]:match "^(.*)/" or "."
  local tree = dir:match "^(.*)/lib/luarocks/rocks%-[%d.]+/luaraft/"
  if tree and core.file_look(tree .. "/bin/luaraft") then
    return shell.line('PATH=%s:"$PATH":%s', dir, tree .. "/bin")
  end
  return shell.line('PATH="$PATH":%s', dir)
end

-- Passes the paths to busted/config.lua, in a file if there are many.
local function execute_busted(paths, is_named)
  local file
  local list = paths[1] and table.concat(paths, "\1") .. "\1" or ""
  if #list > PATHS_MAX then
    local ok, name = pcall(os.tmpname)
    file = ok and output_file.write(name, "own", { list }) and name or nil
  end
  local code, out, err = pool.await(pool.start(shell.line(BUSTED,
    search_path(), input.here() .. "busted",
    core.file_look ".busted" and "./.busted" or BUSTED_CONFIG, file or list,
    is_named and "yes" or "no")), "TERM")
  if file then
    os.remove(file)
  end
  return code, out, err
end

---@param paths string[] what busted shall run; none: its configuration decides
---@param roots string[]? for a configuration that has no ROOT
---@return raft.cli.test.Case
function tools.busted(paths, roots)
  if not shell.finish("%s; command -v busted", search_path()) then
    return { verdict = "inconclusive", text = "expected busted on the PATH" }
  end
  local code, out, err = execute_busted(roots or paths, not roots)
  local failures, passed, ran, idle = read_records(out)
  -- A wrong path is one more error, beside the one that no file matches.
  if passed == 0 and #failures == 1 and failures[1].kind ~= "failed" then
    return { verdict = "skipped", text = "busted selects no file",
      matches_none = failures[1].kind == "missing",
      output = printable.text(failures[1].text) .. "\nif there is a .busted,"
        .. " check its pattern, and that its ROOT is a list\n" }
  end
  local texts = {}
  for at, failure in ipairs(failures) do
    texts[at] = ("%s\n%s\n"):format(failure.name,
      (failure.text:gsub("[^\n]+", "  %0")))
  end
  local case = case_of(failures[1] and 1 or code,
    failures[1] or code == 0 and passed, table.concat(texts) .. err)
  case.files, case.idle = ran[1] and ran, idle
  if case.verdict == "passed" and passed == 0 then
    case.verdict = "skipped"
  elseif failures[1] then
    case.failures = failures
    case.brief = table.concat(texts) .. suite.cut(err, PRINTED_MAX)
      .. shell.line("\nrepeat it: %s", { core.file_look ".busted" and "busted"
        or { "luaraft", "test" }, failures[1].file }).text
  end
  if not passed or case.verdict == "error" then
    case.text = case.text or "busted did not finish"
  end
  case.text = case.text
    or ("%d of %d tests passed"):format(passed, passed + #failures)
  return case
end

---@param file raft.cli.test.File
---@param words table further arguments
---@return raft.cli.test.Case
function tools.lint(file, words)
  local code, out, err = luaraft({ LINT, words }, file)
  local result = last_object(out)
  local case = case_of(code, out ~= "", result and err or out .. err)
  case.result = result or {}
  return case
end

---@param file raft.cli.test.File
---@param words table further arguments
---@return raft.cli.test.Case
function tools.sim(file, words)
  local code, out, err = luaraft({ "sim", words, "--json" }, file)
  local result = last_object(out)
  local case = case_of(code, result, err)
  if result and result.verdict == "not_applicable" and file.options then
    case = { verdict = "skipped", text = result.failure.text,
      command = "luaraft chaos %s" }
  elseif result and result.seeds == 0 and case.verdict == "passed" then
    case.verdict, case.text = "inconclusive", "--time allowed no seed"
  end
  case.result = result or {}
  return case
end

return tools
