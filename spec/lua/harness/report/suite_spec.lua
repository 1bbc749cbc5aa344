-- SPDX-License-Identifier: MIT
--
-- Tests --junit and --tap with outside readers: Python's XML parser and prove.

local json = require "raft.internal.support.json"
local sim_command = require "spec.support.sim_command"

local READ_XML = [[
import json, sys, xml.etree.ElementTree as tree
suite = tree.parse(sys.argv[1]).find("testsuite")
print(json.dumps([suite.attrib] + [
    [case.get("name"), case[0].tag, case[0].get("message"), case[0].text]
    for case in suite]))
]]

local HOSTILE = 'a\\ # SKIP <&"\233\1\nok 9.lua'

local function scenario(body)
  return 'return require "raft".scenario { run = function(cluster) ' .. body
    .. " end }"
end

describe("--junit and --tap #once", function()
  local folder

  before_each(function()
    folder = sim_command.open()
    folder:write("read.py", READ_XML)
    folder:write("good.lua", scenario "print 'not ok 1'")
  end)
  after_each(function() folder:close() end)

  local function xml()
    local code, out, err = folder:shell "python3 read.py out.xml"
    assert.equal(0, code, err)
    return select(2, assert(json.decode(out)))
  end

  local function prove()
    return folder:shell "prove --exec cat out.tap"
  end

  it("keep hostile names and messages as text", function()
    folder:write(HOSTILE,
      scenario [[error("]\93></failure>\0\255é\nBail out!\r1..7", 0)]])
    folder:write("skip.lua", scenario 'cluster:not_applicable "no\\nway"')
    folder:write("vague.lua", 'return require "raft".scenario { run = print,'
      .. ' expect = { outage = "1s" } }')
    assert.equal(1, (folder:sim("good.lua a*.lua skip.lua vague.lua --no-shrink"
      .. " --junit out.xml --tap - > out.tap")))
    local found = xml()
    assert.same({ "4", "1", "1", "1" }, { found[1].tests, found[1].failures,
      found[1].errors, found[1].skipped })
    assert.same({ "system-out", "failure", "skipped", "error" },
      { found[2][2], found[3][2], found[4][2], found[5][2] })
    assert.equal('a\\ # SKIP <&"\\xE9\\x01 ok 9.lua', found[3][1])
    assert.matches("]]></failure>", found[3][3], 1, true)
    assert.matches("\\xFFé.*luaraft sim .* %-%-seed 1", found[3][4])
    local code, out = prove()
    assert.equal(1, code)
    assert.matches("Failed tests:  2, 4\n", out)
    assert.matches("1 skipped", out)
    assert.matches("\nnot ok 2 - a\\\\ \\# SKIP ", folder:read "out.tap", 1,
      true)
    assert.not_matches("Parse errors", out)
  end)

  it("replace a good report if a file cannot be loaded", function()
    assert.equal(0, (folder:sim "good.lua --junit out.xml --tap out.tap"))
    assert.equal(0, (prove()))
    assert.equal(2, (folder:sim "gone.lua --junit out.xml --tap out.tap"))
    assert.matches("gone.lua", xml()[2][3])
    assert.matches("^TAP version 13\n1..1\nnot ok 1", folder:read "out.tap")
  end)

  it("have an error if the command is killed", function()
    folder:shell(folder:words() .. [[ sim good.lua --time 1min --junit out.xml \
      > /dev/null & pid=$!
      while [ ! -s out.xml ] && kill -0 $pid; do sleep 0.01; done
      kill -KILL $pid; wait $pid]])
    assert.equal("luaraft sim has not finished", xml()[2][3])
  end)

  it("make their directories", function()
    assert.equal(0, (folder:sim "good.lua --junit a/b/out.xml --tap c/out.tap"))
    assert.matches("<testsuite", folder:read "a/b/out.xml")
    assert.matches("\nok 1", folder:read "c/out.tap")
  end)

  it("fail the command if the last write fails", function()
    local code, _, err = folder:sim "good.lua --junit /dev/full"
    assert.equal(1, code)
    assert.matches("--junit: cannot write", err, 1, true)
  end)

  it("are refused before the run if they cannot be written", function()
    for words, text in pairs { ["--junit read.py"] = "is not a JUnit report",
      ["--tap good.lua"] = "this command reads it",
      ["--tap good.lua/dir"] = "cannot write good.lua/dir",
      ["--junit ./"] = "cannot write ./: ",
      ["--tap - --junit -"] = "expected different files" } do
      local code, out, err = folder:sim("good.lua " .. words)
      assert.same({ 2, "" }, { code, out })
      assert.matches(text, err, 1, true)
    end
  end)
end)
