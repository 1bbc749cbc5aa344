-- SPDX-License-Identifier: MIT
--
-- corpus.lua - the services that judge lint, the search, sim and chaos. No tool
-- may fail a correct service. BUGS says which tools must find each bug.

local finding = require "raft.internal.fuzz.save.finding"
local input = require "raft.internal.support.input"
local json = require "raft.internal.support.json"
local report_story = require "raft.internal.harness.report.story"
local search = require "raft.internal.fuzz.search"
local sim_command = require "spec.support.sim_command"
local story = require "raft.internal.fuzz.save.story"
local warnings = require "raft.internal.member.watcher.warnings"

local corpus = {}

local DIRECTORY = "spec/fixture/corpus/"
local TOOLS = {
  lint = "lint --commands 200 --limit-time 1h --json --with-text",
  sim = "sim --seeds 1..3 --no-shrink",
  chaos = "chaos --seed 1 --time 5s",
}

-- An edit is a string of a correct service, and its replacement.
local MONTH = { '"10min"', '"30d"' }
local NO_WAKE = { "  self:wake(book)\nend", "end" }
local NO_COUNT = { "  self.out = self.out - 1\n", "" }
-- Only without rollback does a restart lose a variable.
local VARIABLE = { 'require "raft.atomic"',
  'require "raft.no_rollback" local serial = 0' }
local NOTE = " serial = serial + 1; self.notes[book] = serial "

local EXPIRE, DEEP = "^timer expire%(", "^renew %a %-%-> 21 "

local function before(text, code)
  return { text, code .. "\n" .. text }
end

local function after_20_renewals(code)
  return before("return loan.renewed",
    "if loan.renewed > 20 then\n" .. code .. "\nend")
end

-- A row has a name, a file and edits. The tools of 'sample' run without --full.
local CORRECT = {
  { "loans", "loans", sample = "lint search" },
  { "loans of a month", "loans", MONTH, is_partly_run = true },
  { "a service that publishes", "dial", sample = "lint sim" },
  { "a lockout", "login", sample = "lint" },
  { "a bank", "bank" },
  { "a control plane", "fleet/fleet", is_partly_run = true },
}

-- The tools of 'by' must fail, and print the pattern 'says'. The last row of
-- the story matches 'guilty'. The search finds a variable only after its
-- 'steps'.
local BUGS = {
  { "a command without a wake", "loans",
    { "self:wake(book)\n  return", "return" },
    by = "lint search", says = "lost_wake", guilty = "^give_back" },
  { "a timer without a wake", "loans", NO_WAKE, guilty = EXPIRE,
    by = "lint search", says = "lost_wake", sample = "lint" },
  { "a late timer without a wake", "loans", MONTH, NO_WAKE, guilty = EXPIRE,
    by = "search", says = "lost_wake", sample = "search" },
  { "a deep branch without a wake", "loans", after_20_renewals [[
      self.loans[book], self.out = nil, self.out - 1
      self:cancel("expire", book)]], guilty = DEEP,
    by = "search", says = "lost_wake", sample = "search" },
  { "a guard with the wrong topic", "loans", before("return S",
      'function S.ready:lend(b) return not self.loans[b], "shelf " .. b end'),
    guilty = "loans%.%a: %b{} %-> nil", -- give_back or expire
    by = "lint search", says = "lost_wake", sample = "lint search" },
  { "a command that breaks an invariant", "bank",
    { "self.accounts[from] - amount", "self.accounts[from]" },
    guilty = "^transfer",
    by = "lint search sim chaos", says = "is broken", sample = "sim chaos" },
  { "a timer that breaks an invariant", "loans", NO_COUNT, guilty = EXPIRE,
    by = "lint search sim", says = "is broken" },
  { "a late timer that breaks an invariant", "loans", MONTH, NO_COUNT,
    by = "search", says = "is broken", guilty = EXPIRE },
  { "a deep branch that breaks an invariant", "loans", after_20_renewals [[
      self.loans[book] = nil; self:cancel("expire", book); self:wake(book)]],
    by = "search", says = "is broken", guilty = DEEP },
  { "a repetition that breaks an invariant", "login", { "self.alarms = 1", "" },
    by = "lint search", says = "is broken", sample = "lint",
    guilty = "^login.* 20 " },
  { "a variable in a command", "loans", VARIABLE,
    { "return true", "serial = serial + 1; return serial" }, guilty = "^lend",
    by = "lint search sim chaos", says = "serial", sample = "lint",
    steps = 2000 },
  { "a variable in a timer", "loans", VARIABLE, before(NO_COUNT[1], NOTE),
    by = "lint search sim", says = "serial", guilty = EXPIRE, steps = 2000 },
  { "a variable in a deep branch", "loans", VARIABLE, after_20_renewals(NOTE),
    by = "search", says = "serial", guilty = "^renew .* notes",
    steps = 8000 },
  { "a migration that converts twice", "loans", before("return S", [[
    function S:migrate(image)
      self:restore(image)
      for _, loan in pairs(self.loans) do loan.renewed = loan.renewed + 100 end
    end]]), by = "lint", says = "migrate must check",
    guilty = "^upgrade .*renewed: %d+ %-> 1%d%d" },
  { "a service that denies every command", "dial",
    before("self.level = level", 'self:refuse "denied"'),
    guilty = "refused %(denied%)",
    by = "lint", says = "unexercised", sample = "lint" },
  { "a list that grows beside events", "dial",
    before("self.level = level", "self[#self + 1] = level"),
    guilty = "^set .* %[%d+%] = %d",
    by = "lint", says = "grows: .* by %d+ bytes or more", sample = "lint" },
}

local function has(tools, tool)
  return (tools or ""):find(tool, 1, true) ~= nil
end

local function source_of(row)
  local text = assert(input.read(DIRECTORY .. row[2] .. ".lua"))
  for at = 3, #row do
    local first, last = text:find(row[at][1], 1, true)
    text = text:sub(1, first - 1) .. row[at][2] .. text:sub(last + 1)
  end
  return text
end

local function passes(spec)
  local function call(_, body) body() end
  local compile = rawget(_G, "loadstring") or load
  return pcall(assert(compile("local describe, it = ...\n" .. spec)), call,
    call)
end

-- A story is indented by 4, and the further changes of a row by more. Its last
-- line names the failure.
local function last_row(out)
  local rows = {}
  for row in out:gsub("\n     +", " "):gmatch "\n    ([^\n]+)" do
    rows[#rows + 1] = row:gsub("^%d%w+: ", ""):gsub("^as %S+: ", "")
  end
  return rows[#rows - 1] or ""
end

-- Returns the exit code, the report, and the finding of lint.
local function run_command(command, tool, path, row)
  -- A handler that never succeeds fails a strict run.
  local code, out, err = command:shell(("luaraft %s %s %s"):format(TOOLS[tool],
    path, row.is_partly_run and "" or "--strict"))
  if tool == "lint" then
    return code, err, select(2, assert(json.decode(out))).finding
  end
  return code, out .. err
end

-- The same for the search, without the seed that sim would run before it. A
-- search ends at its failure, but a deep one takes longer.
local function run_search(path, row)
  local _, searched = search.run { machine = path, sandbox = true, seed = 1,
    search_steps = row.steps or row.by and 40000 or 8000 }
  local found = finding.shrunk(searched.runner,
    finding.describe(searched.runner), { is_searched = true })
  local warning = searched.warnings[1]
  if warning and not found then
    found = { kind = warning.kind, text = warning.text,
      story = story.of_warning(searched.runner, warning) }
  elseif not found then
    return 0, ""
  end
  return 1, ("%s%s: %s\n%s"):format(warnings.text(searched.warnings),
    found.kind, found.text, report_story.text(found.story, "    ")), found
end

local function judge(command, tool, row)
  local path = command.root .. "/" .. DIRECTORY .. row[2] .. ".lua"
  if row[3] then
    path = command:write("m.lua", source_of(row))
  end
  local code, text, found
  if tool == "search" then
    code, text, found = run_search(path, row)
  else
    code, text, found = run_command(command, tool, path, row)
  end
  assert(code == (row.by and 1 or 0) and text:find(row.says or ""), text)
  if row.by and tool ~= "chaos" then
    assert(last_row(text):find(row.guilty), text)
  end
  local spec = found and found.spec and found.spec:gsub("DIR", command.folder)
  if spec or row.says == "lost_wake" then
    assert(not passes(spec), spec)
    assert(row.says ~= "lost_wake" or found.calls < 30, spec)
    command:write("m.lua", source_of { row[1], row[2] })
    assert(passes(spec))
  end
end

--- Defines the specs of one tool. A spec that is made for a bug must fail,
--- and must pass with the correct twin.
---@param tool "lint"|"search"|"sim"|"chaos"
---@param it fun(name: string, body: function) busted's
function corpus.define(tool, it)
  local function define(verb, row)
    local tag = has(row.sample, tool) and "#all #once" or "#full"
    it(("%s %s %s %s"):format(tool, verb, row[1], tag), function()
      local command = sim_command.open()
      local ok, message = pcall(judge, command, tool, row)
      command:close()
      assert(ok, message)
    end)
  end
  for _, row in ipairs(CORRECT) do
    define("passes", row)
  end
  for _, row in ipairs(BUGS) do
    if has(row.by, tool) then
      define("finds", row)
    end
  end
end

return corpus
