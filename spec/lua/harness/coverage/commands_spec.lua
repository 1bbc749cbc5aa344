-- SPDX-License-Identifier: MIT
--
-- commands_spec.lua - what sim and lint say about lines that never ran.

local json = require "raft.internal.support.json"
local scenario_file = require "raft.internal.harness.scenario.file"
local sim_command = require "spec.support.sim_command"

local MACHINE = [[
local M = {}
function M.new() return setmetatable({ n = 0 }, { __index = M }) end
function M:apply(n)
  if n == 1 then
    self.n = 1
  elseif n == 2 then
    self.n = 2 -- </pre><script>$data ]] .. "\255" .. [[

  end
end
function M:snapshot() return self.n end
function M:restore(n) self.n = n end
function M.commands() return 1 end
return M
]]

describe("coverage in a command #slow", function()
  local command

  local function scenario(name, body)
    return command:write(name, ([[return require("raft").scenario {
      machine = "m.lua", run = function(cluster)
        local client = cluster:client()
        %s
      end }]]):format(body))
  end

  local function has(text, part)
    assert(text:find(part, 1, true), text)
  end

  before_each(function()
    command = sim_command.open()
    command:write("m.lua", MACHINE)
    scenario("one.lua", "client:propose(1)")
  end)
  after_each(function() command:close() end)

  it("is one line before the last, and is marked on the page", function()
    local code, out = command:sim "one.lua --strict --twice --view p.html"
    assert.equal(0, code)
    has(out, "\nlines: 7 of 10 ran (70%); never: m.lua:6-7, 11\n"
      .. "1 seed ran; failures: none\n")
    has(command:read "p.html", "never  </small>    self.n = 2 -- &lt;/pre&gt;"
      .. "&lt;script&gt;$data \\xFF</mark>")
  end)

  it("marks an unmeasured branch on the page", function()
    command:write("m.lua", (MACHINE:gsub("self.n = 1", "if n > 5 then %0 end")))
    command:sim "one.lua --view p.html"
    has(command:read "p.html", "never ran, 1 with an unmeasured branch<")
    has(command:read "p.html", "1x?  </small>    if n &gt; 5")
  end)

  it("sums seeds, jobs and files, and counts each entry once", function()
    scenario("two.lua", "client:propose(2)")
    command:sim "one.lua two.lua --seeds 1..3 --jobs 2 --lcov a"
    command:sim "one.lua two.lua --seeds 1..3 --lcov b"
    -- LuaJIT counts a line again after a call, such as that of a write barrier.
    local writes = rawget(_G, "jit") and 6 or 3
    has(command:read "a",
      ("DA:4,6\nDA:5,%d\nDA:6,3\nDA:7,%d\n"):format(writes, writes))
    assert.equal(command:read "a", command:read "b")
  end)

  it("leaves the trace as it is", function()
    local _, out = command:sim "one.lua --json"
    local _, result = assert(json.decode(out))
    local plain = scenario_file.load(command.folder .. "/one.lua"):run()
    assert.is_nil(plain.line_hits)
    assert.equal(plain.trace_hash, result.trace_hash)
    assert.same({ 6, 7 }, result.coverage.files[1].missed[1])
  end)

  it("fails sim below a share, in every report", function()
    assert.equal(0, (command:sim "one.lua --min-coverage 70"))
    local code, out, err
      = command:sim "one.lua --min-coverage 70.1 --json --tap t"
    assert.equal(1, code)
    has(out, '"ok":false,"text":"expected at least 70.1% of the lines')
    has(err, "failures: coverage 1\n")
    has(command:read "t", "not ok 2 - coverage")
  end)

  it("fails lint below a share, or without lines", function()
    local lint = "luaraft lint --commands 20 --min-coverage 81 --lcov a "
    local code, out = command:shell(lint .. "m.lua")
    assert.equal(1, code)
    has(out, "lines: 8 of 10 ran (80%); never: m.lua:6-7\ncoverage: ")
    has(command:read "a", "LF:10\nLH:8\nend_of_record\n")
    has(select(2, command:shell(lint .. "raft.kv")), "a machine of your own")
  end)

  it("keeps the texts of upgrades apart", function()
    command:shell "mkdir new"
    command:write("new/m.lua", (MACHINE:gsub("return M\n",
      "function M:migrate(n) self.n = n end\n%0")))
    scenario("up.lua", [[client:propose(1)
      assert(cluster:upgrade "new/m.lua")
      client:propose(2)]])
    local _, out = command:sim "up.lua --lcov a"
    has(out, "m.lua:6-7, 11, new/m.lua:5\n")
    assert.equal(2, select(2, command:read("a"):gsub("SF:", "")))
  end)

  it("refuses wrong options before it runs", function()
    for _, words in ipairs { "sim one.lua --lcov m.lua",
      "lint m.lua --lcov m.lua", "sim one.lua --lcov no/a",
      "sim one.lua --min-coverage 101" } do
      local code, out = command:shell("luaraft " .. words)
      assert.same({ 2, "" }, { code, out })
    end
    assert.equal(MACHINE, command:read "m.lua")
  end)
end)
