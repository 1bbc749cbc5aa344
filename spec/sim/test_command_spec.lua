-- SPDX-License-Identifier: MIT
--
-- luaraft test: its parts, its verdict, and the failures that it keeps.

local json = require "raft.support.json"
local sim_command = require "spec.support.sim_command"
local whole_file = require "spec.support.whole_file"

-- The count reaches 3, where it must not be.
local BROKEN = [[
local service, limit = require "raft.service", require "limit"
local S = service.new()
function S:init() self.count = 0 end
function S.command:add() self.count = (self.count + 1) % limit.n end
service.invariant(S, "small", function(self) return self.count < 3 end)
return S]]

local SCENARIO = 'return require("raft").scenario { %s }'
local PASSES = SCENARIO:format "run = function() end"

describe("luaraft test #once", function()
  local project

  before_each(function()
    project = sim_command.open()
    project:shell "mkdir spec scenarios bin"
    local _, cpath = project:shell 'printf %s "$LUA_CPATH"'
    project:write("bin/luaraft", ("#!/bin/sh\nLUA_CPATH='%s' exec %s \"$@\"\n")
      :format(cpath, project:words()))
    project:shell "chmod +x bin/luaraft"
  end)
  after_each(function() project:close() end)

  -- Returns the exit code, the verdicts by part and file, and the whole result.
  local function test(words, before)
    local code, out, err = project:shell(("PATH=$PWD/bin:$PATH; %s\n"
      .. "luaraft test --json %s"):format(before or "", words or ""))
    local _, result = assert(json.decode(out))
    local verdicts = {}
    for _, case in ipairs(result.cases) do
      verdicts[case.part .. " " .. (case.file or "-")] = case.verdict
    end
    return code, verdicts, err
  end

  local function listed(pattern)
    return (select(2, project:shell("echo " .. pattern)))
  end

  it("runs a failure that was kept as docs/scenarios.md shows", function()
    project:write("shop-17-small.lua", SCENARIO:format "run = error")
    local code, out, err = project:shell("rmdir scenarios\n" .. whole_file.read
      "docs/scenarios.md":match "## Keep it as a test.-```sh\n(.-)```")
    assert.equal(1, code, out .. err)
    assert.matches("failed +scenarios/paid_twice.lua", out)
  end)

  it("keeps a failure once, which fails until the fix", function()
    project:write("a b.lua", BROKEN)
    project:write("limit.lua", "return { n = 4 }")
    local code, verdicts, err = test "--view=page.html --junit out.xml"
    assert.equal(1, code, err)
    assert.equal("failed", verdicts["seeds a b.lua"])
    assert.is_nil(verdicts["lint limit.lua"])
    assert.matches("kept as scenarios/a_b%-1%-small.lua", err)
    assert.matches("is broken", project:read "page.html")
    assert.matches('tests="6" failures="2"', project:read "out.xml")

    project:write("a b.lua", "\n" .. BROKEN) -- the failure has another line
    for _, words in ipairs { "", "'a b.lua'" } do
      code, verdicts = test(words)
      assert.equal(1, code)
      assert.equal("failed",
        verdicts["kept failures scenarios/a_b-1-small.lua"])
    end
    assert.equal("a b.lua limit.lua scenarios/a_b-1-small.lua\n",
      listed "*.lua scenarios/*")

    project:write("limit.lua", "return { n = 3 }")
    code, verdicts, err = test "--time 200ms"
    assert.equal(0, code, err)
    assert.equal("passed", verdicts["search a b.lua"])
    assert.equal(0, (project:shell "cd scenarios && luaraft sim *.lua"))
  end)

  it("keeps lint's spec, once, if no scenario has the failure", function()
    project:write("s.lua", BROKEN)
    project:write("limit.lua", "return { n = 4 }")
    project:shell "rmdir scenarios; touch scenarios"
    local parts = { "lint s.lua", "kept failures spec/s_found_spec.lua" }
    for _, part in ipairs(parts) do
      local code, verdicts, err = test()
      assert.same({ 1, "failed" }, { code, verdicts[part] }, err)
      assert.equal("spec/s_found_spec.lua\n", listed "spec/*")
    end
  end)

  it("runs a failure that was kept among the specs", function()
    project:write("s.lua", BROKEN)
    project:write("limit.lua", "return { n = 4 }")
    project:write("spec/old.lua", [[return require("raft.drive").scenario {
      machine = "s.lua", steps = { { "propose", { "add" } },
        { "propose", { "add" } }, { "propose", { "add" } } } }]])
    local code, verdicts = test()
    assert.equal(1, code)
    assert.equal("failed", verdicts["kept failures spec/old.lua"])
  end)

  it("skips what it cannot simulate, but no broken file", function()
    project:write("client.lua", 'io.write "hello"')
    project:write("scenarios/ok.lua", 'print "noise" ' .. PASSES)
    project:write("scenarios/helper.lua", "return { help = function() end }")
    project:write("scenarios/real.lua", SCENARIO:format
      'run = function(cluster) cluster:not_applicable "real" end')
    local code, verdicts, err = test()
    assert.equal(0, code, err)
    assert.equal("passed", verdicts["scenarios scenarios/ok.lua"])
    assert.equal("skipped", verdicts["scenarios scenarios/real.lua"])
    assert.equal("skipped", verdicts["lint client.lua"])

    project:write("typo.lua", 'require "raft.service" servce.new()')
    project:write("scenarios/typo.lua", "return (")
    code, verdicts = test()
    assert.equal(2, code)
    assert.equal("error", verdicts["lint typo.lua"])
    assert.equal("error", verdicts["scenarios scenarios/typo.lua"])
  end)

  it("does not pass if nothing was tested", function()
    assert.equal(2, (test()))
    assert.equal(2, (test "missing.lua"))
    project:write("scenarios/ok.lua", PASSES)
    assert.equal(3, (test "--time 1us"))
  end)

  it("gives a scenario the newest defaults, unless it has its own", function()
    local fails = "run = function() assert(false) end"
    project:write("scenarios/new.lua", SCENARIO:format(fails))
    project:write("scenarios/old.lua",
      SCENARIO:format('defaults = "1.6", ' .. fails))
    local _, _, err = test()
    assert.matches("new.lua %-%-seed 1 %-%-defaults 1.8 %-%-strict", err)
    assert.matches("old.lua %-%-seed 1 %-%-defaults 1.6 %-%-strict", err)
    assert.equal("scenarios/new.lua scenarios/old.lua\n", listed "scenarios/*")
  end)

  it("tells a failed spec from a busted that is missing or dies", function()
    project:write("scenarios/ok.lua", PASSES)
    project:write("spec/a_spec.lua", 'it("a", function() require "raft" end)')
    assert.equal(0, (test()))
    project:write("b_spec.lua", 'it("b", function() error "no" end)')
    assert.equal(1, (test()))
    assert.equal(3, (test("", "for tool in " .. project:words():match "%S+"
      .. " sh; do ln -s $(command -v $tool) bin; done; PATH=$PWD/bin")))
    for _, ending in ipairs { "kill -9 $$", "exit 0" } do
      project:write("bin/busted", "#!/bin/sh\necho 'ok 1 - a'; " .. ending)
      assert.equal(2, (test("", "chmod +x bin/busted")))
    end
  end)

  it("never passes after Ctrl-C, and counts a failure before it", function()
    project:write("spec/a_spec.lua", "")
    project:write("scenarios/ok.lua", PASSES)
    for line, expected in pairs { ["ok 1 - a"] = 3, ["not ok 1 - a"] = 1 } do
      project:write("bin/busted", ("#!/bin/sh\n[ $1 = --version ] && exit\n"
        .. "echo '%s'; kill -INT $PPID; sleep 60"):format(line))
      local code, verdicts = test("", "chmod +x bin/busted")
      assert.equal(expected, code)
      assert.equal("skipped", verdicts["scenarios scenarios/ok.lua"])
    end
  end)
end)
