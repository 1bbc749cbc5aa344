-- SPDX-License-Identifier: MIT
--
-- mutate.lua - mutates single lines of C and runs tests against each mutation.
-- scripts/mutate runs this file.
--
-- A mutation, also called a change here, is a typical mistake, such as "<=" for
-- "<" or a missing statement. Comments, assertions and calls that write trace
-- records are not changed.
-- Source: DeMillo, Lipton, Sayward, "Hints on test data selection", 1978.

local read_list = require("raft.support.list").read
local shell = require "raft.support.shell"

local DIRECTORIES = { "core/raft", "core/wal", "core/wire", "core/replica",
  "core/client", "core/check" }
local DIRECTORY_LIST = { noun = "directories",
  example = "core/wal,core/raft/vote.c" }

-- ---- operators --------------------------------------------------------------

-- An operator is a function (line, nth) that makes one kind of change. It
-- changes the nth place in the line where that change is possible, and returns
-- the new line. It returns nil if there are fewer such places.

local function swap(from, to)
  return function(line, nth)
    local at = 0
    for _ = 1, nth do
      at = line:find(from, at + 1, true)
      if not at then
        return nil
      end
    end
    return line:sub(1, at - 1) .. to .. line:sub(at + #from)
  end
end

local function once(change)
  return function(line, nth)
    return nth == 1 and change(line) or nil
  end
end

local function negate(line)
  local head, condition, tail = line:match("^(.-%f[%w]if )(%b())( {)$")
  if not head then
    head, condition, tail = line:match("^(.-%f[%w]while )(%b())( {)$")
  end
  return head and ("%s(!%s)%s"):format(head, condition, tail)
end

local function drop(line)
  local is_statement = line:find "^%s+[%w_%*%(].*;$"
    and not line:find "^%s+return" and not line:find "^%s+goto"
    and (line:find "%)%s*;$" or line:find "%s[%+%-|&]?=%s"
      or line:find "%+%+;$" or line:find "%-%-;$"
      or line:find "^%s+continue;$")
  -- A declaration with an initial value cannot be removed.
  if not is_statement or line:find "^%s+[%a_][%w_ ]*[ %*]+[%w_]+ = "
     or line:find "^%s+struct " or line:find "^%s+const " then
    return nil
  end
  return (line:gsub("^(%s+).*$", "%1;"))
end

local OPERATORS = {
  { "< to <=", swap(" < ", " <= ") }, { "<= to <", swap(" <= ", " < ") },
  { "> to >=", swap(" > ", " >= ") }, { ">= to >", swap(" >= ", " > ") },
  { "== to !=", swap(" == ", " != ") }, { "!= to ==", swap(" != ", " == ") },
  { "&& to ||", swap(" && ", " || ") }, { "|| to &&", swap(" || ", " && ") },
  { "&& to ||", swap("&& ", "|| "), head = true },
  { "|| to &&", swap("|| ", "&& "), head = true },
  { "+ 1 dropped", swap(" + 1", "") }, { "- 1 dropped", swap(" - 1", "") },
  { "+ to -", swap(" + ", " - ") }, { "- to +", swap(" - ", " + ") },
  { "+= to -=", swap(" += ", " -= ") }, { "= for +=", swap(" += ", " = ") },
  { "|= to =", swap(" |= ", " = ") },
  { "false to true", swap("false", "true") },
  { "true to false", swap("true", "false") },
  { "! dropped", swap("(!", "(") },
  { "! dropped", swap("return !", "return ") },
  { "min to max", swap("_min", "_max") },
  { "condition inverted", once(negate) },
  { "statement dropped", once(drop) },
  { "0 to 1", swap(" = 0;", " = 1;") },
  { "continue to break", swap("continue;", "break;") },
}

-- ---- candidates -------------------------------------------------------------

local function read_lines(path)
  local lines = {}
  for line in io.lines(path) do
    lines[#lines + 1] = line
  end
  return lines
end

-- Finds the lines that contain statements and can be changed.
---@return boolean[] code by line number
local function code_of(lines)
  local code, in_comment, in_assert = {}, false, false
  for i, line in ipairs(lines) do
    local text = line:gsub("/%*.-%*/", "")
    local opens = text:find("/*", 1, true)
    local skip = in_comment or opens or text:find "^#" or text:find "^%s*$"
      or text:find "^%S"
    if opens then
      in_comment = true
    end
    if in_comment and text:find("*/", 1, true) then
      in_comment = false
    end
    if line:find "raft_assert" or line:find "raft_trace_event"
       or line:find "raft_detail" or line:find "_trace" then
      in_assert = true
    end
    code[i] = not skip and not in_assert
    if in_assert and line:find ";%s*$" then
      in_assert = false
    end
  end
  return code
end

local function ends_statement(line)
  return line and (line:find "[;{}:]%s*$" or line:find "%*/%s*$"
    or line:find "^%s*$")
end

-- Adds all possible changes of a file to the list.
local function add_changes(list, path)
  local lines = read_lines(path)
  local code = code_of(lines)
  for i, line in ipairs(lines) do
    for _, operator in ipairs(code[i] and OPERATORS or {}) do
      local name, change = operator[1], operator[2]
      local is_drop = name == "statement dropped"
      local fits = (not is_drop or ends_statement(lines[i - 1]))
        and (not operator.head or line:find "^%s*[&|][&|] ")
      local nth = 1
      while fits do
        local changed = change(line, nth)
        if not changed then
          break
        end
        list[#list + 1] = { path = path, line = i, name = name,
          text = changed }
        nth = nth + 1
      end
    end
  end
end

-- Expands a list of directories and files into C files, including those of
-- subdirectories.
local function files_of(places)
  local files = {}
  for _, place in ipairs(places) do
    local pipe = shell.open("find %s -name '*.c' | LC_ALL=C sort", place)
    for path in pipe:lines() do
      files[#files + 1] = path
    end
    pipe:close()
  end
  return files
end

-- Shuffles the list with a random generator that gives the same order on every
-- computer.
local function shuffle(list, seed)
  local state = seed
  for i = #list, 2, -1 do
    state = state * 1103515245 + 12345 & 0x7fffffff
    local j = (state >> 8) % i + 1
    list[i], list[j] = list[j], list[i]
  end
end

-- Keeps one change per line, and orders them so that every file gets its first
-- change before another file gets its second.
local function spread(list)
  local seen, counts, chosen = {}, {}, {}
  for _, change in ipairs(list) do
    local place = change.path .. ":" .. change.line
    if not seen[place] then
      seen[place] = true
      counts[change.path] = (counts[change.path] or 0) + 1
      chosen[#chosen + 1] = change
      change.turn, change.order = counts[change.path], #chosen
    end
  end
  table.sort(chosen, function(a, b)
    return a.turn < b.turn or a.turn == b.turn and a.order < b.order
  end)
  return chosen
end

local function changes_of(given)
  local list, at_line = {}, nil
  if given.at then
    local path, line = given.at:match "^(.*):(%d+)$"
    at_line = tonumber(line)
    add_changes(list, path or given.at)
  else
    for _, path in ipairs(files_of(given.only
      and assert(read_list(given.only, DIRECTORY_LIST)) or DIRECTORIES)) do
      add_changes(list, path)
    end
    shuffle(list, given.seed)
    list = spread(list)
  end
  local chosen = {}
  for _, change in ipairs(list) do
    if (given.at and (not at_line or change.line == at_line))
       or (not given.at and #chosen < given.count) then
      chosen[#chosen + 1] = change
    end
  end
  return chosen
end

-- ---- tests ------------------------------------------------------------------

-- Maps each directory below core/ to its specs. The quick specs run before the
-- simulations, and the slower ones after them.
local QUICK = {
  raft = "spec/unit/raft_* spec/paper spec/fault/raft_* "
    .. "spec/lua/core_spec.lua spec/lua/textbook_spec.lua",
  wal = "spec/unit/wal_*",
  wire = "spec/unit/wire_* spec/lua/value_spec.lua "
    .. "spec/lua/value_decode_spec.lua spec/lua/kv_spec.lua",
  replica = "spec/unit/replica_* spec/sim/cluster_spec.lua",
  client = "spec/unit/client_* spec/sim/cluster_spec.lua",
  check = "spec/unit/check_* spec/lua/check_*",
}
local SLOW = {
  wal = "spec/fault/wal_* spec/sim/crash_points_spec.lua",
  replica = "spec/fault/replica_* spec/sim/nth_spec.lua",
}
local ENVIRONMENT = "LUA_PATH='lua/?.lua;lua/?/init.lua;./?.lua;;' "
  .. "LUA_CPATH='build/lua-5.4/?.so;;' "

local XCPU = 128 + 24 -- exit code after SIGXCPU, the signal of ulimit -t

-- Runs a command with limits on memory and time. 'seconds' limits processor
-- time, since other processes may slow the command down. A command that hangs
-- without using the processor is ended after 5 * 'seconds' of real time.
---@return string output
---@return integer code exit code; 124: the command exceeded the time limit
local function run(command, seconds)
  local pipe = shell.open("ulimit -v 4000000; ulimit -t %d; exec "
    .. "timeout %d sh -c %s 2>&1", seconds, 5 * seconds, command)
  local output = pipe:read "a"
  local _, kind, code = pipe:close()
  code = kind == "exit" and (code or 0) or 128 + (code or 0)
  return output, code == XCPU and 124 or code
end

-- Each of these tests returns nil if it passes, or a text about the failure.

local function test_by_simulations(given)
  local output, code = run(ENVIRONMENT .. "lua5.4 scripts/mutate_judge.lua "
    .. shell.typed(tostring(given.seeds)), 120)
  local verdict = output:match "sim ([^\n]*)"
  if verdict then
    return "sim: " .. verdict
  elseif code == 124 then
    return "sim: hangs"
  elseif not output:find "pass" then
    return "sim: crash, exit code " .. code
  end
end

local function test_by_specs(specs, seconds)
  if not specs then
    return nil
  end
  local output, code = run("SPEC_BUILD=build scripts/spec 5.4 "
    .. "--exclude-tags=full,once,recorded --no-keep-going "
    .. "-o plainTerminal " .. specs, seconds)
  if code ~= 0 then
    local where = output:match "\n[FE]%a+ .- (spec/[%w_/]+%.lua[^\n]*)"
    return "spec: " .. (where or (code == 124 and "hangs"
      or "exit code " .. code))
  end
end

-- Returns whether the mutation changes the traces of recorded simulations. Such
-- a mutation changes behaviour, so if no test noticed it, a test is probably
-- missing.
local function changes_recorded_runs()
  local _, code = run("SPEC_BUILD=build scripts/spec 5.4 --tags=recorded "
    .. "spec/sim/recorded_spec.lua", 120)
  return code ~= 0
end

-- Builds the mutated copy of the sources and runs all tests until one fails.
---@return string verdict what noticed the change; or "SURVIVED"
local function test_change(given, change)
  local _, code = run("ninja -C build", 300)
  if code ~= 0 then
    return "compiler"
  end
  local directory = change.path:match "^core/(%a+)/"
  return test_by_specs(QUICK[directory], 40) or test_by_simulations(given)
    or test_by_specs(SLOW[directory], 120)
    or (changes_recorded_runs() and "SURVIVED (runs differ)" or "SURVIVED")
end

-- ---- arguments --------------------------------------------------------------

local function write(path, text)
  local file = assert(io.open(path, "wb"))
  file:write(text)
  file:close()
end

-- Checks that the tests pass on the unmodified sources. Otherwise every
-- mutation would seem to be detected.
local function check_tests(changes)
  local is_checked = {}
  for _, change in ipairs(changes) do
    local directory = change.path:match "^core/%a+/"
    if not is_checked[directory] then
      is_checked[directory] = true
      local verdict = test_change({ seeds = 1 }, { path = directory })
      assert(verdict == "SURVIVED", directory .. " unchanged: " .. verdict)
    end
  end
end

local function work(given)
  local changes = changes_of(given)
  check_tests(changes)
  for i, change in ipairs(changes) do
    if (i - 1) % given.of == given.job - 1 then
      local lines = read_lines(change.path)
      local before = table.concat(lines, "\n") .. "\n"
      local was = lines[change.line]
      lines[change.line] = change.text
      write(change.path, table.concat(lines, "\n") .. "\n")
      local verdict = test_change(given, change)
      write(change.path, before)
      print(("%s:%d: %s: %s\n    %s"):format(change.path, change.line,
        change.name, verdict, (was:gsub("^%s+", ""))))
      io.stdout:flush()
    end
  end
end

local function list(given)
  for _, change in ipairs(changes_of(given)) do
    print(("%s:%d: %s\n    %s"):format(change.path, change.line, change.name,
      change.text:gsub("^%s+", "")))
  end
end

local function sum()
  local by, all = {}, 0
  for line in io.lines() do
    local verdict = line:match "^core/[^:]+:%d+: [^:]+: (%u?%a+)"
    if verdict then
      by[verdict], all = (by[verdict] or 0) + 1, all + 1
    end
  end
  print(("mutate: %d changes: %d by simulations, %d by specs, %d by the "
    .. "compiler, %d survived"):format(all, by.sim or 0, by.spec or 0,
    by.compiler or 0, by.SURVIVED or 0))
end

local function main(words)
  local given = { count = 150, seed = 1, seeds = 20, job = 1, of = 1 }
  local at = 2
  while words[at] do
    local name = words[at]:match "^%-%-(%a+)$"
    if name ~= "list" then
      local value = words[at + 1]
      given[name or "?"] = tonumber(value) or value
      at = at + 1
    end
    at = at + 1
  end
  given.only = given.only or given.room -- the old name of --only
  local verbs = { work = work, list = list, sum = sum }
  verbs[words[1]](given)
end

main(arg)
