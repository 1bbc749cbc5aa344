-- SPDX-License-Identifier: MIT
--
-- Tests the tidy rules that reserve an operation for a single module.
local once = require "scripts.lib.rules.once"

-- Returns a rule's complaints about a file, each as "line: text".
local function said(rule, path, content)
  local lines = {}
  for _, one in ipairs(once[rule] { path = path, text = content }) do
    lines[#lines + 1] = ("%d: %s"):format(one.line, one.text)
  end
  return table.concat(lines, "\n")
end

describe("tidy: commands", function ()
  it("are run by the shell module alone", function ()
    for _, path in ipairs { "lua/raft/x.lua", "scripts/x.lua" } do
      assert.equal("2: os.execute: use raft.internal.support.shell",
        said("commands", path, "\nos.execute('rm -rf ' .. dir)"))
      assert.equal("1: io.popen: use raft.internal.support.shell",
        said("commands", path, "local popen = io.popen"))
    end
    assert.equal("2: os.execute: use raft.internal.support.shell",
      said("commands", "scripts/x", "#!/usr/bin/env lua5.4\nos.execute 'ls'"))
    assert.equal("", said("commands", "lua/raft/x.lua",
      "-- os.execute\nlocal words = { ['io.popen'] = 1 }"))
    assert.equal("", said("commands", "spec/x.lua", "os.execute(x)"))
  end)

  it("must be string literals", function ()
    local computed = ": a computed line for a shell: pass its words as %s"
    for _, good in ipairs { "shell.run('rm -- %s', dir)", "shell.run 'ls'",
      "shell.open('a' .. \"b\", x)", "shell.finish [[ls]]",
      "shell.finish([[\nls %s]], dir)", "shell.line(SETUP, dir)",
      "local function sh(format, ...)\n  shell.run(format, ...)\nend\n"
        .. "sh('ls %s', dir)", "shell.quoted(word)" } do
      assert.equal("", said("commands", "lua/raft/x.lua", good), good)
    end
    for _, bad in ipairs { "shell.run('rm ' .. dir)", "shell.run(line)",
      "shell.open(('ls %s'):format(dir))", "shell.finish(made())",
      "shell.line(dir .. '/x')", "shell.run(a.B)" } do
      assert.equal("1" .. computed, said("commands", "lua/raft/x.lua", bad),
        bad)
    end
    assert.equal("4" .. computed, said("commands", "scripts/x.lua",
      "local function sh(format, ...)\n  shell.run(format, ...)\nend\n"
      .. "sh('ls ' .. dir)"))
  end)
end)

describe("tidy: files", function ()
  it("are opened for writing by the output module alone", function ()
    local text =
      "1: a file is opened for writing: use raft.internal.support.output"
    for _, bad in ipairs { "io.open(path, 'w')", 'io.open(path, "wb")',
      "io.open(path, 'a')", "io.open(a(1), 'r+b')", "io.open(path, mode)" } do
      assert.equal(text, said("writing", "lua/raft/x.lua", bad), bad)
    end
    for _, good in ipairs { "io.open(path)", "io.open(path, 'rb')",
      "io.open(a .. b(1), \"r\")" } do
      assert.equal("", said("writing", "lua/raft/x.lua", good), good)
    end
    assert.equal("", said("writing", "lua/raft/internal/support/output.lua",
      "io.open(path, 'wb')"))
  end)
end)

describe("tidy: whole files", function ()
  it("are read by the input module alone", function ()
    local text =
      "2: a whole file is read by hand: use raft.internal.support.input"
    for _, bad in ipairs { 'file:read "*a"', "f:read('a')",
      'io.open(path):read("*all")' } do
      assert.equal(text, said("reading", "lua/raft/x.lua", "\n" .. bad), bad)
      assert.equal(text, said("reading", "scripts/x.lua", "\n" .. bad), bad)
      assert.equal("",
        said("reading", "lua/raft/internal/support/input.lua", bad))
      assert.equal("", said("reading", "docs/examples/x.lua", bad))
    end
    for _, good in ipairs { 'job.pipe:read "*a"', 'file:read "*l"' } do
      assert.equal("", said("reading", "lua/raft/x.lua", good), good)
    end
  end)
end)

describe("tidy: lists", function ()
  it("are read by the list module alone", function ()
    local text = "2: a list is read by hand: use raft.internal.support.list"
    for _, bad in ipairs { 'for x in (t .. ","):gmatch "([^,]*)," do end',
      'for x in t:gmatch("[^,]+") do end', "t:gmatch('([^ ,]*)')" } do
      assert.equal(text, said("lists", "lua/raft/x.lua", "\n" .. bad), bad)
      assert.equal(text, said("lists", "scripts/x.lua", "\n" .. bad), bad)
    end
    for _, good in ipairs { 't:gmatch "[^\\n]+"', 't:gmatch("[^;]+")' } do
      assert.equal("", said("lists", "lua/raft/x.lua", good), good)
    end
  end)
end)
