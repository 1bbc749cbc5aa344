-- SPDX-License-Identifier: MIT
--
-- Tests where luaraft sim writes its results, and which files it must never
-- overwrite.

local sim_command = require "spec.support.sim_command"

local STORY = [[
-- mine
return require "raft".scenario { run = function(cluster)
  cluster:await_leader()
end }
]]

describe("luaraft sim #once", function ()
  local command

  before_each(function ()
    command = sim_command.open()
    command:write("a.lua", STORY)
    command:write("b.lua", STORY)
  end)

  after_each(function ()
    command:close()
  end)

  local function check_sources()
    assert.equal(STORY, command:read "a.lua")
    assert.equal(STORY, command:read "b.lua")
  end

  it("--view without = does not treat the scenario as its output", function ()
    local code, out = command:sim "--view a.lua b.lua"
    assert.equal(0, code)
    assert.matches("^a.lua: 1 seed.*\n  page: a%-1.html\n.*b.lua: 1 seed.*"
      .. "\n  page: b%-1.html\n2 seeds ran; failures: none\n$", out)
    check_sources()
    for _, words in ipairs { "--view page.html a.lua", "a.lua --view=page.html",
      "a.lua --view page.html" } do
      code, out = command:sim(words)
      assert.equal(0, code)
      assert.matches("^a.lua: [^\n]+\n[^\n]+\n  page: page.html\n1 seed ran;",
        out)
    end
  end)

  it("refuses to write over anything but an earlier result", function ()
    command:write("h.jsonl", "{}\n")
    command:write("index.html", "<!DOCTYPE html>\n<p>mine\n")
    for words, said in pairs {
      ["b.lua --view=a.lua"] = "--view: a.lua: it exists and is not a page of"
        .. " luaraft: choose another name, or remove it first",
      ["b.lua --view=index.html"] = "--view: index.html: it exists and",
      ["b.lua --record a.lua"] = "--record: a.lua: it exists and is not a"
        .. " recorded schedule: choose",
      ["b.lua --record ./b.lua"] = "--record: ./b.lua: this command reads it",
      ["b.lua --history h.jsonl"] = "--history: h.jsonl: it exists and is not"
        .. " a history: choose",
    } do
      local code, out, err = command:sim(words)
      assert.same({ 2, "" }, { code, out }, words)
      assert.matches("luaraft sim: " .. said, err, 1, true)
    end
    check_sources()
    assert.equal("{}\n", command:read "h.jsonl")
  end)

  it("keeps what was at a name that is given", function ()
    for option, name in pairs { view = "run.html", record = "run.lua" } do
      local second = name:gsub("%.", "-2.")
      local words = ("a.lua --%s=%s --seed "):format(option, name)
      assert.equal(0, (command:sim(words .. 1)))
      local first = command:read(name)
      local code, out = command:sim(words .. 2)
      assert.equal(0, code)
      assert.matches((": %s (the earlier one: %s)\n"):format(name, second),
        out, 1, true)
      assert.equal(first, command:read(second))
      assert.not_equal(first, command:read(name))
      -- A run with identical output must not create a third file.
      out = select(2, command:sim(words .. 2))
      assert.matches(": " .. name .. "\n", out, 1, true)
    end
    local _, names = command:shell "ls"
    assert.equal("a.lua\nb.lua\nerr\nrun-2.html\nrun-2.lua\nrun.html\n"
      .. "run.lua\n", names)
  end)

  it("numbers a name that it chooses", function ()
    command:write("c.lua", [[
return require "raft".scenario { run = function(cluster)
  cluster:await_leader()
  error "x"
end }
]])
    command:write("c-1-small.lua", STORY)
    for _ = 1, 2 do
      local code, out = command:sim "c.lua"
      assert.equal(1, code)
      assert.matches("  shrunk to .- runs: c%-1%-small%-2.lua", out)
    end
    assert.equal(STORY, command:read "c-1-small.lua")
  end)
end)
