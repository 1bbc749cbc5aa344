-- SPDX-License-Identifier: MIT
--
-- luaraft lab as a learner runs it, and the pages of the course.

local command_line = require "spec.support.command_line"
local constants = require "spec.support.constants"
local course = require "raft.lab.course"
local languages = require "raft.lab.languages"
local rules = require "raft.lab.rules"
local sim_command = require "spec.support.sim_command"
local whole_file = require "spec.support.whole_file"

local function solution(stage, from, to)
  local source = languages.solution(languages.all[1], stage)
  local first, last = source:find(from or "", 1, true)
  return source:sub(1, first - 1) .. (to or "") .. source:sub(last + 1)
end

describe("luaraft lab #once", function()
  local command

  local function lab(words)
    return command:shell("cd 'my raft' && luaraft lab " .. words)
  end

  local function write(source)
    command:write("my raft/my_raft.lua", source)
  end

  before_each(function()
    command = sim_command.open()
    assert.equal(0, (command:shell "luaraft lab new 'my raft'"))
  end)
  after_each(function() command:close() end)

  it("leads from the skeleton to the next stage", function()
    local code, out = lab "check"
    assert.equal(1, code)
    assert.matches("First broken rule: timeout_starts_election", out)
    assert.equal(0, (lab "solution 1 > my_raft.lua"))
    code, out = command:shell "luaraft lab check 1 --dir 'my raft'"
    assert.equal(0, code)
    assert.matches("Stage 1 passes. Next: my raft/stages/02/README.md", out)
    code, out = lab "check"
    assert.equal(1, code)
    assert.matches("cut_off.lua passes.*Stage 2 fails", out)
  end)

  it("prints the failure of the manual, and commands that work", function()
    write(solution(2, " and is_free", ""))
    local code, out = lab "check 2"
    local page = whole_file.read "docs/learning.md"
    assert.equal(1, code)
    local shown = page:match "```\n(Stage 2: .-)```"
    assert.equal(shown, out:sub(1, #shown))
    assert.matches("luaraft play failure.lua\n.*Its page is stages/02/", out)
    code, out = command:shell("cd 'my raft'; "
      .. out:match "luaraft sim[^\n]*text" .. " --view")
    assert.equal(1, code)
    assert.matches("to 3: vote_result granted=yes term=1.*election_safety", out)
  end)

  it("does not guess if no rule is broken", function()
    write(solution(2, "  state.role = \"leader\"", "  do return end")
      :gsub("votes%[from%] = true", "")
      :gsub('"vote_result", granted', '"answer", granted')
      :gsub('on%("vote_result"', 'on("answer"'))
    local _, out = lab "check 2"
    assert.matches("Broken property: liveness.*No rule that the course", out)
  end)

  it("names errors of the program, and fields that it lacks", function()
    write(solution(1, "state.term + 1", "state.trem + 1"))
    assert.matches("raised an error\n.- s: my_raft.lua:%d+: attempt",
      select(2, lab "check 1"))
    write(solution(2, "granted = granted", "ok = granted"))
    assert.matches('"vote_result": granted: expected true',
      (select(2, lab "check 2"):gsub("%s+", " ")))
    write "local node = ...\nwhile true do end"
    assert.matches("my_raft.lua:2: more than", select(2, lab "check 1"))
    write "local node = ...\nif"
    local code, _, err = lab "check 1"
    assert.equal(2, code)
    assert.matches("^luaraft lab: my_raft.lua:2: ", err)
  end)

  it("names a type of message that has another name", function()
    for kind, stage in pairs { vote = 2, vote_result = 2, append = 3 } do
      write((solution(stage):gsub('type = "' .. kind .. '"', 'type = "mine"')
        :gsub('on%("' .. kind .. '"', 'on("mine"')))
      assert.matches(('no message of the type "%s" was sent'):format(kind),
        (select(2, lab("check " .. stage)):gsub("%s+", " ")))
    end
  end)

  it("tells the run up to a broken rule, if a storm follows", function()
    write(solution(1, "set_term(state.term + 1,", [[
      local function storm() node:after("storm", "0ms", storm) end
      node:after("storm", "1ms", storm)
      set_term(state.term,]]))
    finally(constants.lower("raft.internal.harness.program.turns",
      "STORM_TURNS", 50000, 1000))
    local _, out = command_line.run { "lab", "check", "1", "--dir",
      command.folder .. "/my raft" }
    assert.matches("a storm.*campaign_in_new_term.*The rule breaks", out)
  end)

  it("replaces no file, and refuses wrong arguments", function()
    write "mine"
    local code, _, err = command:shell "luaraft lab new 'my raft'"
    assert.equal(1, code)
    assert.matches("exists", err)
    assert.equal("mine", command:read "my raft/my_raft.lua")
    for words, pattern in pairs { ["check 11"] = "stage from 1 to 10",
      solution = "got none", new = "expected a directory",
      ["check --dir stages"] = "luaraft lab new DIR" } do
      code, _, err = lab(words)
      assert.equal(2, code)
      assert.matches(pattern, err)
    end
  end)
end)

describe("the page of a stage #once", function()
  for number, stage in ipairs(course.stages) do
    it("names the scenarios and the new rules of stage " .. number, function()
      local page = course.read(course.folder(number) .. "README.md")
      local named, wanted = {}, {}
      for name in page:match "ules: (.-)%.\n":gmatch "`(.-)`" do
        named[#named + 1] = name
      end
      for name in page:gmatch "%]%(([%w_]+)%.lua%)" do
        named[#named + 1] = name
      end
      for _, rule in ipairs(rules) do
        wanted[#wanted + 1] = rule.stage == number and rule.name or nil
      end
      for _, row in ipairs(stage) do
        wanted[#wanted + 1] = row[1]
      end
      assert.same(wanted, named)
    end)
  end
end)
