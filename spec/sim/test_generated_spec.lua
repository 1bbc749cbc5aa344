-- SPDX-License-Identifier: MIT
--
-- luaraft test in generated projects. Comments, the names of locals and unused
-- data change nothing, and each test is reported once, as tested or not.

local helper = require "spec.support.helper"
local json = require "raft.internal.support.json"
local random = require "raft.internal.support.random"
local sim_command = require "spec.support.sim_command"

-- In these texts, $1 to $3 are locals, @self is the file's own path, and @other
-- is that of another file. A file with @bug is correct if that is 2.
local SERVICE = [[
local $1 = require "raft.service"
local $2 = $1.new()
for _ in require("raft.ordered").pairs { a = 1 } do end
function $2:init() self.count = 0 end
function $2.command:add() self.count = (self.count + 1) % @bug end
$1.invariant($2, "small", function(self) return self.count < 2 end)
return $2]]
local PLAIN = [[
local function $1() return 1 end
local function $2() return { apply = $1, query = $1 } end
return { new = $2, apply = $1, commands = $1 }]]
local SCENARIO = [[
local $1 = require("raft").scenario
local $2 = { seed = 1, run = function() assert(@bug == 2) end }
return $1($2)]]
local SPEC = [[
local $1, $2 = "@other", false
it("runs", function()
  assert(io.open("ran", "a")):write("@self\n"):flush()
  assert($1 and not $2 and @bug == 2)
end)]]

local KINDS = {
  { text = SERVICE }, { text = PLAIN }, { text = SCENARIO },
  { text = SPEC, suffix = "_spec" }, { text = SPEC, suffix = "_spec" },
  { text = "typo()\n" .. SERVICE }, { text = "ngx.log()\n" .. PLAIN },
  { text = "typo()\n" .. SCENARIO },
  { text = PLAIN:gsub("%$2%(%)", "$2($3) assert($3 == 5)") },
  { is_script = true, text = [[
local function $1() return os.getenv "HOME" end
local $3, $2 = 1, function() end
$1($2($3))]] },
  { is_script = true, text = "local $1 = 0\nwhile true do $1 = $1 + 1 end" },
}
local FOLDERS = { "", "", "src/", "src/", "lua/", "app/", "spec/", "tests/",
  "scenarios/", "spec/fixtures/" }
local LOCALS = { "new", "apply", "commands", "scenario", "init", "sandbox",
  "upgrade_from", "Options" }
local COMMENTS = { 'see "@other"', "the usual scenario (one shop)",
  'require "raft.service"', "function S.command:add() end", "it's [[ open",
  "function M.new(options) end function M:apply() end", "{ sandbox = false }",
  "M.commands = f", "function S:init(options)", 'require("raft").scenario {' }
local DATA = { 'return { new = 1, apply = 2, commands = "x", "raft.service" }',
  'return { "@other", [[function M.new() end function M:apply() end]] }' }
local BUSTED = { "{}", '{ ROOT = { "spec" } }', '{ ROOT = { "src", "spec" } }',
  '{ ["exclude-pattern"] = "[1-3]" }' }

local FIND = [[
local fates = {}
for part, list in
  pairs(require("raft.internal.cli.test.runner.project").find {}) do
  for _, file in ipairs(list) do
    table.insert(fates, { file.path, part, file.verdict or "runs" })
  end
end
print(require("raft.internal.support.json").encode(fates))]]

local function pick(dice, list)
  return list[dice:number(#list)]
end

-- Returns a project, the same one with changes that must not matter, and the
-- paths of its machines, scenarios and specs.
local function generate(seed)
  local dice, files, tests = random.new(seed), {}, {}
  for at = 1, 8 do
    local kind = pick(dice, KINDS)
    files[at] = { text = kind.text, path = ("%sf%d%s%s.lua"):format(
      pick(dice, FOLDERS), at, ("x"):rep(at), kind.suffix or "") }
    tests[files[at].path] = not kind.is_script or nil
  end
  local function other() return pick(dice, files).path end
  local plain = { [".busted"] = "return { default = " .. pick(dice, BUSTED)
    .. " }", ["spec/empty_spec.lua"] = "" }
  local changed = { [".busted"] = plain[".busted"],
    ["spec/empty_spec.lua"] = ('-- "%s"'):format(other()) }
  tests["spec/empty_spec.lua"] = true
  for _, file in ipairs(files) do
    local text = file.text:gsub("@(%a+)", { self = file.path, other = other(),
      bug = dice:number(4) == 1 and 3 or 2 })
    local shift = dice:number(#LOCALS)
    plain[file.path] = text:gsub("%$", "v")
    changed[file.path] = text:gsub("%$(%d)", function(n)
      return LOCALS[(tonumber(n) + shift) % #LOCALS + 1]
    end):gsub("[^\n]+", function(line)
      return pick(dice, { "%s", "%s -- %s", "%s --[=[\n%s ]=]" }):format(line,
        (pick(dice, COMMENTS):gsub("@other", other)))
    end)
  end
  local folder, data = pick(dice, FOLDERS), pick(dice, DATA)
  -- A path in scenarios/ makes a machine tested, since helpers may hold it.
  changed[folder .. "data.lua"] =
    data:gsub("@other", folder == "scenarios/" and "none.lua" or other)
  return plain, changed, tests
end

-- Calls 'look' in a new directory with these files.
local function with_project(files, look)
  local project = sim_command.open()
  project:shell "mkdir -p src lua app tests scenarios spec/fixtures; touch ran"
  for path, text in pairs(files) do
    project:write(path, text)
  end
  local ok, result = pcall(look, project)
  project:close()
  assert(ok, result)
  return result
end

local function fates_in(project)
  project:write(".find", FIND)
  local _, out, err = project:shell(project:words():match "%S+" .. " .find")
  local fates = {}
  for _, row in ipairs(select(2, assert(json.decode(out))) --[[@as table]]) do
    assert.is_nil(fates[row[1]], err)
    if not (row[1]:find "data" and row[3] == "skipped"
       and row[2] ~= "untested") then
      fates[row[1]] = row[2] .. " " .. row[3]
    end
  end
  return fates
end

-- Returns the exit code, and whether each file was tested.
local function report_in(project)
  local code, out, err = project:shell(project:words() .. " test --json")
  local _, result = assert(json.decode(out))
  local report, specs, ran = { code = code }, {}, {}
  for _, case in ipairs(result.cases) do
    for _, path in ipairs(case.files or {}) do
      report[path], specs[path] = "tested", true
    end
    if case.file and case.part ~= "specs" and case.verdict ~= "skipped" then
      report[case.file] = "tested"
    elseif case.file and case.text == "it is no scenario"
       and not case.file:find "data" then
      report[case.file] = "skipped"
    end
  end
  for _, file in ipairs(result.untested) do
    assert.is_nil(report[file.path], err)
    report[file.path] = "not tested"
  end
  for path in project:read "ran":gmatch "[^\n]+" do
    ran[path] = true
  end
  assert.same(ran, specs, err)
  assert.equal(#result.untested,
    tonumber(err:match "; (%d+) not tested[^\n]*\n$" or 0), err)
  return report
end

local function check(seed, look)
  local plain, changed, tests = generate(seed)
  local before = with_project(plain, look)
  assert.same(before, with_project(changed, look), "seed " .. seed)
  for path in pairs(tests) do
    assert.truthy(before[path], ("seed %d: %s is lost"):format(seed, path))
  end
end

describe("luaraft test in a generated project #once", function()
  it("sorts each test once, whatever its comments and locals #all", function()
    for seed in helper.seeds(helper.full and 200 or 8) do
      check(seed, fates_in)
    end
  end)

  it("reports each test once, with the same verdict #full", function()
    for seed in helper.seeds(12) do
      check(seed, report_in)
    end
  end)
end)
