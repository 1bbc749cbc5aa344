-- SPDX-License-Identifier: MIT
--
-- Runs the examples of the Lua API, and checks each result after "-->". Each
-- page must have one.
-- docs/reference/lua/README.md explains their form.

local Cluster = require "spec.real.cluster"
local lfs = require "lfs"
local ordered = require "raft.ordered"
local raft = require "raft"
local usage = require "scripts.lib.reference.lua.usage"
local whole_file = require "spec.support.whole_file"

local compile = loadstring or load -- luacheck: ignore 113

-- Begins a command or a test. It collects the outcomes of the lines with "-->".
local RECORDER = [[
local outcomes = {}
local function record(ok, ...)
  local outcome = { ok = ok }
  for i = 1, select("#", ...) do
    outcome["result" .. i] = select(i, ...)
  end
  table.insert(outcomes, outcome)
end
]]

-- Returns the body of a function that runs the code, and returns its outcomes.
local function recording(code)
  return RECORDER .. code:gsub("([^\n]+) %-%-> [^\n]+",
    "record(pcall(function () return %1 end))") .. "return outcomes\n"
end

local function check_results(outcome, line, ...)
  assert(outcome.ok, outcome.result1)
  for i = 1, select("#", ...) do
    local shown, result = select(i, ...), outcome["result" .. i]
    if shown == "…" then
      assert.is_string(result, line)
    else
      assert.same(shown, result, line)
    end
  end
end

local function check(code, outcomes)
  local count = 0
  for line, shown in code:gmatch "([^\n]+)%-%-> *([^\n]*)" do
    count = count + 1
    local outcome = outcomes[count]
    local problem = shown:gsub("^refused: (.*)", "error: refused(%1)")
      :match "^error: (.*)"
    if problem then
      assert.is_false(outcome.ok, line)
      assert.matches(problem, outcome.result1, 1, true)
    else
      local word = shown:match "^%a[%w_]*$" -- an undefined name would be nil
      assert(not word or word == "nil" or word == "true" or word == "false",
        shown)
      check_results(outcome, line,
        assert(compile("local raft = ...; return " .. shown))(raft))
    end
  end
  assert(count > 0, "the example shows no result")
end

local function write_machine(source)
  local reserved = os.tmpname()
  whole_file.write(reserved .. ".lua", source)
  os.remove(reserved)
  return reserved .. ".lua"
end

local function run_test(source, test)
  local path, unit = write_machine(source), nil
  finally(function ()
    os.remove(path)
    if unit then
      unit:close()
    end
  end)
  unit = raft.unit(path)
  return assert(compile("local unit = ...\n" .. test:gsub("shop%.lua", path)))(
    unit)
end

local function run_service(opening, code)
  local top, place, body = code:match "^(.-)%-%- In a (%a+):\n(.*)"
  if place == "test" then
    return run_test(opening .. top .. "return S", recording(body))
  end
  assert.equal("command", place)
  return run_test(opening .. top .. "function S.command:example()\n"
    .. recording(body) .. "end\nreturn S",
    'return (select(2, assert(unit:propose { "example" })))')
end

local function opening_of(page)
  return usage.read(page).introduction:match "```lua\n(.-\n)```"
end

-- The pages whose functions have examples of their own.
local has_examples = {}

local function examples(page, run)
  has_examples[page] = next(usage.read(page).examples) ~= nil
  for name, code in ordered.pairs(usage.read(page).examples) do
    it(name, function ()
      check(code, run(opening_of(page), code))
    end)
  end
end

describe("the example in the Lua API #once", function ()
  examples("service", run_service)
  examples("arguments", run_service)
  examples("records", run_service)
  examples("callers", run_service)
  examples("leases", run_service)

  describe("with a real member", function ()
    local cluster, path

    lazy_setup(function ()
      path = write_machine(opening_of "client")
      cluster = Cluster.new { count = 1, member = { machine = path } }
      cluster:start_all()
      cluster:ready()
    end)

    lazy_teardown(function ()
      cluster:close()
      os.remove(path)
    end)

    examples("client", function (_, code)
      local client = cluster:client { timeout = "30s" }
      finally(function () client:close() end)
      local body = recording(code):gsub("127%.0%.0%.1:7001",
        cluster.addresses[1])
      return assert(compile("local client = ...\n" .. body))(client)
    end)
  end)
end)

-- These examples need a member, at 127.0.0.1:7001 and in data/1.
local NEEDS_MEMBER = { admin = true, backup = true, plain = true, state = true }

-- The examples run in a directory of their own.
local ROOT = lfs.currentdir()
local LUA = Cluster.COMMAND:match "%S+"

local function absolute(path)
  return (path:gsub("[^;]+", function (one)
    return one:find "^/" and one or ROOT .. "/" .. one
  end))
end

local function run_in(dir, arguments)
  local code, out = Cluster.sh(("cd %s && LUA_PATH='%s' LUA_CPATH='%s' %s %s")
    :format(dir, absolute(package.path), absolute(package.cpath), LUA,
      arguments))
  assert.equal(0, code, out)
  return out
end

-- A block that begins with a file's name is that file. One that returns a
-- scenario must pass. Any other must print what follows each "-->".
local function run_block(dir, code)
  local name = code:match "^%-%- (%S+%.lua)\n"
  whole_file.write(dir .. "/" .. (name or "example.lua"), code)
  if name then
    return false
  elseif ("\n" .. code):find "\nreturn " then
    assert.matches("failures: none\n$", run_in(dir,
      ROOT .. "/scripts/luaraft sim example.lua --seeds 1..3"))
  else
    local promised = ""
    for text in code:gmatch "%-%-> ([^\n]*\n)" do
      promised = promised .. text
    end
    assert(promised ~= "", "the example shows no result")
    assert.equal(promised, (run_in(dir, "example.lua"):gsub("\t", " ")))
  end
  return true
end

local function run_opening(page)
  local cluster = Cluster.new { count = 1, member = { machine = "raft.kv" } }
  finally(function () cluster:close() end)
  if NEEDS_MEMBER[page] then
    cluster:start_all()
    cluster:ready()
  elseif page == "lab" then
    run_in(cluster.dir, ROOT .. "/scripts/luaraft lab solution 2 > my_raft.lua")
  end
  local opening = whole_file.read("docs/reference/lua/" .. page .. ".md")
    :match "^(.-)\n## ":gsub("127%.0%.0%.1:7%d+", cluster.addresses[1])
    :gsub('"data/1"', '"1"')
  local has_run = false
  for code in opening:gmatch "```lua\n(.-\n)```" do
    has_run = run_block(cluster.dir, code) or has_run
  end
  assert(has_run, "expected an example before the page's first section")
end

describe("the first example of the page #once", function ()
  for file in lfs.dir "docs/reference/lua" do
    local page = file:match "^(%l.*)%.md$"
    if page and not has_examples[page] then
      it(page .. (page == "chaos" and " #slow" or ""), function ()
        run_opening(page)
      end)
    end
  end
end)
