-- SPDX-License-Identifier: MIT
--
-- Runs the examples of the Lua API, and checks each result after "-->".
-- docs/reference/lua/README.md explains their form.

local Cluster = require "spec.real.cluster"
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

local function examples(page, run)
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
  examples("unit", function (source, code)
    return run_test(source, recording(code))
  end)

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
